// The bytes that the clients of `broadcast-clients.ts` exchange with a broker: MQTT 3.1.1 with a clean session and QoS 1, and STOMP 1.2. Pure.
//
// The body of a message is its number. MQTT and STOMP clients use the same topic, so each receives the messages of both.

import { generate, parser } from 'mqtt-packet';

/** What the broker has said on one connection. */
export interface BrokerEvents {
  connected(): void;
  subscribed(): void;
  acknowledged(number: number): void;
  received(number: number): void;
}

/** The client's side of one connection. */
export interface Conversation {
  read(chunk: Buffer): void;
  subscribe(): void;
  publish(number: number): void;
  /** Makes the broker send something. */
  ping(): void;
}

export interface BroadcastProtocol {
  readonly name: string;
  readonly listener: 'mqtt' | 'stomp';
  /** Sends the handshake. */
  begin(client: string, topic: string, write: (bytes: Buffer) => void, events: BrokerEvents): Conversation;
}

const packetIdMax = 65_535;

const mqtt: BroadcastProtocol = {
  name: 'mqtt',
  listener: 'mqtt',
  begin(clientId, topic, write, events) {
    const numberOfPacket = new Map<number, number>();
    const reader = parser().on('packet', (packet) => {
      if (packet.cmd === 'connack' && packet.returnCode === 0) events.connected();
      if (packet.cmd === 'suback' && packet.granted[0] === 1) events.subscribed();
      if (packet.cmd === 'puback') events.acknowledged(numberOfPacket.get(packet.messageId!)!);
      if (packet.cmd !== 'publish') return;
      events.received(Number(packet.payload));
      if (packet.qos === 1) write(generate({ cmd: 'puback', messageId: packet.messageId! }));
    });
    write(generate({ cmd: 'connect', clientId, clean: true, keepalive: 30 }));
    return {
      read: (chunk) => void reader.parse(chunk),
      subscribe: () => write(generate({ cmd: 'subscribe', messageId: 1, subscriptions: [{ topic, qos: 1 }] })),
      publish(number) {
        const messageId = 1 + (number % packetIdMax);
        numberOfPacket.set(messageId, number);
        write(generate({ cmd: 'publish', topic, payload: `${number}`, qos: 1, dup: false, retain: false, messageId }));
      },
      ping: () => write(generate({ cmd: 'pingreq' })),
    };
  },
};

/** With `ack:auto` a subscriber has no queue; with `ack:client` it has an exclusive queue. `commits`: each SEND has its own transaction. */
const stomp = (name: string, ack: 'auto' | 'client', commits: boolean): BroadcastProtocol => ({
  name,
  listener: 'stomp',
  begin(_, topic, write, events) {
    const destination = `destination:/topic/${topic}`;
    const send = (lines: readonly string[], body = '') => write(Buffer.from(`${lines.join('\n')}\n\n${body}\0`));
    const take = (frame: string) => {
      const [head = '', body] = frame.trimStart().split('\n\n');
      const header = (key: string) => new RegExp(`^${key}:(.*)$`, 'm').exec(head)?.[1];
      const receipt = head.startsWith('RECEIPT') ? header('receipt-id') : undefined;
      if (head.startsWith('CONNECTED')) events.connected();
      if (receipt === 'subscribed') events.subscribed();
      else if (receipt !== undefined && receipt !== 'ping') events.acknowledged(Number(receipt));
      if (!head.startsWith('MESSAGE')) return;
      events.received(Number(body));
      if (ack === 'client') send(['ACK', `id:${header('ack')}`]);
    };
    let unread = '';
    send(['CONNECT', 'accept-version:1.2', 'host:/', 'login:guest', 'passcode:guest']);
    return {
      read(chunk) {
        const frames = (unread + chunk.toString('latin1')).split('\0');
        unread = frames.pop()!;
        for (const frame of frames) take(frame);
      },
      subscribe: () => send(['SUBSCRIBE', 'id:1', destination, `ack:${ack}`, 'receipt:subscribed']),
      publish(number) {
        if (!commits) return send(['SEND', destination, `receipt:${number}`], `${number}`);
        const transaction = `transaction:${number}`;
        send(['BEGIN', transaction]);
        send(['SEND', destination, transaction], `${number}`);
        send(['COMMIT', transaction, `receipt:${number}`]);
      },
      ping() {
        send(['BEGIN', 'transaction:ping']);
        send(['ABORT', 'transaction:ping', 'receipt:ping']);
      },
    };
  },
});

const stompAuto = stomp('stomp', 'auto', false);

export const publisherProtocols = [mqtt, stompAuto, stomp('stomp-commit', 'auto', true)] as const;
export const subscriberProtocols = [mqtt, stompAuto, stomp('stomp-ack', 'client', false)] as const;
