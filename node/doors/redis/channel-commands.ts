// The commands of publish and subscribe. PURE, without state.

import type { Outcome } from '../../base/outcome.ts';
import { ChannelKind } from '../../broker/names.ts';
import { errorText, Refusal, resultOf, Unsupported } from './errors.ts';
import type { Client, Command, Done } from './service.ts';
import { channelOf, patternOf, type Subcommands, subcommandOf, type Words } from './words.ts';
import type { Value } from './writer.ts';

const { plain, shard, pattern } = ChannelKind;

const publishing = (kind: ChannelKind): Command => ({
  arity: 3,
  call([name, body], { login }) {
    const [channel, pubSub] = [channelOf(name!), login.openPubSub()];
    let outcome: Outcome<number>;
    return {
      requests: [],
      refusal: () => pubSub.publishRefusal(channel),
      begin: (ready) =>
        pubSub.publish(kind, channel, body!, (told) => {
          outcome = told;
          ready();
        }),
      reply: (writer) => writer.value(resultOf(outcome)),
    };
  },
});

const nameOf = (kind: ChannelKind, word: Buffer): string => (kind === pattern ? patternOf(word) : channelOf(word));
const encodingOf = (kind: ChannelKind): BufferEncoding => (kind === pattern ? 'latin1' : 'utf8');

/** Tells of one change, with the number of subscriptions after it. Shard channels are counted apart. */
function confirm({ writer, subscriptions }: Client, what: string, kind: ChannelKind, name: Buffer | null): void {
  const { names } = subscriptions!;
  writer.push([what, name, kind === shard ? names[shard].size : names[plain].size + names[pattern].size]);
}

const subscribing = (kind: ChannelKind, what: string): Command => ({
  arity: -2,
  changesSubscriptions: true,
  call(words, client) {
    const [names, pubSub] = [words.map((word) => nameOf(kind, word)), client.login.openPubSub()];
    let outcome: Outcome<void>;
    return {
      requests: [],
      begin: (ready) =>
        pubSub.prepare(kind, names, (told) => {
          outcome = told;
          ready();
        }),
      reply() {
        resultOf(outcome);
        const own = client.listen().names[kind];
        const refused = pubSub.subscribe(kind, names);
        if (refused !== null) throw new Refusal(errorText(refused));
        for (const [at, name] of names.entries()) {
          own.add(name);
          confirm(client, what, kind, words[at]!);
        }
      },
    };
  },
});

const unsubscribing = (kind: ChannelKind, what: string): Command => ({
  arity: -1,
  changesSubscriptions: true,
  call: (words, client) => ({
    requests: [],
    begin: (ready) => (client.login.pubSub === null ? ready() : client.login.pubSub.whenDelivered(ready)),
    reply() {
      const own = client.listen().names[kind];
      const encoding = encodingOf(kind);
      client.subscriptions!.release();
      const ended = words.length > 0 ? words : Array.from(own, (name) => Buffer.from(name, encoding));
      if (ended.length === 0) confirm(client, what, kind, null);
      for (const word of ended) {
        const name = word.toString(encoding);
        if (Buffer.from(name, encoding).equals(word) && own.delete(name)) client.login.pubSub?.unsubscribe(kind, name);
        confirm(client, what, kind, word);
      }
    },
  }),
});

type Survey = (words: Words, client: Client, done: Done) => void;

const replyWith =
  <T>({ writer }: Client, done: Done, shown: (value: T) => Value) =>
  (outcome: Outcome<T>) => {
    if (outcome.ok) writer.value(shown(outcome.value));
    done(outcome.ok ? null : errorText(outcome.error));
  };

const listing =
  (kind: ChannelKind): Survey =>
  ([glob], client, done) =>
    client.login.openPubSub().list(
      kind,
      glob === undefined ? null : patternOf(glob),
      replyWith(client, done, (names) => (kind === pattern ? names.length : names)),
    );

const counting =
  (kind: ChannelKind): Survey =>
  (words, client, done) => {
    const { keysMax } = client.service.options;
    if (words.length > keysMax)
      throw new Unsupported(`ERR a command cannot specify more than ${keysMax} channels (redis.keys.max)`);
    const names = words.map(channelOf);
    const shown = (counts: readonly number[]) => names.flatMap((name, at) => [name, counts[at]!]);
    client.login.openPubSub().count(kind, names, replyWith(client, done, shown));
  };

const surveys: Subcommands<Survey> = {
  CHANNELS: [0, 1, listing(plain)],
  SHARDCHANNELS: [0, 1, listing(shard)],
  NUMPAT: [0, 0, listing(pattern)],
  NUMSUB: [0, Number.POSITIVE_INFINITY, counting(plain)],
  SHARDNUMSUB: [0, Number.POSITIVE_INFINITY, counting(shard)],
};

export const channelCommands: Readonly<Record<string, Command>> = {
  PUBLISH: publishing(plain),
  SPUBLISH: publishing(shard),
  SUBSCRIBE: subscribing(plain, 'subscribe'),
  SSUBSCRIBE: subscribing(shard, 'ssubscribe'),
  PSUBSCRIBE: subscribing(pattern, 'psubscribe'),
  UNSUBSCRIBE: unsubscribing(plain, 'unsubscribe'),
  SUNSUBSCRIBE: unsubscribing(shard, 'sunsubscribe'),
  PUNSUBSCRIBE: unsubscribing(pattern, 'punsubscribe'),
  PUBSUB: {
    subcommands: surveys,
    arity: -2,
    alone: (words, client, done) => subcommandOf('PUBSUB', surveys, words)(words.slice(1), client, done),
  },
};
