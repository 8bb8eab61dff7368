// Folders end with '/' or ':'. The databases of the Redis protocol are folders, too (src/core/redis_names.h).

export const SEPARATORS = ['/', ':'];
const SEPARATOR = /[/:]/g;
const DATABASE = /^\u{10ff00}db(\d+)\/$/u;

/** All folders that a key is in, the outermost first. */
export const foldersOf = (/** @type {string} */ key) =>
  [...key.matchAll(SEPARATOR)].map(({ index }) => key.slice(0, index + 1));

/** The innermost; '' if there is none. */
export const folderOf = (/** @type {string} */ key) => foldersOf(key).at(-1) ?? '';

/** The same, but a folder is not in itself. */
export const parentOf = (/** @type {string} */ key) => folderOf(key.slice(0, -1));

/**
 * The folders directly below a prefix that these keys or folders are in, each once.
 * @param {string} prefix
 * @param {string[]} names
 */
export function foldersBelow(prefix, names) {
  const found = names.filter((name) => name.startsWith(prefix))
    .flatMap((name) => foldersOf(name).find((folder) => folder.length > prefix.length) ?? []);
  return [...new Set(found)];
}

/** The number of the database that this folder is; null for any other. */
export function databaseOf(/** @type {string} */ folder) {
  const number = DATABASE.exec(folder)?.[1];
  return number === undefined ? null : Number(number);
}
