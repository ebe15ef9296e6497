// Generated steps of MQTT and AMQP clients, and what a broker does at each step. Each scenario has its own client ids and first topic level.

import { setTimeout as sleep } from 'node:timers/promises';
import { type Channel, type ChannelModel, type ConfirmChannel, connect, type Options } from 'amqplib';
import type { IConnectPacket, IPublishPacket, ISubscription } from 'mqtt-packet';
import type { Dice } from '../../generated/dice.ts';
import { RawMqttClient, waitFor } from './mqtt-client.ts';

type Qos = 0 | 1 | 2;
type Message = Pick<IPublishPacket, 'topic' | 'qos' | 'retain' | 'properties'> & { readonly payload: string };

export type Step =
  | { kind: 'connect'; client: number; version: 4 | 5; clean: boolean; expiry: number; will: Message | null }
  | { kind: 'disconnect' | 'drop'; client: number }
  | { kind: 'subscribe'; client: number; subscription: ISubscription; id: number }
  | { kind: 'unsubscribe'; client: number; filter: string }
  | { kind: 'publish'; client: number; message: Message }
  | { kind: 'bind' | 'unbind'; key: string }
  | { kind: 'send'; key: string; payload: string; options: Options.Publish };

/** What the peer has. Steps that need more are not generated. */
export interface Features {
  readonly qosMax: Qos;
  readonly hasAmqp: boolean;
  readonly retainsForWildcards: boolean;
  readonly levels: readonly string[];
  /** False: a second SUBSCRIBE does not change No Local and Retain As Published. */
  readonly changesOptions: boolean;
  /** False: the peer drops the will of a connection whose session is taken over. */
  readonly publishesWillAtTakeover: boolean;
  /** False: at a takeover, the peer races with the end of a resumed session whose expiry is 0. */
  readonly endsSessionAtTakeover: boolean;
  /** False: of overlapping subscriptions of an MQTT 3.1.1 client, the peer uses the QoS of any one. */
  readonly usesHighestQos: boolean;
}

const clientCount = 3;
/** RabbitMQ can fail to acknowledge a message for the queue of a session that is just ending. */
const cleanUpMilliseconds = 500;

export function generateSteps(dice: Dice, features: Features, count: number): Step[] {
  const { qosMax, hasAmqp, retainsForWildcards, levels, changesOptions, usesHighestQos } = features;
  /** Connected clients whose connection the peer cannot take over as specified. */
  const mustLeaveFirst = new Set<number>();
  /** The protocol version of each connected client. */
  const versions = new Map<number, 4 | 5>();
  /** A client keeps its protocol version for a whole scenario. */
  const usual = Array.from({ length: clientCount }, () => dice.pick([4, 5] as const));
  const filters: string[] = [];
  const flags = new Map<string, object>();
  const qos = () => dice.below(qosMax + 1) as Qos;
  const wordsOf = (words: readonly string[]) => Array.from({ length: 1 + dice.below(2) }, () => dice.pick(words));
  const patternOf = (one: string, separator: string) =>
    dice.chance(0.2) ? '#' : [...wordsOf([...levels, one, one]), ...(dice.chance(0.3) ? ['#'] : [])].join(separator);
  const isRetaining = retainsForWildcards || dice.chance(0.3);
  const messageOf = (payload: string, version: number): Message => {
    const properties = {
      ...(dice.chance(0.3) && { contentType: 'text/plain', correlationData: Buffer.from('c7') }),
      ...(dice.chance(0.3) && { responseTopic: 'reply/to', userProperties: { unit: '°C' } }),
      ...(dice.chance(0.2) && { payloadFormatIndicator: true }),
    };
    const retain = isRetaining && dice.chance(0.4);
    return {
      topic: wordsOf(levels).join('/'),
      payload: retain && dice.chance(0.2) ? '' : payload,
      qos: qos(),
      retain,
      ...(version === 5 && { properties }),
    };
  };
  return Array.from({ length: count }, (_, at): Step => {
    if (hasAmqp && dice.chance(0.15))
      return { kind: dice.pick(['bind', 'bind', 'unbind'] as const), key: patternOf('*', '.') };
    if (hasAmqp && dice.chance(0.15)) {
      const options = {
        persistent: dice.chance(0.5),
        ...(dice.chance(0.4) && { contentType: 'text/plain', correlationId: 'c8' }),
        ...(dice.chance(0.4) && { headers: { unit: '°C', count: 7, isOn: true, 'x-reply-to-topic': 'reply.to' } }),
      };
      return { kind: 'send', key: wordsOf(levels).join('.'), payload: `m${at}`, options };
    }
    const client = dice.below(clientCount);
    const version = versions.get(client);
    const choice = version === undefined ? 0 : dice.below(20);
    if (choice === 0 && (version === undefined || !mustLeaveFirst.has(client))) {
      versions.set(client, usual[client]!);
      const will = dice.chance(0.3)
        ? { ...messageOf('', usual[client]!), payload: `will of ${client} at ${at}` }
        : null;
      const [clean, expiry] = [dice.chance(0.3), dice.pick([0, 600, 600])];
      const dropsWill = will !== null && !features.publishesWillAtTakeover;
      const races = usual[client] === 5 && !clean && expiry === 0 && !features.endsSessionAtTakeover;
      mustLeaveFirst[dropsWill || races ? 'add' : 'delete'](client);
      return { kind: 'connect', client, version: usual[client]!, clean, expiry, will };
    }
    if (choice < 4) {
      versions.delete(client);
      return { kind: dice.pick(['disconnect', 'drop'] as const), client };
    }
    if (choice < 6) return { kind: 'unsubscribe', client, filter: dice.pick([...filters, 'other']) };
    if (choice >= 11) return { kind: 'publish', client, message: messageOf(`m${at}`, version!) };
    const topic = isRetaining && !retainsForWildcards ? wordsOf(levels).join('/') : patternOf('+', '/');
    filters.push(topic);
    const key = `${client} ${topic}`;
    if (changesOptions || !flags.has(key)) flags.set(key, { nl: dice.chance(0.3), rap: dice.chance(0.4) });
    const options = version === 5 ? { ...flags.get(key), rh: dice.below(3) } : {};
    return {
      kind: 'subscribe',
      client,
      subscription: { topic, qos: version === 5 || usesHighestQos ? qos() : (client as Qos), ...options },
      id: version === 5 ? dice.below(3) : 0,
    };
  });
}

