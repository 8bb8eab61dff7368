// Prints the methods of the TypeScript library. Then it makes one call for each line of its input, and prints a line.
import { createInterface } from 'node:readline';

const [library, url] = process.argv.slice(2) as [string, string];
const { Store, Transaction } = await import(library);
const store = new Store({ url });

async function call(method: string, given: unknown[]): Promise<void> {
  if (method === 'update') return store.update(given[0], (old: unknown) => old);
  if (method === 'transact') return store.transact(new Transaction().put(...given));
  if (method === 'lock') return (await store.lock(...given)).release();
  const result = await store[method](...given);
  if (!result?.[Symbol.asyncIterator]) return;
  let step = await result.next();
  while (!step.done && method !== 'watch') step = await result.next();
  await result.return();
}

console.log(Object.getOwnPropertyNames(Store.prototype).filter((name) => name !== 'constructor').join(' '));
for await (const line of createInterface({ input: process.stdin })) {
  const [method, given] = JSON.parse(line) as [string, unknown[]];
  await call(method, given);
  console.log('done');
}
