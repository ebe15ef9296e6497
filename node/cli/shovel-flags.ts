// The flags of `warren shovels add` and `warren federation add` that are fields of the definition.

import type { Flags } from './command.ts';

const pairs = (about: string) => ({ value: 'NAME=VALUE', about, repeats: true as const });

export const uriFlags = (field: string, about: string): Flags => ({
  [field]: { value: 'URI', about: `${about}: amqp://USER:PASSWORD@HOST/VHOST`, repeats: true },
  [`${field}-file`]: {
    value: 'FILE',
    about: 'a file that contains the URI; use this flag to keep the password out of the process list',
    repeats: true,
  },
});

const remoteFlags: Flags = {
  'reconnect-delay': { value: 'SECONDS', about: 'the maximum delay between connection attempts; default: 5' },
  'trust-user-id': { about: 'preserves the user_id property of messages forwarded between brokers' },
};

/** Each sets the field of its name. */
export const shovelFieldFlags: Flags = {
  'src-queue': { value: 'QUEUE', about: 'the source queue or stream' },
  'src-exchange': {
    value: 'EXCHANGE',
    about: 'the source exchange, instead of a queue; the shovel binds its own queue to the exchange',
  },
  'src-exchange-key': { value: 'KEY', about: 'the binding key for the source exchange' },
  'src-address': { value: 'ADDRESS', about: 'the AMQP 1.0 source address, instead of a queue, such as /queues/orders' },
  'src-queue-args': pairs('an argument for declaring the source queue if it does not exist'),
  'src-predeclared': { about: 'waits for the source to exist instead of declaring it' },
  'src-consumer-args': pairs('a consumer argument, such as x-stream-offset=first'),
  'src-prefetch-count': { value: 'COUNT', about: 'the maximum number of unacknowledged messages; default: 1000' },
  'src-delete-after': {
    value: 'COUNT',
    about:
      'deletes the shovel after it has moved COUNT messages. Specify "queue-length" instead of a number to move ' +
      'only the messages that exist when the shovel starts',
  },
  'dest-queue': { value: 'QUEUE', about: 'the destination queue or stream' },
  'dest-exchange': {
    value: 'EXCHANGE',
    about: "the destination exchange, instead of a queue; default: each message's original exchange",
  },
  'dest-exchange-key': {
    value: 'KEY',
    about: "the routing key to publish with; default: each message's original routing key",
  },
  'dest-address': { value: 'ADDRESS', about: 'the AMQP 1.0 destination address, instead of a queue' },
  'dest-queue-args': pairs('an argument for declaring the destination queue if it does not exist'),
  'dest-predeclared': { about: 'waits for the destination to exist instead of declaring it' },
  'dest-publish-properties': pairs('a message property to set, such as delivery_mode=2'),
  'dest-add-forward-headers': {
    about: 'adds the header x-shovelled, which records the source and destination of the shovel',
  },
  'dest-add-timestamp-header': { about: 'adds the header x-shovelled-timestamp' },
  'dest-unroutable': {
    value: 'ACTION',
    about:
      'what to do when the exchange cannot route a message: wait (block the shovel) or drop (discard the message); default: wait',
    choices: ['wait', 'drop'],
  },
  ...remoteFlags,
  'max-hops': {
    value: 'COUNT',
    about:
      'stops forwarding loops by limiting how many times shovels may forward a message between brokers; 0 means ' +
      'no limit; default: 32',
  },
  paused: { about: 'pauses the shovel, so that it moves nothing until you resume it' },
};

export const upstreamFieldFlags: Flags = {
  queue: { value: 'QUEUE', about: 'the upstream queue; default: the name of the local queue' },
  exchange: { value: 'EXCHANGE', about: 'the upstream exchange; default: the name of the local exchange' },
  'prefetch-count': { value: 'COUNT', about: 'the maximum number of unacknowledged messages per link; default: 1000' },
  ...remoteFlags,
  'max-hops': {
    value: 'COUNT',
    about: 'for federated exchanges: the maximum number of links that a message may pass through; default: 1',
  },
  'queue-type': {
    value: 'TYPE',
    about:
      'for federated exchanges: the type of the queue that the link declares on the upstream broker; default: classic',
    choices: ['classic', 'quorum'],
  },
  expires: {
    value: 'MILLISECONDS',
    about:
      "for federated exchanges: how long the link's queue on the upstream broker is kept after the link disconnects",
  },
  'message-ttl': {
    value: 'MILLISECONDS',
    about: "for federated exchanges: the message TTL in the link's queue on the upstream broker",
  },
  paused: { about: 'pauses the upstream, so that its links move nothing until you resume it' },
};
