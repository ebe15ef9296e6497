// Every key of RabbitMQ 4.2 is followed, is harmless, or stops the start, as `schema-keys.txt` says.

import { expect, it } from 'vitest';
import { isRabbitKey, readRabbit } from '../../../../node/config/rabbitmq/index.ts';
import { findKey } from '../../../../node/settings/index.ts';
import { readSchemaKeys } from './schema-keys.ts';

/** Lines without which RabbitMQ ignores some of the keys too. */
const context = {
  'auth_backends.9': 'oauth2',
  'management.oauth_enabled': 'true',
  'auth_oauth2.scope_aliases.1.scope': 'a',
};
const surroundings = {
  given: () => undefined,
  nodeName: 'a@b',
  variable: () => undefined,
  readFile: () => ({ ok: false, error: '' }) as const,
};

function outcomeOf(key: string, value: string): string {
  if (findKey(key) !== null) return 'followed';
  if (!isRabbitKey(key)) return 'unknown';
  const entries = Object.entries({ ...context, [key]: value }).map(([key, text], at) => ({ key, text, line: at + 1 }));
  const { problems, unused } = readRabbit(entries, surroundings);
  return problems.length > 0 ? 'rejected' : unused.length > 0 ? 'harmless' : 'followed';
}

it('each key has the outcome in the list', () => {
  const keys = readSchemaKeys();
  const outcomes = keys.map((one) => ({ ...one, outcome: outcomeOf(one.key.replace(/\$\w+/g, '1'), one.value) }));
  expect(outcomes).toEqual(keys);
  expect(keys.length).toBeGreaterThan(1_000);
});
