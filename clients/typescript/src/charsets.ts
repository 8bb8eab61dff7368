// The character set that a Content-Type declares.

const parameter = /(;\s*charset\s*=\s*)"?([^\s";]*)"?/i;
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** The standard name of the character set: 'utf-8' if the type declares none, or an unknown one. */
function charsetOf(type: string): string {
  const label = parameter.exec(type)?.[2];
  try {
    return label ? new TextDecoder(label).encoding : 'utf-8';
  } catch {
    return 'utf-8';
  }
}

/** Throws if the bytes are no text in the declared character set. */
export function textIn(type: string, body: Uint8Array): string {
  let charset = charsetOf(type);
  if (charset === 'utf-8') return utf8.decode(body);
  if (charset === 'utf-16le' && body[0] === 0xfe && body[1] === 0xff) charset = 'utf-16be';  // Java's "UTF-16"
  return new TextDecoder(charset, { fatal: true }).decode(body);
}

/** The same type for text in UTF-8. */
export function inUtf8(type: string): string {
  return type.replace(parameter, (all, name, label) => (/^utf-?8$/i.test(label) ? all : `${name}utf-8`));
}
