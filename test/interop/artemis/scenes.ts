// Generates the scenes of the differential test. A scene runs the same steps against any broker, with names of its own, and returns what its clients saw.

import rhea from 'rhea';
import { accepted, composite, released } from '../../../node/amqp-wire/amqp10-composites.ts';
import { Dice } from '../../generated/dice.ts';
import { AmqpClient, type AmqpDelivery, type Headers, type Peer, StompClient, type StompFrame } from './clients.ts';

export type Seen = Readonly<Record<string, unknown>>;

export interface Scene {
  readonly title: string;
  run(peer: Peer, name: string): Promise<Seen>;
}

/** The queue of `Worker.java`. */
export const workerQueue = 'requests';

/** `N` stands for the scene's name. `type`: the routing type of STOMP, or the capability of AMQP 1.0. */
type Form = readonly [protocol: 'stomp' | 'amqp', address: string, type?: string];

const queueForms: readonly Form[] = [
  ['stomp', '/queue/N'],
  ['stomp', 'queue://N'],
  ['stomp', 'N', 'ANYCAST'],
  ['amqp', 'queue://N'],
  ['amqp', '/queue/N'],
  ['amqp', 'N', 'queue'],
];
const topicForms: readonly Form[] = [
  ['stomp', '/topic/N'],
  ['stomp', 'topic://N'],
  ['stomp', 'N', 'MULTICAST'],
  ['amqp', 'topic://N'],
  ['amqp', 'N', 'topic'],
];
const bareForms: readonly Form[] = [
  ['stomp', 'N'],
  ['amqp', 'N'],
];

const pairs = (all: readonly Form[], others: readonly Form[]) =>
  all.flatMap((one) => others.map((other) => [one, other] as const));

/** The subscribers' form, and the sender's. */
const addressPairs: readonly (readonly [Form, Form])[] = [
  ...pairs(queueForms, [...queueForms, ...bareForms]),
  ...pairs(topicForms, topicForms),
  ...pairs(topicForms, bareForms),
  ...pairs(bareForms, [...bareForms, ['stomp', 'N', 'MULTICAST']]),
  ...(['stomp', 'amqp'] as const).flatMap((protocol): (readonly [Form, Form])[] => [
    ...['N.*', 'N.#', 'N.*.b'].map(
      (pattern) =>
        [
          [protocol, `topic://${pattern}`],
          ['stomp', '/topic/N.a'],
        ] as const,
    ),
    [
      [protocol, 'N::q'],
      ['stomp', '/topic/N'],
    ],
    [
      [protocol, 'queue://N.#'],
      ['stomp', '/queue/N.a'],
    ],
  ]),
  [
    ['stomp', 'N.#', 'MULTICAST'],
    ['stomp', 'N.a', 'MULTICAST'],
  ],
  [
    ['stomp', '/queue/N', 'MULTICAST'],
    ['stomp', '/queue/N', 'MULTICAST'],
  ],
  [
    ['stomp', 'N', 'multicast'],
    ['stomp', '/topic/N'],
  ],
];

export function generateScenes(seed: number): Scene[] {
  const dice = new Dice(seed);
  const repeat = (count: number, create: (dice: Dice) => Scene) => Array.from({ length: count }, () => create(dice));
  return [
    ...addressPairs.map(([from, to]) => addressScene(from, to)),
    ...repeat(60, fieldScene),
    ...repeat(20, workerScene),
    ...repeat(30, stompSettlementScene),
    ...repeat(30, amqpSettlementScene),
  ];
}

// ---- addresses

/** Resolves with the list that receives the messages, or with null if the broker rejects the subscription. */
async function subscribe(peer: Peer, [protocol, form, type]: Form, name: string): Promise<unknown[] | null> {
  const address = form.replace('N', name);
  if (protocol === 'amqp') {
    const client = await AmqpClient.connect(peer);
    return (await client.receive(address, type)) ? client.messages : null;
  }
  const client = await StompClient.connect(peer);
  const headers = { id: 1, destination: address, 'subscription-type': type };
  return (await client.send('SUBSCRIBE', headers)) ? client.messages : null;
}

/** Resolves with false if the broker rejects the message. */
async function send(peer: Peer, [protocol, form, type]: Form, name: string): Promise<boolean> {
  const address = form.replace('N', name);
  if (protocol === 'stomp')
    return (await StompClient.connect(peer)).send('SEND', { destination: address, 'destination-type': type }, 'a');
  const client = await AmqpClient.connect(peer);
  const link = await client.sender(address, type);
  return link !== null && (await client.send(link, { body: 'a' })).kind === 'accepted';
}

