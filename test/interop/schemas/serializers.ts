// The Python into which `.ci/toolchains` installs Confluent's serializers, fastavro and protoc.

import { join } from 'node:path';
import { type Command, cacheFolder, isMissing } from '../programs.ts';

export const serializers = (...args: string[]): Command => ({
  command: join(cacheFolder, 'serializers/bin/python'),
  args,
});

export const hasNoSerializers = isMissing("Confluent's serializers", serializers('-c', 'import confluent_kafka'));
