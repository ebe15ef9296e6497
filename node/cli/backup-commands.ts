// The entries of `warren backup` and `warren restore` in the table of commands.

import type { Command, Flags } from './command.ts';

const storeFlags: Flags = {
  's3-endpoint': { value: 'URL', about: "the server of s3://, if it is not Amazon's; default: AWS_ENDPOINT_URL" },
  's3-addressing': { value: 'STYLE', about: 'virtual, path, or auto: virtual for Amazon and path for other servers' },
  patience: {
    value: 'SECONDS',
    about: 'how long a node or the store may fail before the command gives up; default: 120',
  },
};
const keyFlag: Flags = {
  'key-file': { value: 'FILE', about: 'a file with the key of the backup, as "openssl rand -hex 32" prints one' },
};
const backupFlag: Flags = { backup: { value: 'ID', about: 'the backup to use; default: the latest one that fits' } };
const vhost = {
  value: 'VHOST',
  about: 'only this virtual host. With --topic or --queue: the virtual host of that one; default: /',
};
const where = 'FOLDER can be s3://BUCKET/PREFIX, with credentials and region from AWS variables, a profile or a role.';

export const backupCommand: Command = {
  group: 'maintain',
  about: 'saves definitions, messages, streams and offsets of a running cluster',
  asksNode: true,
  actions: {
    '': {
      words: 'FOLDER',
      about: 'adds a backup to the folder. Of streams it copies only the records that the folder lacks',
      flags: {
        topic: { value: 'TOPIC', about: 'only this topic or stream, with the offsets of its readers' },
        queue: { value: 'QUEUE', about: 'only this queue or list' },
        vhost,
        ...keyFlag,
        plain: { about: 'does not encrypt the backup of a cluster that encrypts its disks' },
        survivors: {
          value: 'HOST:PORT,…',
          about: 'after a rescue: the other nodes that are left. Each queue and stream comes from the latest copy',
        },
        full: { about: 'copies all records again' },
        ...storeFlags,
      },
    },
    list: { words: 'FOLDER', about: 'shows the backups; needs no cluster', flags: storeFlags },
    verify: {
      words: 'FOLDER',
      about: 'reads the latest backup of each scope, and exits with 1 if one is damaged; needs no cluster',
      flags: { ...backupFlag, ...keyFlag, ...storeFlags },
    },
    prune: {
      words: 'FOLDER',
      about: 'removes old backups, and the objects that no other one needs; needs no cluster and no key',
      flags: {
        keep: { value: 'COUNT', about: 'the number of complete backups to keep for each cluster and scope' },
        'keep-for': { value: 'AGE', about: 'keeps the backups of this time, such as 30d, and always the latest one' },
        'dry-run': { about: 'only shows what would be deleted' },
        ...storeFlags,
      },
    },
  },
  examples: [
    ['backup /backups/warren', ''],
    ['backup s3://backups/warren --key-file backup.key', 'encrypted'],
    ['backup /backups/warren --vhost shop', 'one virtual host'],
    ['backup prune /backups/warren --keep 7', ''],
  ],
  notes: [where],
  load: async () => (await import('./commands/backup.ts')).backup,
};

export const restoreCommand: Command = {
  group: 'maintain',
  about: 'brings a backup into a new cluster, or one of its virtual hosts, topics or queues into any cluster',
  asksNode: true,
  actions: {
    '': {
      words: 'FOLDER',
      about:
        'checks the backup first, and never writes over messages. The same command continues after an interruption',
      flags: {
        ...backupFlag,
        topic: { value: 'TOPIC', about: 'only this topic or stream, with the offsets of its readers' },
        queue: { value: 'QUEUE', about: 'only this queue or list' },
        vhost,
        as: { value: 'NAME', about: 'the name that the topic or queue gets' },
        force: {
          about: 'restores despite consumers or stricter policies, and allows a full restore into the original cluster',
        },
        'max-age': {
          value: 'AGE',
          about: 'a longer limit for topics that would remove old records at once: 30d, or forever',
        },
        ...keyFlag,
        ...storeFlags,
      },
    },
  },
  examples: [
    ['restore /backups/warren', 'everything'],
    ['restore s3://backups/warren --topic orders --as orders-old --max-age forever', ''],
  ],
  notes: [where],
  load: async () => (await import('./commands/restore.ts')).restore,
};
