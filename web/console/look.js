// How a value looks: lines of text, JSON with colours, an image, bytes in hex.
import { isJson } from './api.js';
import { toBase64 } from './base64.js';
import { el } from './elements.js';
import { compactJson, formatJson, jsonFault, tokens } from './json.js';
import { t } from './words.js';

const BLOCK = 100; // lines
const LINE_PX = 20;
const UNWRAPPED_MAX = 500; // characters of a line
export const HEX_MAX = 4096; // bytes shown in hex

const CHARSET = /(;\s*charset\s*=\s*)"?([^\s";]*)"?/i;

/** The declared character set; UTF-8 if there is none, or an unknown one. */
function charsetOf(type, bytes) {
  try {
    const { encoding } = new TextDecoder(CHARSET.exec(type)?.[2]);
    return encoding === 'utf-16le' && bytes[0] === 0xfe && bytes[1] === 0xff ? 'utf-16be' : encoding;
  } catch {
    return 'utf-8';
  }
}

/** The text that the bytes are, or null. `whole`: false if a character may be cut at the end. */
export function textOf({ bytes, whole, type }) {
  const charset = charsetOf(type, bytes);
  try {
    const decoder = new TextDecoder(charset, { fatal: true, ignoreBOM: charset === 'utf-8' });
    const text = decoder.decode(bytes, { stream: !whole });
    return text.includes('\0') ? null : text;
  } catch {
    return null;
  }
}

/** The same type for text in UTF-8, which is all that a browser writes. */
export const inUtf8 = (type) =>
  type.replace(CHARSET, (all, name, label) => (/^utf-?8$/i.test(label) ? all : `${name}utf-8`));

export { isJson };
export const shortType = (type) => type.split(';')[0];

const isOneLine = (text) => !text.trimEnd().includes('\n');

/** JSON on one line gets several, to be read in `node`. Anything else stays as its author wrote it. */
export function legible(text, type, node, open = false) {
  const room = Math.min(76, Math.floor((node.clientWidth - 88) / 7.5)); // characters beside the line numbers
  return isJson(type) && isOneLine(text) && !jsonFault(text) ? formatJson(text, room, open) : text;
}

/** What to store after `text` was edited: JSON that was on one line is on one line again. */
export function storable(text, original, type) {
  if (isJson(type) && original && isOneLine(original)) {
    const compact = compactJson(text);
    return compact === compactJson(original) ? original : compact;
  }
  return original.includes('\r\n') ? text.replaceAll('\n', '\r\n') : text; // a text field has only \n
}

/** Lines with their numbers; those that are not in `before` are lit. */
export function codeLines(text, { colour = false, before = null } = {}) {
  const old = before === null ? null : new Set(before.split('\n'));
  const lines = text.replace(/\n$/, '').split('\n')
    .map((line) => el(old && !old.has(line) ? 'div.fresh' : 'div', colour ? paint(line) : line || '\u200b'));
  const wraps = text.split('\n').some((line) => line.length > UNWRAPPED_MAX);
  const blocks = [];
  for (let first = 0; first < lines.length; first += BLOCK) blocks.push(blockOf(lines, first));
  return el(wraps ? 'div.lines.wrapped' : 'div.lines',
    { tabindex: 0, role: 'group', 'aria-label': t('Value') }, blocks);
}

/** Blocks out of sight are not laid out: a value can have 60,000 lines. */
function blockOf(lines, first) {
  const block = el('div.block', lines.slice(first, first + BLOCK));
  block.firstChild.style.counterReset = `line ${first}`;
  block.style.containIntrinsicHeight = `${block.childElementCount * LINE_PX}px`;
  return block;
}

export function paint(line) {
  const made = [];
  const all = tokens(line);
  let at = 0;
  all.forEach((token, i) => {
    const kind = token.kind === 'string' && all[i + 1]?.text === ':' ? 'name' : token.kind;
    made.push(line.slice(at, token.at), el(`span.${kind}`, token.text));
    at = token.at + token.text.length;
  });
  return [...made, line.slice(at) || (at ? '' : '\u200b')];
}

export function hexLines(bytes) {
  const width = matchMedia('(max-width: 44rem)').matches ? 8 : 16;
  const hex = (value, digits) => value.toString(16).padStart(digits, '0');
  const rows = [];
  for (let at = 0; at < Math.min(bytes.length, HEX_MAX); at += width) {
    const part = [...bytes.subarray(at, at + width)];
    rows.push(el('div',
      el('span.at', hex(at, 6)),
      el('span.bytes', part.map((byte) => hex(byte, 2)).join(' ').padEnd(width * 3 - 1)),
      el('span.text', part.map((byte) => (byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '·')).join(''))));
  }
  return el('div.hex', { tabindex: 0, role: 'group', 'aria-label': t('Value') }, rows);
}

/** As a data: address, which the policy of the page allows; scripts in an SVG do not run there. */
export function picture({ key, type, bytes }) {
  const caption = el('figcaption');
  const image = el('img', { alt: key, src: `data:${shortType(type)};base64,${toBase64(bytes)}` });
  image.onload = () => { caption.textContent = `${image.naturalWidth} × ${image.naturalHeight}`; };
  return el('figure', image, caption);
}
