// The entry of `warren definitions` in the table of commands.

import type { Command } from './command.ts';
import { onlyVhost } from './vhost-flags.ts';

export const definitionsCommand: Command = {
  group: 'change',
  about: 'saves and restores queues, exchanges, bindings, users and policies',
  asksNode: true,
  actions: {
    export: {
      words: '[FILE]',
      about: 'writes all definitions to a file or to standard output; no messages or access keys',
      flags: {
        vhost: onlyVhost,
        secrets: { about: 'with the secrets of bridges, which a backup needs' },
        paused: { about: 'marks all bridges as paused, for a cluster that runs beside this one' },
      },
    },
    import: {
      words: 'FILE',
      about:
        'takes definitions from a file, also one of RabbitMQ; -: standard input. Nothing changes if something in it is wrong',
      flags: {
        vhost: { value: 'VHOST', about: 'takes everything into this virtual host' },
        'skip-unsupported': { about: 'leaves out what Warren does not have' },
      },
    },
  },
  examples: [
    ['definitions export backup.json --secrets', ''],
    ['definitions import rabbitmq.json --skip-unsupported', 'from RabbitMQ'],
  ],
  load: async () => (await import('./commands/definitions.ts')).definitions,
};
