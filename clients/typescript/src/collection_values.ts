// Hashes, sets, lists and sorted sets as JavaScript values.

/** A string if the bytes are UTF-8. Writes also take numbers, and store their digits. */
export type Member = string | Uint8Array;

/**
 * An object that is stored as a hash. In a field name that is not UTF-8, each byte b above 127 is the character
 * U+DC00 + b, which no text has.
 */
export class HashValue {
  [name: string]: Member | number;

  constructor(fields: Record<string, Member | number> | Iterable<readonly [string, Member | number]> = {}) {
    const pairs = Symbol.iterator in fields ? fields as Iterable<readonly [string, unknown]> : Object.entries(fields);
    for (const [name, value] of pairs) {
      // An assignment would lose a field that is called __proto__.
      Object.defineProperty(this, name, { value, enumerable: true, writable: true, configurable: true });
    }
  }
}

/** A Set that is stored as a set. */
export class SetValue extends Set<Member | number> {}

/** An array that is stored as a list. Make one with `ListValue.from()` or `ListValue.of()`. */
export class ListValue extends Array<Member | number> {
  static {
    // So map() and slice() return plain arrays, which may hold anything.
    Object.defineProperty(this, Symbol.species, { value: Array });
  }
}

/** A Map of members and their scores that is stored as a sorted set. Reads return it in the order of the ranks. */
export class SortedSetValue extends Map<Member | number, number> {}
