// The entries of `warren pushes`, `warren shovels` and `warren federation` in the table of commands.

import type { Command, Flags } from './command.ts';
import { shovelFieldFlags, upstreamFieldFlags, uriFlags } from './shovel-flags.ts';
import { onlyVhost, vhost } from './vhost-flags.ts';

const definitionFlags: Flags = {
  queue: { value: 'QUEUE', about: 'the queue or stream to read from' },
  url: { value: 'URL', about: 'the URL to which each message is sent in a POST request' },
  'url-file': { value: 'FILE', about: 'a file with the URL; use this flag if the URL contains a secret' },
  'as-user': {
    value: 'USER',
    about: "runs the push with this user's permissions (administrators only); default: the current user",
  },
  format: {
    value: 'FORMAT',
    about: 'the request format: plain, or lambda for the SQS event format of AWS Lambda; default: plain',
    choices: ['plain', 'lambda'],
  },
  concurrency: { value: 'COUNT', about: 'the maximum number of concurrent requests (queues only); default: 10' },
  batch: { value: 'COUNT', about: 'the maximum number of messages per request (lambda format only); default: 10' },
  timeout: { value: 'SECONDS', about: 'the request timeout; default: 30' },
  rate: { value: 'NUMBER', about: 'the maximum number of requests per second; default: no limit' },
  'retry-min': { value: 'SECONDS', about: 'the delay before the first retry of a message; default: 1' },
  'retry-max': {
    value: 'SECONDS',
    about: 'the maximum retry delay; the delay doubles after each failure; default: 300',
  },
  header: { value: 'NAME=VALUE', about: 'an HTTP header to add to each request', repeats: true },
  'header-file': { value: 'NAME=FILE', about: 'an HTTP header whose value is read from a file', repeats: true },
  'key-file': { value: 'FILE', about: 'a file with a key (whsec_…) for signing requests', repeats: true },
  offset: {
    value: 'OFFSET',
    about: 'the offset at which a new push starts (streams only): first, next or a number; default: first',
  },
  tries: { value: 'COUNT', about: 'the maximum number of attempts per record (streams only); default: 10' },
  'dead-letter-queue': {
    value: 'QUEUE',
    about: 'the queue that receives a record after its last failed attempt (streams only)',
  },
  'aws-region': {
    value: 'REGION',
    about:
      'the AWS region, for signing requests to AWS Lambda; requires --aws-access-key-id and --aws-secret-access-key-file',
  },
  'aws-access-key-id': { value: 'ID', about: 'the AWS access key ID' },
  'aws-secret-access-key-file': { value: 'FILE', about: 'a file with the AWS secret access key' },
  paused: { about: 'pauses the push, so that it sends nothing until you resume it' },
};

const pushes: Command = {
  group: 'messages',
  about: 'manages pushes, which send messages from a queue or stream to an HTTP endpoint',
  asksNode: true,
  actions: {
    list: {
      words: '',
      about: 'lists the HTTP pushes and their status. If a push cannot deliver messages, the list shows why',
      flags: { vhost: onlyVhost },
    },
    show: {
      words: 'PUSH',
      about: 'shows the status and definition of a push',
      flags: { vhost, secrets: { about: 'includes the secrets of the push (administrators only)' } },
    },
    add: {
      words: 'PUSH',
      about: 'creates a push, or replaces the push with the same name',
      flags: { vhost, ...definitionFlags },
    },
    change: {
      words: 'PUSH',
      about: 'updates only the specified fields. If you change the URL, you must specify all secrets again',
      flags: {
        vhost,
        ...definitionFlags,
        unset: {
          value: 'FIELD',
          about: 'resets a field to its default. Examples of fields: "rate", "headers", "keys" (the signing keys)',
          repeats: true,
        },
      },
    },
    pause: { words: 'PUSH', about: 'pauses a push; messages wait in the queue or stream', flags: { vhost } },
    resume: { words: 'PUSH', about: 'resumes a paused push', flags: { vhost } },
    delete: { words: 'PUSH', about: 'deletes a push, but not its queue or messages', flags: { vhost } },
  },
  examples: [
    ['pushes add resize --queue images --url http://127.0.0.1:8080/resize --concurrency 10', ''],
    ['pushes change resize --rate 50 --timeout 2m', ''],
  ],
  load: async () => (await import('./commands/pushes.ts')).pushes,
};

const asUser = {
  value: 'USER',
  about:
    "runs the shovel or federation upstream with this user's permissions (administrators only); default: the current user",
};

const shovels: Command = {
  group: 'messages',
  about: 'manages shovels, which forward messages between queues, streams, exchanges and brokers',
  asksNode: true,
  actions: {
    list: {
      words: '',
      about: 'lists the shovels and their status. If a shovel cannot forward messages, the list shows why',
      flags: { vhost: onlyVhost },
    },
    show: { words: 'SHOVEL', about: 'shows the status and definition of a shovel', flags: { vhost } },
    add: {
      words: 'SHOVEL',
      about: 'creates a shovel, or replaces the shovel with the same name, and reports whether it is running',
      flags: {
        vhost,
        'src-vhost': {
          value: 'VHOST',
          about: 'the virtual host of a source in this cluster; default: the value of --vhost',
        },
        'dest-vhost': {
          value: 'VHOST',
          about: 'the virtual host of a destination in this cluster; default: the value of --vhost',
        },
        ...uriFlags('src-uri', 'the URI of a remote source broker'),
        ...uriFlags('dest-uri', 'the URI of a remote destination broker'),
        ...shovelFieldFlags,
        'as-user': asUser,
      },
    },
    pause: { words: 'SHOVEL', about: 'pauses a shovel; messages wait in the source', flags: { vhost } },
    resume: { words: 'SHOVEL', about: 'resumes a paused shovel', flags: { vhost } },
    delete: { words: 'SHOVEL', about: 'deletes a shovel; waiting messages remain in the source', flags: { vhost } },
  },
  examples: [
    ['shovels add archive --src-queue orders --dest-queue old-orders', ''],
    ['shovels add drain --src-uri amqp://app:secret@old-broker --src-queue orders --dest-queue orders', ''],
  ],
  load: async () => (await import('./commands/shovels.ts')).shovels,
};

const federation: Command = {
  group: 'messages',
  about: 'manages federation, in which queues and exchanges receive messages from another broker',
  asksNode: true,
  actions: {
    list: {
      words: '',
      about: 'lists the federation links and their status. If a link cannot forward messages, the list shows why',
      flags: { vhost: onlyVhost },
    },
    upstreams: { words: '', about: 'lists upstreams', flags: { vhost: onlyVhost } },
    add: {
      words: 'UPSTREAM',
      about:
        'creates an upstream, or replaces the upstream with the same name. Use a policy to link queues and exchanges to the upstream',
      flags: {
        vhost,
        ...uriFlags('uri', 'the URI of a node of the upstream broker'),
        ...upstreamFieldFlags,
        'as-user': asUser,
      },
    },
    pause: {
      words: 'UPSTREAM',
      about: 'pauses the links of an upstream; messages wait on the upstream broker',
      flags: { vhost },
    },
    resume: { words: 'UPSTREAM', about: 'resumes the links of a paused upstream', flags: { vhost } },
    delete: { words: 'UPSTREAM', about: 'deletes an upstream and its links', flags: { vhost } },
  },
  examples: [
    ['federation add old --uri amqp://app:secret@old-broker', ''],
    ["policies set from-old '^orders' federation-upstream=old --apply-to queues", ''],
  ],
  load: async () => (await import('./commands/federation.ts')).federation,
};

export const bridgeCommands = { pushes, shovels, federation };
