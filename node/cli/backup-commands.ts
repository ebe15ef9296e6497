// The entries of `warren backup` and `warren restore` in the table of commands.

import type { Command, Flags } from './command.ts';

const storeFlags: Flags = {
  's3-endpoint': {
    value: 'URL',
    about: 'the endpoint of an S3-compatible server; default: AWS_ENDPOINT_URL, or else Amazon S3',
  },
  's3-addressing': {
    value: 'STYLE',
    about:
      'the S3 URL style: "virtual", "path" or "auto". "auto" uses virtual-hosted URLs for Amazon S3 and path-style URLs for other servers',
  },
  patience: {
    value: 'SECONDS',
    about: 'how long to retry when a node or the backup storage is unavailable; default: 120',
  },
};
const keyFlag: Flags = {
  'key-file': {
    value: 'FILE',
    about: 'a file with the backup\'s encryption key; generate a key with "openssl rand -hex 32"',
  },
};
const backupFlag: Flags = { backup: { value: 'ID', about: 'the backup to use; default: the latest matching backup' } };
const vhost = {
  value: 'VHOST',
  about:
    'only this virtual host. With --topic or --queue: the virtual host that contains the topic or queue (default: /)',
};
const where =
  'DIR can also be s3://BUCKET/PREFIX. The credentials and region come from the AWS environment variables, a profile or an IAM role.';

export const backupCommand: Command = {
  group: 'maintain',
  about: 'backs up the definitions, messages, streams and offsets of a running cluster',
  asksNode: true,
  actions: {
    '': {
      words: 'DIR',
      about:
        'writes a new backup to the directory. For streams, only records that are not in the directory yet are copied',
      flags: {
        topic: { value: 'TOPIC', about: 'only this topic or stream, with its consumer offsets' },
        queue: { value: 'QUEUE', about: 'only this queue or Redis list' },
        vhost,
        ...keyFlag,
        plain: { about: 'writes an unencrypted backup even though the cluster uses encryption at rest' },
        survivors: {
          value: 'HOST:PORT,…',
          about:
            'the addresses of the other surviving nodes, besides the node that this command connects to. Use this flag to recover a cluster that has lost its quorum, after you start the surviving nodes with the setting cluster.rescue. Each queue and stream is read from its most up-to-date replica',
        },
        full: { about: 'copies all stream records, including those in earlier backups' },
        ...storeFlags,
      },
    },
    list: {
      words: 'DIR',
      about: 'lists the backups in the directory; does not need a running cluster',
      flags: storeFlags,
    },
    verify: {
      words: 'DIR',
      about:
        'verifies the latest backup of each scope (cluster, virtual host, topic or queue) and exits with status 1 ' +
        'if a backup is damaged; does not need a running cluster',
      flags: { ...backupFlag, ...keyFlag, ...storeFlags },
    },
    prune: {
      words: 'DIR',
      about:
        'deletes old backups and the data that no remaining backup uses; does not need a running cluster or the encryption key',
      flags: {
        keep: {
          value: 'COUNT',
          about:
            'keeps the latest COUNT backups of each cluster, virtual host, topic or queue that was backed up. Backups with missing data do not count toward this number',
        },
        'keep-for': {
          value: 'AGE',
          about: 'keeps all backups newer than this age, such as 30d; the latest backup is always kept',
        },
        'dry-run': { about: 'shows what would be deleted, without deleting anything' },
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
  about: 'restores a whole cluster into a new cluster, or a virtual host, topic or queue into any cluster',
  asksNode: true,
  actions: {
    '': {
      words: 'DIR',
      about:
        'verifies the backup and then restores it. Existing messages are never overwritten. To resume an ' +
        'interrupted restore, run the same command again',
      flags: {
        ...backupFlag,
        topic: { value: 'TOPIC', about: 'only this topic or stream, with its consumer offsets' },
        queue: { value: 'QUEUE', about: 'only this queue or Redis list' },
        vhost,
        as: { value: 'NAME', about: 'restores the topic or queue under this name' },
        force: {
          about:
            'restores even if the target has consumers, or if a policy could delete the restored messages. Also lets you restore a backup of a whole cluster into that same cluster',
        },
        'max-age': {
          value: 'AGE',
          about:
            'extends the retention time of restored topics to AGE, such as 30d or forever. Use this flag if the restored records would otherwise expire immediately',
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
