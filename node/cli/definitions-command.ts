// The entry of `warren definitions` in the table of commands.

import type { Command } from './command.ts';
import { onlyVhost } from './vhost-flags.ts';

export const definitionsCommand: Command = {
  group: 'manage',
  about: 'exports and imports queues, exchanges, bindings, users and policies',
  asksNode: true,
  actions: {
    export: {
      words: '[FILE]',
      about: 'writes all definitions to a file or to standard output. Messages and access keys are not included',
      flags: {
        vhost: onlyVhost,
        secrets: {
          about: 'includes the secrets of pushes, shovels and federation upstreams, which you need to restore them',
        },
        paused: {
          about:
            'marks all pushes, shovels and federation upstreams as paused in the export. Use this flag if this ' +
            'cluster keeps running after the import, so that they do not run on both clusters',
        },
      },
    },
    import: {
      words: 'FILE',
      about:
        'imports definitions from a Warren or RabbitMQ export; use - to read standard input. If the file has an error, nothing is changed',
      flags: {
        vhost: { value: 'VHOST', about: 'imports everything into this virtual host' },
        'skip-unsupported': { about: 'skips definitions that Warren does not support' },
      },
    },
  },
  examples: [
    ['definitions export backup.json --secrets', ''],
    ['definitions import rabbitmq.json --skip-unsupported', 'from RabbitMQ'],
  ],
  load: async () => (await import('./commands/definitions.ts')).definitions,
};
