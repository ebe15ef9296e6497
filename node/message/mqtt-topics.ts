// MQTT's topics as routing keys of `amq.topic`, and its filters as binding keys. PURE.
//
//   topic or filter   a/b.c/+/*/#
//   key               a.b/c.*.+.#      `/` and `.` change places, and so do the levels `+` and `*`
//
// So every topic arrives as it was sent, and AMQP's clients see MQTT's levels as words.

/** Characters for which receivers may close their connection (MQTT 3.1.1, section 1.5.3). */
export const forbiddenCharacters = /[\p{Cc}\p{Noncharacter_Code_Point}]/u;
export const wildcards = /[#+]/;

const swapped = /[./]/g;

export function keyOf(topic: string): string {
  const key = topic.replace(swapped, (character) => (character === '.' ? '/' : '.'));
  if (!key.includes('+') && !key.includes('*')) return key;
  return key
    .split('.')
    .map((word) => (word === '+' ? '*' : word === '*' ? '+' : word))
    .join('.');
}

/** The inverse of `keyOf`. */
export const filterOf = (key: string): string =>
  key
    .split('.')
    .map((word) => (word === '+' ? '*' : word === '*' ? '+' : word.replaceAll('/', '.')))
    .join('/');

const notInTopics = new RegExp(`${wildcards.source}|${forbiddenCharacters.source}`, 'gu');

/** Clients close their connection at a topic that is empty or has a wildcard. So what other protocols put there becomes U+FFFD. */
export function topicOf(key: string): string {
  const levels = key.split('.').map((word) => (word === '+' ? '*' : word.replaceAll('/', '.')));
  return levels.join('/').replace(notInTopics, '\ufffd') || '\ufffd';
}
