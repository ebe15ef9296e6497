// The flags of `warren migrate` for the broker that it migrates from, and for when it ends.

import type { Flags } from '../command.ts';

export const otherFlags: Flags = {
  'from-user': { value: 'NAME', about: 'administrator over there; default: guest' },
  'from-password-file': { value: 'FILE', about: "a file with that user's password in its first line" },
  'from-ca-file': { value: 'FILE', about: 'the certificates to trust over there, if they are not public ones' },
  'from-amqp': {
    value: 'HOST:PORT',
    about: 'where it listens for AMQP, if not at the same host; amqps://HOST:PORT: with TLS',
  },
  'from-mqtt': {
    value: 'ADDRESSES',
    about:
      'its MQTT address as HOST:PORT or mqtts://HOST:PORT, if that is on another host; one for each node of --from-nodes',
  },
  'retained-topics': {
    value: 'FILE',
    about: 'the topics of its retained MQTT messages; without this flag, the command shows how to list them',
  },
  'from-nodes': {
    value: 'ADDRESSES',
    about:
      'the management API of each of its nodes, separated by commas: needed for the delayed and retained messages of a cluster',
  },
  timeout: {
    value: 'SECONDS',
    about:
      'how long to wait for an AMQP answer, for a queue that cannot be emptied, and for messages in flight after Ctrl-C; default: 30',
  },
  'statistics-age': { value: 'SECONDS', about: 'how old the lists of its management API can be; default: 15' },
};

export const endFlags: Flags = {
  once: {
    about: 'ends when no message waits, even if clients are still connected; a steady publisher keeps it running',
  },
  'skip-unsupported': { about: 'leaves out what Warren does not have, and accepts definitions that differ here' },
  'leave-streams': { about: 'accepts that the records of streams stay there' },
  'leave-retained': { about: 'accepts that some retained MQTT messages may not be copied' },
  'ignore-delivery-limits': {
    about: 'also reads queues whose delivery limit may drop a message if this command fails',
  },
};
