// Tests which bindings of an exchange match a routing key. Pure.

import type { Binding, Exchange } from '../../../../http-answers/index.ts';

/** Tells whether a message fits a binding. Null: this type of exchange does not route by keys. */
export function fits({ type }: Pick<Exchange, 'type'>, { routing_key: pattern }: Binding, key: string): boolean | null {
  if (type === 'fanout') return true;
  if (type === 'direct') return pattern === key;
  return type === 'topic' ? fitsTopic(pattern.split('.'), key.split('.')) : null;
}

/** `*` is one word, `#` any number of words. */
function fitsTopic(pattern: readonly string[], words: readonly string[]): boolean {
  // Numbers of words that the pattern can have matched so far. This needs no backtracking, however many # there are.
  let reached = new Set([0]);
  for (const part of pattern) {
    const next = new Set<number>();
    for (const at of reached) {
      if (part === '#') for (let end = at; end <= words.length; end++) next.add(end);
      else if (at < words.length && (part === '*' || part === words[at])) next.add(at + 1);
    }
    reached = next;
  }
  return reached.has(words.length);
}
