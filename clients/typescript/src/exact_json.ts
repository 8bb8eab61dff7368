// JSON that keeps the value of every number. A whole number beyond 2^53 is a bigint. Any other number that a double
// would round is the result of JSON.rawJSON(), which has the digits in `rawJSON` and is written back as it was.

const { rawJSON } = JSON as unknown as { rawJSON(text: string): object };

// A double holds every number that has up to 15 digits and an exponent below 100.
const longNumber = /\d[\d.]{15}|\d[eE][+-]?\d{3}/;

export function parseJson<T = unknown>(text: string): T {
  return longNumber.test(text) ? JSON.parse(text, exactNumber) : JSON.parse(text);  // A reviver is much slower.
}

/** For a replacer of JSON.stringify(), which cannot write a bigint. */
export const writable = (value: unknown): unknown => (typeof value === 'bigint' ? rawJSON(String(value)) : value);

function exactNumber(_: string, value: unknown, context?: { source: string }): unknown {
  if (typeof value !== 'number') return value;
  const { source } = context!;
  if (/^-?\d+$/.test(source)) return Number.isSafeInteger(value) ? value : BigInt(source);
  return digitsOf(String(value)) === digitsOf(source) ? value : rawJSON(source);
}

/** The significant digits: '105' for -0.01050e3. */
const digitsOf = (number: string): string => number.replace(/[eE].*|[-.]/g, '').replace(/^0+|(?<!0)0+$/g, '');
