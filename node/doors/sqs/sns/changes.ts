// What the operations on topics and on subscriptions share: attributes in requests, changes that can collide, and pages. Stateless.

import { isDeepStrictEqual } from 'node:util';
import { BrokerError } from '../../../base/errors.ts';
import { type Attributes, attributesIn } from '../../../broker/notifications/subscription-terms.ts';
import { parseJson } from '../../../broker/topology/redrive-policy.ts';
import type { Input } from '../protocol.ts';
import { objectIn, textIn, textOrNone } from '../values.ts';

const triesMax = 10;
const pageLength = 100;

export const givenAttributes = (input: Input): Attributes => attributesIn(objectIn(input, 'Attributes'));

export const givenAttribute = (input: Input): Attributes => ({
  [textIn(input, 'AttributeName')]: textOrNone(input, 'AttributeValue') ?? '',
});

/** An empty text or an empty policy removes its attribute. */
export const withChanges = (attributes: Attributes, changes: Attributes): Attributes =>
  Object.fromEntries(
    Object.entries({ ...attributes, ...changes })
      .filter(([name, text]) => text !== '' && !(name.endsWith('Policy') && /^\{\s*\}$/.test(text.trim())))
      .map(([name, text]) => [
        name,
        name !== 'DisplayName' && /^(true|false)$/i.test(text) ? text.toLowerCase() : text,
      ]),
  );

/** Whether `present` has all the wanted attributes. The layout of JSON does not count. */
export const hasAll = (present: Attributes, wanted: Attributes): boolean =>
  Object.entries(wanted).every(([name, text]) => {
    const own = present[name];
    return (
      own === text ||
      (name === 'FilterPolicy'
        ? isDeepStrictEqual(parseJson(own), parseJson(text))
        : name.endsWith('Policy') && own?.replace(/\s/g, '') === text.replace(/\s/g, ''))
    );
  });

/** False if the change has failed with `not-found`. */
export const isFound = (change: Promise<void>): Promise<boolean> =>
  change.then(
    () => true,
    (error) => (error instanceof BrokerError && error.code === 'not-found' ? false : Promise.reject(error)),
  );

/** Repeats a change until it says that no other one has come between. */
export async function untilDone(change: () => Promise<boolean>): Promise<void> {
  for (let tries = 0; tries < triesMax; tries++) if (await change()) return;
  throw new BrokerError('unavailable', 'other requests are changing the same resource concurrently: try again');
}

/** `sorted`: by their keys. */
export function pageOf<T>(input: Input, sorted: Iterable<T>, keyOf: (item: T) => string) {
  const after = textOrNone(input, 'NextToken') ?? '';
  const items: T[] = [];
  for (const item of sorted) {
    if (keyOf(item) <= after) continue;
    if (items.length === pageLength) return { items, NextToken: keyOf(items.at(-1)!) };
    items.push(item);
  }
  return { items, NextToken: undefined };
}
