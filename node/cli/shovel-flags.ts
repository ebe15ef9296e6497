// The flags of `warren shovels add` and `warren federation add` that are fields of the definition.

import type { Flags } from './command.ts';

const pairs = (about: string) => ({ value: 'NAME=VALUE', about, repeats: true as const });

export const uriFlags = (field: string, about: string): Flags => ({
  [field]: { value: 'URI', about: `${about}: amqp://USER:PASSWORD@HOST/VHOST`, repeats: true },
  [`${field}-file`]: {
    value: 'FILE',
    about: 'a file with that URI, so that no list of processes shows its password',
    repeats: true,
  },
});

const remoteFlags: Flags = {
  'reconnect-delay': { value: 'SECONDS', about: 'the longest time between two tries to connect; default: 5' },
  'trust-user-id': { about: 'messages keep their user_id between brokers' },
};

/** Each sets the field of its name. */
export const shovelFieldFlags: Flags = {
  'src-queue': { value: 'QUEUE', about: 'the queue or stream to read' },
  'src-exchange': { value: 'EXCHANGE', about: "or an exchange, through a queue of the shovel's own" },
  'src-exchange-key': { value: 'KEY', about: 'the binding key for that exchange' },
  'src-address': { value: 'ADDRESS', about: 'or the address to read by AMQP 1.0, such as /queues/orders' },
  'src-queue-args': pairs('an argument for declaring a missing source'),
  'src-predeclared': { about: 'waits for a missing source, and does not declare it' },
  'src-consumer-args': pairs('such as x-stream-offset=first'),
  'src-prefetch-count': { value: 'COUNT', about: 'messages that the shovel holds at a time; default: 1000' },
  'src-delete-after': { value: 'COUNT', about: 'ends after so many messages; queue-length: after those that wait now' },
  'dest-queue': { value: 'QUEUE', about: 'the queue or stream to fill' },
  'dest-exchange': { value: 'EXCHANGE', about: "or the exchange to publish to; default: each message's own" },
  'dest-exchange-key': { value: 'KEY', about: "the routing key; default: each message's own" },
  'dest-address': { value: 'ADDRESS', about: 'or the address to send to by AMQP 1.0' },
  'dest-queue-args': pairs('an argument for declaring a missing destination'),
  'dest-predeclared': { about: 'waits for a missing destination, and does not declare it' },
  'dest-publish-properties': pairs('a property to set, such as delivery_mode=2'),
  'dest-add-forward-headers': { about: 'adds the header x-shovelled' },
  'dest-add-timestamp-header': { about: 'adds the header x-shovelled-timestamp' },
  'dest-unroutable': {
    value: 'ACTION',
    about: 'wait or drop, if the exchange has no queue for a message; default: wait',
    choices: ['wait', 'drop'],
  },
  ...remoteFlags,
  'max-hops': { value: 'COUNT', about: 'shovels between brokers that a message may pass; 0: any; default: 32' },
  paused: { about: 'the shovel moves nothing until it is resumed' },
};

export const upstreamFieldFlags: Flags = {
  queue: { value: 'QUEUE', about: 'the queue there; default: that of the same name' },
  exchange: { value: 'EXCHANGE', about: 'the exchange there; default: that of the same name' },
  'prefetch-count': { value: 'COUNT', about: 'messages that a link holds at a time; default: 1000' },
  ...remoteFlags,
  'max-hops': { value: 'COUNT', about: 'links of exchanges that a message may pass; default: 1' },
  'queue-type': {
    value: 'TYPE',
    about: "of the queue that an exchange's link has there; default: classic",
    choices: ['classic', 'quorum'],
  },
  expires: { value: 'MILLISECONDS', about: 'that queue is deleted after this time without its link' },
  'message-ttl': { value: 'MILLISECONDS', about: 'its messages expire after this time' },
  paused: { about: 'the links move nothing until the upstream is resumed' },
};
