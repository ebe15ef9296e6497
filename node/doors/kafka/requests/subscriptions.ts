// Finds the topics that a member of a group subscribes to, among those that its user may see.

import { RE2JS } from 're2js';
import { BrokerError } from '../../../base/errors.ts';
import { patternSizeProblem } from '../../../base/pattern-size.ts';
import type { KafkaClient } from '../client.ts';
import { codeOf, ErrorCode } from '../errors.ts';
import type { Refused } from '../groups/consumer/group.ts';
import type { FoundTopic, Lookup, Wish } from '../groups/consumer/subscription.ts';

/** Yields before each name. */
export function* lookUp({ topics, options }: KafkaClient, wish: Wish): Generator<void, Lookup | Refused> {
  const { version } = topics;
  const pattern = wish.pattern === '' ? null : compile(wish.pattern, options.groups.patternSizeMax);
  if (typeof pattern === 'string') return { error: ErrorCode.invalidRegularExpression, message: pattern };
  const found = new Map<number, FoundTopic>();
  const take = (name: string): boolean => {
    const topic = topics.outline(name);
    if (topic !== null) found.set(topic.id, [topic.id, name, topic.partitions]);
    return topic !== null;
  };
  for (const name of wish.names) {
    yield;
    const problem = take(name) || topics.find(name, 'see');
    if (problem instanceof BrokerError && problem.code !== 'not-found')
      return { error: codeOf(problem), message: problem.detail };
  }
  if (pattern !== null)
    for (const name of topics.names()) {
      yield;
      if (pattern.matches(name)) take(name);
    }
  return { wish, version, topics: [...found.values()] };
}

/** Returns the pattern, or what is wrong with it. */
function compile(text: string, sizeMax: number): RE2JS | string {
  try {
    return patternSizeProblem([text], sizeMax, 'kafka.group.pattern.size.max') ?? RE2JS.compile(text);
  } catch (error) {
    return `the pattern '${text}' is not a valid RE2 regular expression: ${(error as Error).message}`;
  }
}
