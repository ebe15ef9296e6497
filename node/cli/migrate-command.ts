// The words and flags of `warren migrate`.

import type { Command } from './command.ts';
import { endFlags, otherFlags } from './migrate/flags.ts';
import { onlyVhost } from './vhost-flags.ts';

export const migrateCommand: Command = {
  group: 'change',
  about: 'brings a running RabbitMQ over: definitions, then the waiting messages',
  asksNode: true,
  actions: {
    '': {
      words: 'RABBITMQ [FILE...]',
      about:
        'RABBITMQ is the address of its management API. Messages keep their order in each queue, and leave RabbitMQ once this cluster has them. Runs until no message waits there and its last client has gone; it can be stopped and started again',
      flags: {
        check: { about: 'changes nothing, and reports what will move, behave differently or cannot move' },
        ...otherFlags,
        vhost: onlyVhost,
        ...endFlags,
      },
    },
  },
  examples: [
    ['migrate --check http://rabbit:15672 rabbitmq.conf', ''],
    ['migrate --check definitions.json rabbitmq.conf enabled_plugins', 'without a running broker'],
    ['migrate http://rabbit:15672 --from-user admin --from-password-file rabbit.txt', ''],
    ['migrate https://rabbit:15671 --vhost shop --once', ''],
  ],
  notes: [
    'With --check, RABBITMQ and each FILE can be exported definitions, a rabbitmq.conf or enabled_plugins. Without --http the check uses a temporary node. It ends with 1 if something cannot move.',
    'Move the consumers first, then the publishers. The messages of a queue move once it has no consumer there. What is here already stays as it is.',
    'Ends with 0 only if every queue there was counted and is empty, and this cluster has all definitions. Otherwise it names what is left.',
  ],
  load: async () => (await import('./commands/migrate.ts')).migrate,
};
