// The words and flags of `warren migrate`.

import type { Command } from './command.ts';
import { endFlags, otherFlags } from './migrate/flags.ts';
import { onlyVhost } from './vhost-flags.ts';

export const migrateCommand: Command = {
  group: 'manage',
  about: 'migrates definitions and queued messages from a running RabbitMQ broker',
  asksNode: true,
  actions: {
    '': {
      words: 'RABBITMQ [FILE...]',
      about:
        'migrates definitions and messages from RabbitMQ. RABBITMQ is the address of its management API. ' +
        'Messages keep their order within each queue, and are removed from RabbitMQ once Warren has stored ' +
        'them. The command runs until RabbitMQ has no messages and no clients. You can stop it and run it again ' +
        'at any time',
      flags: {
        check: {
          about: 'reports what will move, what will behave differently and what cannot move, without changing anything',
        },
        ...otherFlags,
        vhost: onlyVhost,
        ...endFlags,
      },
    },
  },
  examples: [
    ['migrate --check http://rabbit:15672 rabbitmq.conf', ''],
    [
      'migrate --check definitions.json rabbitmq.conf enabled_plugins',
      'checks the files without a running RabbitMQ broker',
    ],
    ['migrate http://rabbit:15672 --from-user admin --from-password-file rabbit.txt', ''],
    ['migrate https://rabbit:15671 --vhost shop --once', ''],
  ],
  notes: [
    'With --check, you can pass files after the RabbitMQ address or instead of it: a definitions export, ' +
      'rabbitmq.conf or enabled_plugins. The check starts a temporary Warren node, unless you specify a running ' +
      'node with --http. It exits with status 1 if something cannot be migrated.',
    "Switch your consumers to Warren first, then your publishers. A queue's messages are moved once the queue " +
      'has no consumers on RabbitMQ. Definitions that already exist on Warren are not changed.',
    'Exits with status 0 only if every RabbitMQ queue was verified to be empty and Warren has all definitions. ' +
      'Otherwise the command lists what was not migrated.',
  ],
  load: async () => (await import('./commands/migrate.ts')).migrate,
};
