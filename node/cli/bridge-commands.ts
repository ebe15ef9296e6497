// The entries of `warren pushes`, `warren shovels` and `warren federation` in the table of commands.

import type { Command, Flags } from './command.ts';
import { shovelFieldFlags, upstreamFieldFlags, uriFlags } from './shovel-flags.ts';
import { onlyVhost, vhost } from './vhost-flags.ts';

const definitionFlags: Flags = {
  queue: { value: 'QUEUE', about: 'the queue or stream' },
  url: { value: 'URL', about: 'the address that gets each message by POST' },
  'url-file': { value: 'FILE', about: 'a file with the address, if that has a secret' },
  'as-user': { value: 'USER', about: 'for administrators: the user whose permissions the push has; default: you' },
  format: {
    value: 'FORMAT',
    about: "plain, or lambda for AWS's event of SQS; default: plain",
    choices: ['plain', 'lambda'],
  },
  concurrency: { value: 'COUNT', about: 'for a queue: requests in flight; default: 10' },
  batch: { value: 'COUNT', about: 'for lambda: messages in a request; default: 10' },
  timeout: { value: 'SECONDS', about: 'time for an answer; default: 30' },
  rate: { value: 'NUMBER', about: 'the most requests a second; default: no limit' },
  'retry-min': { value: 'SECONDS', about: "delay after a message's first failure; default: 1" },
  'retry-max': { value: 'SECONDS', about: 'the delay doubles up to this; default: 300' },
  header: { value: 'NAME=VALUE', about: 'a header of each request', repeats: true },
  'header-file': { value: 'NAME=FILE', about: 'a header whose value is in a file', repeats: true },
  'key-file': { value: 'FILE', about: 'a file with a key whsec_… that signs requests', repeats: true },
  offset: { value: 'OFFSET', about: 'for a stream: where a new push begins: first, next or a number; default: first' },
  tries: { value: 'COUNT', about: 'for a stream: how often a record is sent; default: 10' },
  'dead-letter-queue': { value: 'QUEUE', about: 'for a stream: where a record goes after its tries' },
  'aws-region': { value: 'REGION', about: 'signs requests for AWS Lambda, with the next two' },
  'aws-access-key-id': { value: 'ID', about: 'the id of the access key' },
  'aws-secret-access-key-file': { value: 'FILE', about: 'a file with its secret' },
  paused: { about: 'the push sends nothing until it is resumed' },
};

const pushes: Command = {
  group: 'messages',
  about: 'lets a queue or stream send its messages to an HTTP address',
  asksNode: true,
  actions: {
    list: { words: '', about: 'shows pushes, and why some move nothing', flags: { vhost: onlyVhost } },
    show: {
      words: 'PUSH',
      about: 'shows what a push does, and its definition',
      flags: { vhost, secrets: { about: 'for administrators: shows its secrets' } },
    },
    add: {
      words: 'PUSH',
      about: 'makes a push, or replaces the one of this name',
      flags: { vhost, ...definitionFlags },
    },
    change: {
      words: 'PUSH',
      about: 'changes the given fields, and keeps the others. A new address needs all secrets again',
      flags: {
        vhost,
        ...definitionFlags,
        unset: { value: 'FIELD', about: 'gives a field its default, such as rate, headers or keys', repeats: true },
      },
    },
    pause: { words: 'PUSH', about: 'sends no further requests; the messages wait', flags: { vhost } },
    resume: { words: 'PUSH', about: 'lets a paused push send again', flags: { vhost } },
    delete: { words: 'PUSH', about: 'deletes a push; its queue and the messages stay', flags: { vhost } },
  },
  examples: [
    ['pushes add resize --queue images --url http://127.0.0.1:8080/resize --concurrency 10', ''],
    ['pushes change resize --rate 50 --timeout 2m', ''],
  ],
  load: async () => (await import('./commands/pushes.ts')).pushes,
};

const asUser = { value: 'USER', about: 'for administrators: the user whose permissions it has; default: you' };

const shovels: Command = {
  group: 'messages',
  about: 'passes the messages of a queue, stream or exchange on to another, also between brokers',
  asksNode: true,
  actions: {
    list: { words: '', about: 'shows shovels, and why some move nothing', flags: { vhost: onlyVhost } },
    show: { words: 'SHOVEL', about: 'shows what a shovel does, and its definition', flags: { vhost } },
    add: {
      words: 'SHOVEL',
      about: 'makes a shovel, or replaces the one of this name, and says whether it runs',
      flags: {
        vhost,
        'src-vhost': { value: 'VHOST', about: "the source's virtual host; default: that of --vhost" },
        'dest-vhost': { value: 'VHOST', about: "the destination's virtual host; default: that of --vhost" },
        ...uriFlags('src-uri', 'another broker as the source'),
        ...uriFlags('dest-uri', 'another broker as the destination'),
        ...shovelFieldFlags,
        'as-user': asUser,
      },
    },
    pause: { words: 'SHOVEL', about: 'moves no further messages; they wait in the source', flags: { vhost } },
    resume: { words: 'SHOVEL', about: 'lets a paused shovel move messages again', flags: { vhost } },
    delete: { words: 'SHOVEL', about: 'deletes a shovel; the waiting messages stay', flags: { vhost } },
  },
  examples: [
    ['shovels add archive --src-queue orders --dest-queue old-orders', ''],
    ['shovels add drain --src-uri amqp://app:secret@old-broker --src-queue orders --dest-queue orders', ''],
  ],
  load: async () => (await import('./commands/shovels.ts')).shovels,
};

const federation: Command = {
  group: 'messages',
  about: 'lets queues and exchanges get the messages of another broker',
  asksNode: true,
  actions: {
    list: { words: '', about: 'shows the links, and why some move nothing', flags: { vhost: onlyVhost } },
    upstreams: { words: '', about: 'shows the upstreams', flags: { vhost: onlyVhost } },
    add: {
      words: 'UPSTREAM',
      about: 'makes an upstream, or replaces the one of this name. A policy links queues and exchanges to it',
      flags: { vhost, ...uriFlags('uri', 'a node of the other broker'), ...upstreamFieldFlags, 'as-user': asUser },
    },
    pause: { words: 'UPSTREAM', about: 'stops its links; messages wait at the upstream', flags: { vhost } },
    resume: { words: 'UPSTREAM', about: 'starts its links again', flags: { vhost } },
    delete: { words: 'UPSTREAM', about: 'deletes an upstream and its links', flags: { vhost } },
  },
  examples: [
    ['federation add old --uri amqp://app:secret@old-broker', ''],
    ["policies set from-old '^orders' federation-upstream=old --apply-to queues", ''],
  ],
  load: async () => (await import('./commands/federation.ts')).federation,
};

export const bridgeCommands = { pushes, shovels, federation };