/** Two subscribers and one message: a queue delivers it once, and a topic twice. */
const addressScene = (from: Form, to: Form): Scene => ({
  title: `from ${from.join(' ')} to ${to.join(' ')}`,
  async run(peer, name) {
    const lists = [await subscribe(peer, from, name), await subscribe(peer, from, name)];
    if (lists.includes(null)) return { result: 'subscription rejected' };
    if (!(await send(peer, to, name))) return { result: 'send rejected' };
    await peer.quiet();
    return { result: `${lists.flat().length} delivered` };
  },
});

// ---- message fields

/** In the year 2036. A fixed time can be compared between the brokers. */
const expiryTime = 2_100_000_000_000;

function contentOf(dice: Dice) {
  const maybe = <T>(...values: T[]) => (dice.chance(0.6) ? dice.pick(values) : undefined);
  return {
    body: dice.pick(['order 7', 'é😀', '{"a":1}']),
    isText: dice.chance(0.5),
    contentType: maybe('text/plain', 'application/json'),
    type: maybe('order', 'a:b'),
    group: maybe('g', 'é'),
    correlation: maybe('c', 'ID:1'),
    priority: maybe(0, 4, 9),
    isPersistent: dice.chance(0.5),
    expires: maybe(expiryTime),
    colour: maybe('red'),
  };
}
type Content = ReturnType<typeof contentOf>;

const headersOf = (content: Content): Headers => ({
  'content-length': content.isText ? undefined : Buffer.byteLength(content.body),
  'content-type': content.contentType,
  ...{ type: content.type, JMSXGroupID: content.group, 'correlation-id': content.correlation },
  ...{ priority: content.priority, persistent: content.isPersistent, expires: content.expires, colour: content.colour },
});

/** As Qpid JMS writes it. */
const messageOf = ({ body, isText, expires, colour, ...content }: Content) =>
  ({
    body: isText ? body : rhea.message.data_section(Buffer.from(body)),
    message_annotations: { 'x-opt-jms-msg-type': rhea.types.wrap_byte(isText ? 5 : 3) },
    ...{ subject: content.type, group_id: content.group, correlation_id: content.correlation },
    ...{ priority: content.priority, durable: content.isPersistent },
    ...(expires && { absolute_expiry_time: new Date(expires) }),
    ...(colour && { application_properties: { colour } }),
  }) as Partial<rhea.Message>;

const seenByStomp = ({ headers, body }: StompFrame): Seen => ({
  body,
  isText: headers['content-length'] === undefined,
  ...{
    type: headers.type,
    group: headers.JMSXGroupID ?? headers._AMQ_GROUP_ID,
    correlation: headers['correlation-id'],
  },
  ...{ priority: headers.priority, isPersistent: headers.persistent, expires: headers.expires, colour: headers.colour },
  groupHeader: ['JMSXGroupID', '_AMQ_GROUP_ID'].find((name) => name in headers),
  seenExpiration: headers.seenExpiration,
});

const seenByAmqp = (message: AmqpDelivery): Seen => ({
  body: `${message.body.content ?? message.body}`,
  section: typeof message.body === 'string' ? 'string' : 'data',
  bodyType: message.message_annotations?.['x-opt-jms-msg-type'],
  ...{ type: message.subject, group: message.group_id, correlation: message.correlation_id },
  ...{ priority: message.priority ?? 4, isPersistent: message.durable ?? false },
  ...{ expires: message.absolute_expiry_time?.valueOf(), colour: message.application_properties?.colour },
});

function fieldScene(dice: Dice): Scene {
  const content = contentOf(dice);
  const [from, to] = [dice.pick(['stomp', 'amqp']), dice.pick(['stomp', 'amqp'])];
  const prefix = dice.pick(['queue://', 'topic://']);
  return {
    title: `${content.isText ? 'text' : 'bytes'} from ${from} to ${to}`,
    async run(peer, name) {
      const address = prefix + name;
      const [stomp, amqp] = [await StompClient.connect(peer), await AmqpClient.connect(peer)];
      await (to === 'stomp' ? stomp.send('SUBSCRIBE', { id: 1, destination: address }) : amqp.receive(address));
      if (from === 'stomp') await stomp.send('SEND', { destination: address, ...headersOf(content) }, content.body);
      else await amqp.send((await amqp.sender(address))!, messageOf(content));
      await peer.quiet();
      const all = [...stomp.messages.map(seenByStomp), ...amqp.messages.map(seenByAmqp)];
      return { count: all.length, ...all[0] };
    },
  };
}

