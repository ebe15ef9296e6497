// The flags of `warren migrate` for the broker that it migrates from, and for when it ends.

import type { Flags } from '../command.ts';

export const otherFlags: Flags = {
  'from-user': { value: 'NAME', about: 'an administrator on the source broker; default: guest' },
  'from-password-file': { value: 'FILE', about: 'a file whose first line is the password for --from-user' },
  'from-ca-file': {
    value: 'FILE',
    about: 'a file with the CA certificates of the source broker, if it uses a private CA',
  },
  'from-amqp': {
    value: 'HOST:PORT',
    about:
      "the source broker's AMQP address; required if AMQP and the management API are on different hosts. Use amqps://HOST:PORT for TLS",
  },
  'from-mqtt': {
    value: 'ADDRESSES',
    about:
      "the source broker's MQTT address (HOST:PORT or mqtts://HOST:PORT); required if MQTT and the " +
      'management API are on different hosts. Specify one address for each node in --from-nodes',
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
      'how long to wait for an AMQP response, for progress on a queue that cannot be emptied, and for in-flight ' +
      'messages after Ctrl-C; default: 30',
  },
  'statistics-age': {
    value: 'SECONDS',
    about:
      "how far the message counts in the source broker's management API can lag behind the real counts. The " +
      'command waits this long before it treats the source queues as empty; default: 15',
  },
};

export const endFlags: Flags = {
  once: {
    about:
      'exits when all source queues are empty, even if clients are still connected. If a client keeps publishing, ' +
      'the queues may never be empty and the command keeps running',
  },
  'skip-unsupported': {
    about:
      'skips definitions that Warren does not support, and lets the migration finish although some definitions ' +
      'differ between the brokers',
  },
  'leave-streams': { about: 'lets the migration finish although stream records remain on the source broker' },
  'leave-retained': {
    about: 'lets the migration finish although some retained MQTT messages may not have been copied',
  },
  'ignore-delivery-limits': {
    about:
      "migrates a queue even if its messages risk exceeding the queue's delivery limit. Each interrupted run " +
      'counts as a failed delivery, and the source broker drops messages that exceed the limit',
  },
};