export interface Broker {
  readonly name: string;
  readonly mqttPort: number;
  readonly amqpUrl?: string;
}

/** Returns, for each step, the broker's answer and the messages that each client received. */
export async function runSteps(broker: Broker, name: string, steps: readonly Step[]): Promise<string[][]> {
  const scenario = new Scenario(broker, name);
  const results: string[][] = [];
  try {
    await scenario.open();
    for (const step of steps) results.push([`answer ${await scenario.run(step)}`, ...(await scenario.collect(step))]);
    return results;
  } catch (cause) {
    throw new Error(`${broker.name} failed in ${name} after ${JSON.stringify(steps.slice(0, results.length + 1))}`, {
      cause,
    });
  } finally {
    await scenario.close();
  }
}

class Scenario {
  readonly #broker: Broker;
  readonly #name: string;
  readonly #clients = new Map<number, RawMqttClient>();
  /** Sees every message, so that a step can wait for a will. */
  #observer!: RawMqttClient;
  #amqp: { readonly connection: ChannelModel; readonly channel: ConfirmChannel } | null = null;
  #markers = 0;

  constructor(broker: Broker, name: string) {
    this.#broker = broker;
    this.#name = name;
  }

  async open(): Promise<void> {
    [this.#observer] = await this.#connect({ clientId: `${this.#name}-observer`, protocolVersion: 4, clean: true });
    await this.#observer.request({ cmd: 'subscribe', subscriptions: [{ topic: `${this.#name}/#`, qos: 1 }] }, 'suback');
    if (this.#broker.amqpUrl === undefined) return;
    const connection = (await connect(this.#broker.amqpUrl)).on('error', () => {});
    this.#amqp = { connection, channel: await connection.createConfirmChannel() };
    await this.#amqp.channel.assertQueue(this.#name);
  }

  async close(): Promise<void> {
    await Promise.all([this.#observer, ...this.#clients.values()].map((client) => client?.close(true)));
    await this.#amqp?.connection.close();
  }

  async #connect(options: Omit<IConnectPacket, 'cmd'>) {
    const client = new RawMqttClient(this.#broker.mqttPort, options);
    return [client, await client.request({ cmd: 'connect', keepalive: 0, ...options }, 'connack')] as const;
  }

  #inScenario = <T extends { readonly topic: string }>(one: T): T => ({ ...one, topic: `${this.#name}/${one.topic}` });

  /** Resolves with true if the will of a closed connection arrives. */
  async #awaitWill({ options: { will } }: RawMqttClient): Promise<boolean> {
    const isWill = ({ topic, payload }: IPublishPacket) => topic === will!.topic && `${payload}` === `${will!.payload}`;
    return will !== undefined && waitFor(() => this.#observer.messages.some(isWill), 2_000).catch(() => false);
  }

  async run(step: Step): Promise<unknown> {
    this.#observer.messages.length = 0;
    if (!('client' in step)) return this.#runAmqp(step, this.#amqp!.channel);
    const client = this.#clients.get(step.client)!;
    switch (step.kind) {
      case 'connect': {
        const [next, answer] = await this.#connect({
          ...{ clientId: `${this.#name}-${step.client}`, protocolVersion: step.version, clean: step.clean },
          ...(step.version === 5 && { properties: { sessionExpiryInterval: step.expiry } }),
          ...(step.will !== null && { will: this.#inScenario(step.will) }),
        });
        this.#clients.set(step.client, next);
        if (client !== undefined) await Promise.all([waitFor(() => client.isClosed), sleep(cleanUpMilliseconds)]);
        const hasWill = client !== undefined && (await this.#awaitWill(client));
        await next.request(
          {
            cmd: 'subscribe',
            subscriptions: ([0, 1] as const).map((qos) => ({ topic: this.#marker(step.client, qos), qos })),
          },
          'suback',
        );
        return `${answer?.returnCode ?? answer?.reasonCode} present=${answer?.sessionPresent} will=${hasWill}`;
      }
      case 'disconnect':
      case 'drop':
        this.#clients.delete(step.client);
        await client.close(step.kind === 'disconnect');
        await sleep(cleanUpMilliseconds);
        return step.kind === 'drop' && (await this.#awaitWill(client));
      case 'subscribe': {
        const properties = step.id === 0 ? {} : { subscriptionIdentifier: step.id };
        return (
          await client.request(
            { cmd: 'subscribe', subscriptions: [this.#inScenario(step.subscription)], properties },
            'suback',
          )
        )?.granted;
      }
      case 'unsubscribe':
        return (
          await client.request({ cmd: 'unsubscribe', unsubscriptions: [`${this.#name}/${step.filter}`] }, 'unsuback')
        )?.granted;
      case 'publish': {
        const packet = { cmd: 'publish', dup: false, ...this.#inScenario(step.message) } as const;
        if (packet.qos === 0) return client.send(packet);
        return (await client.request(packet, packet.qos === 1 ? 'puback' : 'pubcomp'))?.reasonCode ?? 0;
      }
    }
  }

  async #runAmqp(step: Exclude<Step, { client: number }>, channel: ConfirmChannel): Promise<string> {
    const key = `${this.#name}.${step.key}`;
    if (step.kind === 'send') channel.publish('amq.topic', key, Buffer.from(step.payload), step.options);
    else await channel[step.kind === 'bind' ? 'bindQueue' : 'unbindQueue'](this.#name, 'amq.topic', key);
    await channel.waitForConfirms();
    return 'ok';
  }

  /** RabbitMQ has one queue for each QoS, so each QoS needs its own marker. */
  #marker = (client: number, qos: number): string => `marker-${this.#name}/${client}/${qos}`;

  /** Waits until the step's messages have arrived, and describes them. */
  async collect(step: Step): Promise<string[]> {
    const sender = (step.kind === 'publish' && this.#clients.get(step.client)) || this.#observer;
    const payload = `${++this.#markers}`;
    for (const client of this.#clients.keys())
      for (const qos of [0, 1])
        await sender.request(
          { cmd: 'publish', topic: this.#marker(client, qos), payload, qos: 1, dup: false, retain: false },
          'puback',
        );
    const lines: string[] = [];
    const isMarker = ({ topic }: IPublishPacket) => topic.startsWith('marker-');
    for (const [at, client] of [...this.#clients].sort(([a], [b]) => a - b)) {
      const isDone = () =>
        client.messages.filter((one) => isMarker(one) && `${one.payload}` === payload).length === 2 &&
        client.unreleased === 0;
      await waitFor(() => client.isClosed || isDone());
      // Whether a session receives its own will depends on timing.
      const messages = client.messages
        .splice(0)
        .filter((one) => !isMarker(one) && !`${one.payload}`.startsWith(`will of ${at} `));
      lines.push(
        ...describeMqtt(messages).map((line) => `client ${at}: ${line}`),
        ...(client.isClosed ? [`client ${at} is closed`] : []),
      );
    }
    if (this.#amqp !== null) lines.push(...(await drain(this.#amqp.channel, this.#name)));
    return lines.map((line) => line.replaceAll(this.#name, 'T'));
  }
}

/** MQTT allows one copy for each matching subscription, or one for all of them. Copies are therefore merged. */
function describeMqtt(messages: readonly IPublishPacket[]): string[] {
  return Array.from(
    Map.groupBy(messages, ({ topic, payload }) => `${topic} '${payload}'`),
    ([label, copies]) => {
      const { subscriptionIdentifier: _, ...properties } = copies[0]!.properties ?? {};
      const ids = new Set(copies.flatMap((one) => one.properties?.subscriptionIdentifier ?? []));
      const flags = `q${Math.max(...copies.map(({ qos }) => qos))}${copies.some(({ retain }) => retain) ? ' retain' : ''}`;
      return `${label} ${flags} ids=${[...ids].sort()} ${sorted(properties)}`;
    },
  ).sort();
}

async function drain(channel: Channel, queue: string): Promise<string[]> {
  const lines: string[] = [];
  for (let got = await channel.get(queue, { noAck: true }); got; got = await channel.get(queue, { noAck: true }))
    lines.push(`queue: ${got.fields.routingKey} '${got.content}' ${sorted(got.properties)}`);
  return lines;
}

const sorted = (properties: object): string =>
  JSON.stringify(properties, (_, value) => {
    if (value?.type === 'Buffer') return Buffer.from(value.data).toString();
    if (typeof value !== 'object' || value === null) return value;
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