/** A request goes from STOMP to Qpid JMS, and its copy comes back to the reply address. */
function workerScene(dice: Dice): Scene {
  const content = contentOf(dice);
  const prefix = dice.pick(['/queue/', '/topic/']);
  return {
    title: `${content.isText ? 'text' : 'bytes'} through Qpid JMS to ${prefix}`,
    async run(peer, name) {
      const client = await StompClient.connect(peer);
      await client.send('SUBSCRIBE', { id: 1, destination: prefix + name });
      const addresses = { destination: `/queue/${workerQueue}`, 'reply-to': prefix + name };
      await client.send('SEND', { ...addresses, ...headersOf(content) }, content.body);
      await client.untilMessage();
      return seenByStomp(client.messages[0]!);
    },
  };
}

// ---- acknowledgements and transactions

const jobs = ['1', '2', '3', '4'];

async function fill(peer: Peer, destination: string): Promise<void> {
  const client = await StompClient.connect(peer);
  for (const job of jobs) await client.send('SEND', { destination, persistent: true }, job);
}

/** Returns the bodies that are left in a queue, sorted. */
async function leftIn(peer: Peer, destination: string): Promise<string> {
  const client = await StompClient.connect(peer);
  await client.send('SUBSCRIBE', { id: 1, destination });
  await peer.quiet();
  return client.messages
    .map(({ body }) => body)
    .sort()
    .join('');
}

function stompSettlementScene(dice: Dice): Scene {
  const ack = dice.pick(['client', 'client-individual']);
  const ending = dice.pick([undefined, 'COMMIT', 'ABORT', 'no end']);
  const command = dice.pick(['ACK', 'ACK', 'NACK']);
  const chosen = jobs.map(() => dice.chance(0.5));
  return {
    title: `${command} with ack:${ack}${ending === undefined ? '' : ` and ${ending}`}`,
    async run(peer, name) {
      const [input, output] = [`/queue/${name}`, `/queue/${name}-out`];
      await fill(peer, input);
      const worker = await StompClient.connect(peer);
      await worker.send('SUBSCRIBE', { id: 1, destination: input, ack });
      await worker.untilMessage(jobs.length);
      const transaction = ending && 't';
      if (transaction) await worker.send('BEGIN', { transaction });
      for (const { headers, body } of worker.messages.filter((_, at) => chosen[at])) {
        await worker.send('SEND', { destination: output, transaction }, body);
        await worker.send(command, { id: headers.ack, transaction });
      }
      if (ending === 'COMMIT' || ending === 'ABORT') await worker.send(ending, { transaction });
      await worker.send('DISCONNECT');
      const [left, results] = await Promise.all([leftIn(peer, input), leftIn(peer, output)]);
      return { left, results };
    },
  };
}

function amqpSettlementScene(dice: Dice): Scene {
  const ending = dice.pick([undefined, 'commit', 'commit', 'rollback', 'no end']);
  const [ofInput, ofOutput, ofCoordinator] = [dice.below(2), dice.below(2), dice.below(2)];
  const outcomes = jobs.map(() => dice.pick([null, accepted, accepted, ending === undefined ? released : null]));
  return {
    title: `outcomes on sessions ${ofInput} ${ofOutput} ${ofCoordinator}${ending === undefined ? '' : ` and ${ending}`}`,
    async run(peer, name) {
      const [input, output] = [`/queue/${name}`, `/queue/${name}-out`];
      await fill(peer, input);
      const worker = await AmqpClient.connect(peer);
      const coordinator = (await worker.sender(null, undefined, ofCoordinator))!;
      const sender = (await worker.sender(output, undefined, ofOutput))!;
      await worker.receive(input, undefined, ofInput);
      await worker.untilMessage(jobs.length);
      const id = ending && (await worker.request(coordinator, composite('declare'))).value(0);
      for (const [at, delivery] of worker.messages.slice(0, jobs.length).entries()) {
        const outcome = outcomes[at]!;
        if (outcome === null) continue;
        worker.settle(delivery, id ? composite('transactional-state', id, outcome) : outcome);
        await worker.send(sender, { body: jobs[at] }, id ? composite('transactional-state', id) : null);
      }
      const isDischarged = id && ending !== 'no end';
      const answer =
        isDischarged && (await worker.request(coordinator, composite('discharge', id, ending === 'rollback'))).kind;
      await worker.close();
      const [left, results] = await Promise.all([leftIn(peer, input), leftIn(peer, output)]);
      return { answer, left, results };
    },
  };
}
