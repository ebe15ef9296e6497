// Random commands of channels on several connections, and what each connection receives after them, in a form that two servers must share.

import { fc } from '../support/fast-check.ts';
import { encodeCommand } from '../support/resp.ts';
import { of, some } from './redis-twin-words.ts';

export interface Step {
  readonly connection: number;
  /** One pipeline. A transaction ends within it. */
  readonly commands: readonly (readonly string[])[];
}

/** The connections to one server. */
export interface Server {
  write(connection: number, bytes: Buffer): void;
  /** Takes the bytes of a connection, as a text, as soon as they end like this. */
  read(connection: number, ending: string): Promise<string>;
}

export const connectionsCount = 4;

// The wildcards and dots of routing keys mean nothing in a channel.
const channel = of('a a a b b a.b a.b a.* a.# # . ü a/b ');
const pattern = of(String.raw`* a* a* a.* ? ?? [ab] [^a]* a.\* a # *b `);
const words = (names: string, ...rest: fc.Arbitrary<string | string[]>[]) =>
  fc.tuple(of(names), ...rest).map((all) => all.flat());
const publish = words('PUBLISH publish SPUBLISH', channel, of('x y  \0ÿ'));
const subscribing = fc.oneof(
  { weight: 4, arbitrary: words('SUBSCRIBE subscribe SSUBSCRIBE', some(channel, 1, 3)) },
  { weight: 3, arbitrary: words('PSUBSCRIBE', some(pattern, 1, 3)) },
  { weight: 2, arbitrary: words('UNSUBSCRIBE SUNSUBSCRIBE', some(channel, 0, 2)) },
  words('PUNSUBSCRIBE', some(pattern, 0, 2)),
  words('PING PING LLEN ECHO RESET RESET EXEC PUBLISH SUBSCRIBE PSUBSCRIBE PUBSUB', some(of('a'), 0, 1)),
  words('HELLO', of('2 3 3')),
);
const queued = fc.oneof({ weight: 5, arbitrary: publish }, words('PING PUBLISH'), words('LLEN', of('a')));
const publishing = fc.oneof(
  { weight: 3, arbitrary: some(publish, 1, 3) },
  fc.tuple(some(queued, 0, 3), words('EXEC EXEC EXEC DISCARD')).map(([inner, end]) => [['MULTI'], ...inner, end]),
  fc.tuple(words('PUBSUB', of('CHANNELS shardchannels'), some(pattern, 0, 1))),
  fc.tuple(words('PUBSUB', of('NUMSUB NUMSUB SHARDNUMSUB NUMPAT'), some(channel, 0, 2))),
);
const subscriber = fc.integer({ min: 1, max: connectionsCount - 1 });
// Connection 0 never subscribes: RESP2 refuses the publishes of a subscriber.
const step = fc.oneof(
  { weight: 2, arbitrary: fc.record({ connection: subscriber, commands: fc.tuple(subscribing) }) },
  fc.record({ connection: subscriber, commands: publishing }),
  fc.record({ connection: fc.constant(0), commands: publishing }),
);

export const createSteps = (count: number): Promise<Step[]> =>
  fc.sample<Step>(step, { numRuns: count, plugins: [fc.unbiased()] });

/** Returns the replies and the messages of each connection. */
export async function runStep(server: Server, { connection, commands }: Step) {
  // PING is answered in every state of a connection, behind all that was written before.
  const drain = (at: number, before: Step['commands'] = []) => {
    server.write(at, Buffer.concat([...before, ['PING', 'drained']].map(encodeCommand)));
    return server.read(at, 'drained\r\n');
  };
  const own = await drain(connection, commands);
  const texts: string[] = [];
  for (let at = 0; at < connectionsCount; at++) texts.push(await drain(at));
  return texts.map((text, at) => (at === connection ? split(own + text, commands[0]!) : split(text, [])));
}

const bulk = String.raw`\$\d+\r\n.*\r\n`;
const message = new RegExp(
  String.raw`[*>](3\r\n\$\d\r\ns?message\r\n|4\r\n\$8\r\npmessage\r\n${bulk})${bulk}${bulk}`,
  'g',
);

/** Parts the messages from the replies, since a message may come before or after the reply to its own PUBLISH. */
function split(text: string, [name, argument]: readonly string[]) {
  // Warren names the subcommands that it has, where Redis points to HELP.
  const replies = text.replace(message, '').replace(/(?<=unknown subcommand 'a'\.).*/, '');
  const messages = sortPatterns(text.match(message) ?? []);
  // The reply to HELLO names the server.
  if (name === 'HELLO') return { replies: replies.replace(/(?<=^[*%]\d+\r\n).*\*0\r\n/s, ''), messages };
  const isUnordered = name?.endsWith('UNSUBSCRIBE') ? argument === undefined : /channels/i.test(argument ?? '');
  if (!isUnordered) return { replies, messages };
  const names = /\$\d+\r\n(?![ps]?unsubscribe|pong|drained).*\r\n/g;
  const sorted = [...(replies.match(names) ?? [])].sort();
  return { replies: replies.replace(names, () => sorted.shift()!), messages };
}

/** Sorts the neighbouring copies of one message for several patterns, which redis-server writes in the order of a hash table. */
function sortPatterns(messages: readonly string[]): string[] {
  const contentOf = (text = '') => (text.includes('pmessage') ? text.split('\r\n').slice(5).join() : null);
  const groups: string[][] = [];
  for (const [at, text] of messages.entries())
    if (contentOf(text) !== null && contentOf(text) === contentOf(messages[at - 1])) groups.at(-1)!.push(text);
    else groups.push([text]);
  return groups.flatMap((group) => group.sort());
}
