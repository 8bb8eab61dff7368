// Script: `node guide.mjs MARKED OUT FILE…` writes each Markdown file as OUT/NAME.html, for the server to deliver.
import { readFileSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { pathToFileURL } from 'node:url';

const [marked, out, ...files] = process.argv.slice(2);
const { Marked } = await import(pathToFileURL(marked));
const names = new Set(files.map((file) => basename(file, '.md')));
if (names.size !== files.length) throw new Error('Two pages in docs/ have the same file name. Rename one of them.');

const linkToPage = /^(?:(?:\.\.\/)?(?:understand|use|operate|cluster|reference|internals)\/)?([\w-]+)\.md(#.*)?$/;

/** As on GitHub, so that links between the documents lead to the same places. */
const slug = (text) => text.toLowerCase().replace(/<[^>]*>/g, '').replace(/[^\p{L}\p{N}\- _]/gu, '').replaceAll(' ', '-');

const renderer = {
  heading({ tokens, depth, text }) {
    return `<h${depth} id="${slug(text)}">${this.parser.parseInline(tokens)}</h${depth}>\n`;
  },
  link({ href, tokens }) {
    const text = this.parser.parseInline(tokens);
    const [, name, place] = linkToPage.exec(href) ?? [];
    if (names.has(name)) return `<a href="${name}.html${place ?? ''}">${text}</a>`;
    return /^(https?:|#)/.test(href) ? `<a href="${href}">${text}</a>` : text; // the server has no other files
  },
  image: ({ text }) => text,
};

for (const file of files) {
  const text = readFileSync(file, 'utf8');
  const title = /^# (.*)$/m.exec(text)[1];
  writeFileSync(`${out}/${basename(file, '.md')}.html`, `<!doctype html>
<html lang="en">
<head>
  <meta charset="utf-8">
  <meta name="viewport" content="width=device-width, initial-scale=1">
  <title>${title} · Armazém</title>
  <link rel="icon" type="image/svg+xml" href="../favicon.svg">
  <link rel="stylesheet" href="../console.css">
</head>
<body>
  <main class="guide">
<p><a href="../../">Console</a> · <a href="README.html">All pages</a> · <a href="operations.html">Alerts</a> · <a href="api.html">API</a></p>
${new Marked({ renderer }).parse(text)}
  </main>
</body>
</html>
`);
}
