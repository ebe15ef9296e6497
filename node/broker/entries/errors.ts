// The errors of requests on Redis streams. No state.

import type { GroupLimits, Obstacle } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { wrongType } from '../lists/keys.ts';

export function errorOf(key: string, obstacle: Obstacle, { groups, consumers, pending }: GroupLimits): BrokerError {
  if (obstacle.obstacle === 'compacted') return wrongType(key, 'a compacted stream');
  if (obstacle.obstacle === 'transactional') return wrongType(key, "a stream with Kafka's transactions");
  if (obstacle.obstacle !== 'full')
    return new BrokerError('content-too-large', 'the answer would be too long: ask for fewer');
  const texts = {
    groups: `the stream '${key}' has ${groups} consumer groups (redis.groups.max)`,
    consumers: `this group of '${key}' has ${consumers} consumers with pending entries (redis.consumers.max)`,
    pending: `this group of '${key}' has ${pending} pending entries (redis.pending.max): acknowledge them with XACK, or read with NOACK`,
    all: `the streams beside '${key}' have too many groups, consumers and pending entries together: acknowledge or delete some`,
  };
  return new BrokerError('limit-reached', texts[obstacle.of]);
}
