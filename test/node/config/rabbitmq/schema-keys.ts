// Reads `schema-keys.txt`.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../../support/root.ts';

export function readSchemaKeys(): { readonly outcome: string; readonly key: string; readonly value: string }[] {
  const text = readFileSync(join(root, 'test/node/config/rabbitmq/schema-keys.txt'), 'utf8').replace(/^#.*$/gm, '');
  return [...text.matchAll(/^\[(\w+)\]([^[]*)/gm)].flatMap(([, outcome, words]) =>
    words!
      .trim()
      .split(/\s+/)
      .map((word) => {
        const [key, value = '2048'] = word.split('=');
        return { outcome: outcome!, key: key!, value };
      }),
  );
}
