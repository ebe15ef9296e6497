// The list of RabbitMQ's configuration keys is complete for the release that `.ci/toolchains` installs.

import { existsSync, globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { cacheFolder } from '../interop/programs.ts';
import { readSchemaKeys } from '../node/config/rabbitmq/schema-keys.ts';

const plugins = join(cacheFolder, 'rabbitmq/lib/rabbitmq/plugins');

it.skipIf(!existsSync(plugins))("the list has exactly the keys of RabbitMQ's schemas", () => {
  const keys = globSync(`${plugins}/*/priv/schema/*.schema`).flatMap((file) => {
    const text = readFileSync(file, 'utf8').replace(/^\s*%.*$/gm, '');
    return [...text.matchAll(/\{\s*mapping\s*,\s*"([^"]+)"/g)].map(([, key]) => key);
  });
  expect(new Set(readSchemaKeys().map(({ key }) => key))).toEqual(new Set(keys));
});
