// Finds the topics that a member of a group subscribes to, among those that its user may see.

import { RE2JS } from 're2js';
import { BrokerError } from '../../../base/errors.ts';
import { patternSizeProblem } from '../../../base/pattern-size.ts';
import type { Topic } from '../../../broker/topics/api.ts';
import type { KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import type { Refused } from '../groups/consumer/group.ts';
import type { FoundTopic, Lookup, Wish } from '../groups/consumer/subscription.ts';

export async function lookUp(client: KafkaClient, wish: Wish): Promise<Lookup | Refused> {
  const { topics, turns, options } = client;
  const { version } = topics;
  const pattern =
    wish.pattern === '' ? null : await turns.run(() => compile(wish.pattern, options.groups.patternSizeMax));
  if (typeof pattern === 'string') return { error: ErrorCode.invalidRegularExpression, message: pattern };
  const found = new Map<number, FoundTopic>();
  const take = ({ id, name, partitions }: Topic) => found.set(id, [id, name, partitions.length]);
  let refused: Refused | null = null;
  function* search() {
    for (const name of wish.names) {
      const topic = topics.find(name, 'see');
      if (!(topic instanceof BrokerError)) take(topic);
      else if (topic.code !== 'not-found') refused = { error: codeOf(topic), message: topic.detail };
      yield;
      if (refused !== null) return;
    }
    for (const topic of pattern === null ? [] : topics.all()) {
      if ((pattern as RE2JS).matches(topic.name)) take(topic);
      yield;
      if (refused !== null) return;
    }
  }
  // When the node stops, the client still gets this answer.
  const stopListening = client.onGone(() => {
    refused = { error: ErrorCode.notCoordinator, message: 'the connection is closing' };
  });
  await turns.finish(search()).finally(stopListening);
  return refused ?? { wish, version, topics: [...found.values()] };
}

/** Returns the pattern, or what is wrong with it. */
function compile(text: string, sizeMax: number): RE2JS | string {
  try {
    return patternSizeProblem([text], sizeMax, 'kafka.group.pattern.size.max') ?? RE2JS.compile(text);
  } catch (error) {
    return `the pattern '${text}' is not in the syntax of RE2: ${(error as Error).message}`;
  }
}
