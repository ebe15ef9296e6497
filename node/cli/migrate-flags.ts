// The flags of `warren migrate` for the broker that it migrates from.

import type { Flags } from './command.ts';

export const otherFlags: Flags = {
  'from-user': { value: 'NAME', about: 'administrator over there; default: guest' },
  'from-password-file': { value: 'FILE', about: "a file with that user's password in its first line" },
  'from-ca-file': { value: 'FILE', about: 'the certificates to trust over there, if they are not public ones' },
  'from-amqp': {
    value: 'HOST:PORT',
    about: 'where it listens for AMQP, if not at the same host; amqps://HOST:PORT: with TLS',
  },
};
