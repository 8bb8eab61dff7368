// `node with_fetch.mjs URL FOLDER`: see ../test_ordinary_clients.py.
import process from 'node:process';

const [root, folder] = process.argv.slice(2);
const send = async (method, target, body, headers) => {
  const answer = await fetch(root + target, { method, headers, body: JSON.stringify(body) });
  if (!answer.ok) throw new Error(await answer.text());
  return answer.text();
};

await send('PUT', '/store', { key: `${folder}/1`, value: 'Olá', ttl: null });
const operations = [{ op: 'put', key: `${folder}/2`, value: 'Olá', expiresAt: new Date('2099-06-01T12:00:00Z') }];
await send('POST', '/batch', { operations }, { 'Content-Type': 'application/json' });
process.stdout.write(await send('GET', `/store?${new URLSearchParams({ prefix: `${folder}/`, after: '' })}`));
