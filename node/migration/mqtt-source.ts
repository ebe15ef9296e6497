// Reads the retained messages of one RabbitMQ node as an MQTT client. RabbitMQ returns a retained message only for a filter without wildcards.
//
// Each topic gets its own SUBSCRIBE. RabbitMQ rewrites the dots of a delivered topic, so a message is matched to its topic by the SUBACK before it.

import { on } from 'node:events';
import { generate, type IPublishPacket, type Packet, parser } from 'mqtt-packet';
import { connectTo, type SourceAddress } from './amqp-source.ts';

/** The body of `POST /api/mqtt-retained/:vhost/import`. */
export interface RetainedMessage {
  readonly topic: string;
  /** In base64. Empty: the topic has no retained message. */
  readonly payload: string;
  readonly qos?: number;
  readonly expiry_seconds?: number | undefined;
  readonly payload_is_text?: boolean | undefined;
  readonly content_type?: string | undefined;
  readonly response_topic?: string | undefined;
  readonly correlation_data?: string | undefined;
  readonly user_properties?: readonly (readonly [string, string])[];
}

/** Topics that are requested before the first answer. */
const topicsAtOnce = 32;

/** Yields one message for each topic, a few at a time. */
export async function* readRetained(
  address: SourceAddress,
  vhost: string,
  clientId: string,
  topics: readonly string[],
  signal: AbortSignal,
): AsyncGenerator<readonly RetainedMessage[]> {
  // RabbitMQ has MQTT 5 since 3.13. Earlier versions have no properties to lose.
  const client = await open(address, vhost, clientId, 5, signal).catch(() => open(address, vhost, clientId, 4, signal));
  try {
    for (let at = 0; at < topics.length; at += topicsAtOnce)
      yield await read(client, topics.slice(at, at + topicsAtOnce));
  } finally {
    client.close();
  }
}

/** By CONNACK code, in MQTT 3.1.1 and MQTT 5. */
const loginErrors: Readonly<Record<number, string>> = {
  4: 'bad user name or password',
  5: 'not authorized',
  134: 'bad user name or password',
  135: 'not authorized',
};

interface Client {
  send(packet: Packet): void;
  next(): Promise<Packet>;
  close(): void;
}

async function open(
  address: SourceAddress,
  vhost: string,
  clientId: string,
  protocolVersion: 4 | 5,
  signal: AbortSignal,
): Promise<Client> {
  const socket = connectTo(address, signal);
  const reader = parser({ protocolVersion });
  const packets = on(reader, 'packet');
  const fail = (error: Error) => reader.listenerCount('error') > 0 && reader.emit('error', error);
  socket.on('data', (bytes: Buffer) => reader.parse(bytes)).on('error', fail);
  socket.on('close', () => fail(new Error('the source broker closed the MQTT connection: see its log')));
  const client: Client = {
    send: (packet) => void socket.write(generate(packet, { protocolVersion })),
    async next() {
      const timer = setTimeout(
        () => fail(new Error('the MQTT port did not respond in time')),
        address.timeoutMilliseconds,
      );
      const { value } = await packets.next().finally(() => clearTimeout(timer));
      return value![0];
    },
    close: () => void socket.destroy(),
  };
  try {
    const [username, password] = [`${vhost}:${address.user}`, Buffer.from(address.password)];
    client.send({ cmd: 'connect', protocolVersion, clientId, clean: true, keepalive: 0, username, password });
    const answer = await client.next();
    const code = answer.cmd === 'connack' ? (answer.reasonCode ?? answer.returnCode) : undefined;
    if (code !== 0)
      throw new Error(
        `the source broker rejected the MQTT login of user '${address.user}' (${loginErrors[code ?? 0] ?? `CONNACK code ${code}`})`,
      );
    return client;
  } catch (error) {
    client.close();
    throw error;
  }
}

async function read(client: Client, topics: readonly string[]): Promise<RetainedMessage[]> {
  for (const [at, topic] of topics.entries())
    client.send({ cmd: 'subscribe', messageId: at + 1, subscriptions: [{ topic, qos: 1 }] });
  client.send({ cmd: 'unsubscribe', messageId: topics.length + 1, unsubscriptions: [...topics] });
  const messages: RetainedMessage[] = topics.map((topic) => ({ topic, payload: '' }));
  for (let at = -1; ;) {
    const packet = await client.next();
    if (packet.cmd === 'unsuback') return messages;
    if (packet.cmd === 'suback') {
      at = packet.messageId! - 1;
      if (Number(packet.granted[0]) >= 0x80)
        throw new Error(`the source broker rejected a subscription to '${topics[at]}'`);
    } else if (packet.cmd === 'publish') {
      if (packet.qos > 0) client.send({ cmd: 'puback', messageId: packet.messageId! });
      // The other messages are being published right now.
      if (packet.retain && at >= 0) messages[at] = messageOf(topics[at]!, packet);
    }
  }
}

function messageOf(topic: string, { payload, qos, properties = {} }: IPublishPacket): RetainedMessage {
  const { messageExpiryInterval: seconds, userProperties = {} } = properties;
  return {
    topic,
    // Warren would read an interval of 0 as no expiry.
    payload: seconds === 0 ? '' : Buffer.from(payload).toString('base64'),
    qos,
    expiry_seconds: seconds,
    payload_is_text: properties.payloadFormatIndicator,
    content_type: properties.contentType,
    response_topic: properties.responseTopic,
    correlation_data: properties.correlationData?.toString('base64'),
    user_properties: Object.entries(userProperties).flatMap(([name, values]) =>
      [values].flat().map((value) => [name, value] as const),
    ),
  };
}
