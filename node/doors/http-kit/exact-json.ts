// Parses JSON and remembers the digits of integers that a double cannot hold, such as 64-bit identifiers in headers.
//
// The parsed value is the same as that of `JSON.parse`, so only code that can store such an integer needs to ask for its digits.

/** For each object or list with a large integer somewhere in its text: the same object with such integers as strings. */
const withDigits = new WeakMap<object, object>();

const mayHaveLargeInteger = /[:,[\s]-?\d{16}/;
const stringsAndNumbers = /"[^"\\]*(?:\\.[^"\\]*)*"|[-\d][-+.\deE]*/g;
const largeInteger = /^-?\d{16,}$/;

export function parseJson(text: string): unknown {
  const value: unknown = JSON.parse(text);
  if (typeof value !== 'object' || !mayHaveLargeInteger.test(text)) return value;
  const quoted = text.replace(stringsAndNumbers, (token) => (largeInteger.test(token) ? `"${token}"` : token));
  const pending = [[value, JSON.parse(quoted)]];
  for (let pair = pending.pop(); pair !== undefined; pair = pending.pop()) {
    const [holder, digits] = pair;
    if (typeof holder !== 'object' || holder === null) continue;
    withDigits.set(holder, digits);
    for (const key of Object.keys(holder)) pending.push([holder[key], digits[key]]);
  }
  return value;
}

/** Returns the number at `key` as it was written, if `parseJson` has read it and it is an integer of at least 16 digits. */
export function writtenInteger(holder: object, key: string | number): bigint | undefined {
  const digits: unknown = Reflect.get(withDigits.get(holder) ?? {}, key);
  return typeof digits === 'string' ? BigInt(digits) : undefined;
}
