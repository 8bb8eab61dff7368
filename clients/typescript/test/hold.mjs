// node hold.mjs URL KEY: prints its token, and holds the lock until its standard input ends.
import { once } from 'node:events';
import { Store } from 'armazem';

const [url, key] = process.argv.slice(2);
const lock = await new Store({ url }).lock(key);
console.log(lock.token);
await once(process.stdin.resume(), 'end');
await lock.release();
