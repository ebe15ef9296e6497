// The names that Kafka allows for topics. Streams and imports can have others. PURE.

const lengthMax = 249;

/** Null if Kafka allows the name. */
export function topicNameProblem(name: string): string | null {
  const isValid = name.length <= lengthMax && /^[A-Za-z0-9._-]+$/.test(name) && name !== '.' && name !== '..';
  return isValid
    ? null
    : `'${name}' is not a valid topic name: use up to ${lengthMax} letters, digits, dots, dashes and underscores`;
}
