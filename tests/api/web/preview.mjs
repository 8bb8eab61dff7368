// Serves the console from web/console and everything else from a running server, so that work on it needs no compiler:
//
//   ./armazem serve &
//   node tests/api/web/preview.mjs http://127.0.0.1:8000 8080      then open http://127.0.0.1:8080
//
// The scenarios in this folder accept the second address, too.
import { readFile } from 'node:fs/promises';
import http from 'node:http';

const [server, port] = process.argv.slice(2);
const folder = new URL('../../../web/console/', import.meta.url);
const TYPES = { html: 'text/html', css: 'text/css', js: 'text/javascript', svg: 'image/svg+xml' };
const policy = (await fetch(server, { method: 'HEAD' })).headers.get('Content-Security-Policy');

http.createServer((request, response) => {
  const [path] = request.url.split('?');
  if (path === '/') sendFile('index.html', response);
  else if (path.startsWith('/ui/')) sendFile(path.slice('/ui/'.length), response);
  else forward(request, response);
}).listen(Number(port), '127.0.0.1', () => console.log(`http://127.0.0.1:${port}`));

async function sendFile(name, response) {
  const file = await readFile(new URL(name, folder)).catch(() => null);
  const type = `${TYPES[name.split('.').pop()]}; charset=utf-8`;
  response.writeHead(file ? 200 : 404, { 'Content-Type': type, 'Content-Security-Policy': policy });
  response.end(file);
}

function forward(request, response) {
  const { method, headers } = request;
  const onward = http.request(server + request.url, { method, headers: { ...headers, host: new URL(server).host } });
  onward.on('response', (answer) => {
    response.writeHead(answer.statusCode, answer.headers).flushHeaders();
    answer.pipe(response);
  });
  onward.on('error', () => response.destroy());
  response.on('close', () => onward.destroy());
  request.pipe(onward);
}
