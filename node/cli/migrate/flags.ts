// The flags of `warren migrate` for the broker that it migrates from, and for when it ends.

import type { Flags } from '../command.ts';

export const otherFlags: Flags = {
  'from-user': { value: 'NAME', about: 'an administrator on the source broker; default: guest' },
  'from-password-file': { value: 'FILE', about: "a file with that user's password on the first line" },
  'from-ca-file': {
    value: 'FILE',
    about: 'a file with the CA certificates of the source broker, if it uses a private CA',
  },
  'from-amqp': {
    value: 'HOST:PORT',
    about:
      "the source broker's AMQP address, if its host differs from the management API's; use amqps://HOST:PORT for TLS",
  },
  'from-mqtt': {
    value: 'ADDRESSES',
    about:
      "the source broker's MQTT address (HOST:PORT or mqtts://HOST:PORT), if its host differs; specify one " +
      'address for each node in --from-nodes',
  },
  'retained-topics': {
    value: 'FILE',
    about:
      'a file that lists the topics with retained MQTT messages; without this flag, the command shows how to create the file',
  },
  'from-nodes': {
    value: 'ADDRESSES',
    about:
      'the comma-separated management API addresses of all source nodes; required to find the delayed and retained messages of a cluster',
  },
  timeout: {
    value: 'SECONDS',
    about:
      'how long to wait for an AMQP response, for a queue that cannot be emptied, and for messages in flight after Ctrl-C; default: 30',
  },
  'statistics-age': {
    value: 'SECONDS',
    about: "the maximum time by which the source broker's management statistics lag behind; default: 15",
  },
};

export const endFlags: Flags = {
  once: {
    about:
      'exits when all queues are empty, even if clients are still connected; a continuous publisher keeps the command running',
  },
  'skip-unsupported': {
    about: 'skips definitions that Warren does not support, and accepts definitions that differ between the brokers',
  },
  'leave-streams': { about: 'accepts that stream records remain on the source broker' },
  'leave-retained': { about: 'accepts that some retained MQTT messages may not be copied' },
  'ignore-delivery-limits': {
    about: 'also migrates queues whose delivery limit could drop a message if this command fails',
  },
};
