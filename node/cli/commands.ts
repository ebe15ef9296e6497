// All commands of `warren`, as data. The parser, `--help`, the manual and the completion for shells read this table; programs are loaded when they run.

import { backupCommand, restoreCommand } from './backup-commands.ts';
import { bridgeCommands } from './bridge-commands.ts';
import type { Command, Flag, Flags } from './command.ts';
import { definitionsCommand } from './definitions-command.ts';
import { migrateCommand } from './migrate-command.ts';
import { onlyVhost, vhost } from './vhost-flags.ts';

const groupProtocol: Flag = {
  value: 'PROTOCOL',
  about: 'kafka or amqp, if a group and a named reader share the name',
  choices: ['kafka', 'amqp'],
};

/** For actions whose `--user` is not who asks. */
const login: Flag = {
  value: 'NAME',
  about: 'who asks; default: WARREN_CLI_USER, else USER if a password is given, else guest',
};
const limited: Flags = {
  user: { value: 'USER', about: 'the limit of this user' },
  login,
  vhost: { value: 'VHOST', about: 'the limit of this virtual host' },
};
const scram: Flag = { about: 'the user may log in by SCRAM; its keys are faster to guess for a thief of a disk' };
const sort = (columns: string): Flag => ({ value: 'COLUMN', about: `the largest first, by ${columns}` });
const limit: Flag = { value: 'COUNT', about: 'shows so many rows at most; default: 100' };
const interval: Flag = { value: 'SECONDS', about: 'time between two looks; default: 2' };
const named: Flag = { value: 'TEXT', about: 'only those whose name has this text in it' };
const argument: Flag = {
  value: 'NAME=VALUE',
  about: 'an argument, such as x-message-ttl=60000; a value that is JSON counts as such',
  repeats: true,
};
const toExchange: Flag = { about: 'QUEUE names another exchange' };
const offset: Flag = {
  value: 'OFFSET',
  about:
    'reads a stream from here on: an offset, first, last, next, -10 for the last ten, a time, or an age such as 1h',
};
const partition: Flag = { value: 'NUMBER', about: 'only this partition of a topic' };
const topicFlags: Flags = {
  vhost,
  partitions: { value: 'COUNT', about: 'how many partitions it has, up to 1000; a topic can only get more' },
  'max-age': { value: 'AGE', about: 'how long it keeps records: 7d, 1h30m, 1M for a month, or forever' },
  'max-bytes': { value: 'BYTES', about: 'how much each partition keeps: 500MB, 2GiB, or unlimited' },
  cleanup: {
    value: 'POLICY',
    about: 'compact keeps the latest record of each key; delete removes by age and size',
    choices: ['delete', 'compact', 'compact,delete'],
  },
  set: { value: 'NAME=VALUE', about: "one of Kafka's settings, such as max.message.bytes=100000", repeats: true },
};
const messageFlags: Flags = {
  key: { value: 'KEY', about: 'only the records of a topic that have this key', short: 'k' },
  partition,
  vhost,
  details: { about: 'shows where each message came from, its properties and headers' },
};

export const commands: Readonly<Record<string, Command>> = {
  start: {
    group: 'run',
    about: 'a whole cluster on this machine',
    actions: {
      '': {
        words: '',
        about: '',
        flags: {
          nodes: { value: 'COUNT', about: 'how many nodes; default: 3', choices: ['1', '3', '5'] },
          data: { value: 'DIR', about: "folder for the nodes' data; default: ./data" },
          ephemeral: { about: 'keeps the data in a temporary folder, removed at the end' },
          port: { value: 'PORT', about: 'AMQP port of the first node; 0: free ports; default: 5672' },
          json: { about: 'prints the addresses as one line of JSON when the cluster is ready' },
        },
      },
    },
    examples: [],
  },
  node: {
    group: 'run',
    about: 'one node, by its settings',
    actions: { '': { words: '', about: '', flags: { config: { value: 'FILE', about: 'a file with settings' } } } },
    examples: [],
  },
  chaos: {
    group: 'run',
    about: 'injects faults into a cluster under load and checks what its clients saw',
    actions: { '': { words: '', about: '' } },
    examples: [],
  },
  status: {
    group: 'look',
    about: 'nodes, messages, rates, and what is wrong',
    asksNode: true,
    actions: { '': { words: '', about: 'shows the cluster' } },
    examples: [['status', 'the cluster that runs on this machine']],
    load: async () => (await import('./commands/status.ts')).status,
  },
  queues: {
    group: 'look',
    about: 'lists, shows, declares and deletes queues',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'shows queues with their messages, consumers and rates',
        flags: {
          vhost: onlyVhost,
          name: named,
          only: {
            value: 'STATE',
            about: 'growing, no-consumer, not-empty or unavailable',
            choices: ['growing', 'no-consumer', 'not-empty', 'unavailable'],
          },
          sort: {
            ...sort('name, messages, in, out, bytes or age'),
            choices: ['name', 'messages', 'in', 'out', 'bytes', 'age'],
          },
          limit,
        },
      },
      show: {
        words: 'QUEUE',
        about: 'shows one queue: its replicas, policy, arguments and consumers',
        flags: { vhost },
      },
      declare: {
        words: 'QUEUE',
        about: 'makes a durable queue, if it is not there',
        flags: {
          vhost,
          argument,
        },
      },
      delete: {
        words: 'QUEUE',
        about: 'deletes a queue with its messages',
        flags: {
          vhost,
          'if-empty': { about: 'only if it has no messages' },
          'if-unused': { about: 'only if it has no consumers' },
        },
      },
    },
    examples: [
      ['queues --sort messages --limit 10', 'the ten fullest'],
      ['queues --only growing', 'those whose consumers are too slow'],
      ['queues declare orders --argument x-message-ttl=60000', 'messages live for a minute'],
    ],
    load: async () => (await import('./commands/queues.ts')).queues,
  },
  streams: {
    group: 'look',
    about: 'lists, shows, declares and deletes streams, whose records can be read again',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'shows streams: how far back they go, how fast they grow, how far their slowest reader is behind',
        flags: {
          vhost: onlyVhost,
          name: named,
          sort: { ...sort('name, messages, in or bytes'), choices: ['name', 'messages', 'in', 'bytes'] },
          limit,
        },
      },
      show: {
        words: 'STREAM',
        about: 'shows one stream, its readers and consumer groups, the slowest one first',
        flags: { vhost },
      },
      declare: {
        words: 'STREAM',
        about: 'makes a stream, if it is not there',
        flags: {
          vhost,
          'max-age': { value: 'AGE', about: 'how long it keeps records: 7d, 1h30m, 1M for a month; default: for ever' },
          'max-bytes': { value: 'BYTES', about: 'removes the oldest records beyond this size: 500MB, 2GiB' },
          partitions: { value: 'COUNT', about: 'an exchange STREAM, and the streams STREAM-0, STREAM-1 and so on' },
        },
      },
      delete: { words: 'STREAM', about: 'deletes a stream with its records and partitions', flags: { vhost } },
    },
    examples: [
      ['streams declare events --max-age 7D', 'keeps a week'],
      ['streams declare orders --partitions 3', ''],
    ],
    load: async () => (await import('./commands/streams.ts')).streams,
  },
  topics: {
    group: 'look',
    about: 'lists, shows, makes, changes and deletes topics: streams in partitions, as Kafka has them',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'shows topics: how large they are, how fast they grow, how long they keep records',
        flags: {
          vhost: onlyVhost,
          name: named,
          sort: { ...sort('name, records, in or bytes'), choices: ['name', 'records', 'in', 'bytes'] },
          limit,
        },
      },
      show: { words: 'TOPIC', about: 'shows one topic, its partitions and settings', flags: { vhost } },
      create: {
        words: 'TOPIC',
        about: 'makes a topic; without flags it has one partition and keeps everything',
        flags: topicFlags,
      },
      change: {
        words: 'TOPIC',
        about: 'adds partitions, or changes the settings that the flags name',
        flags: { ...topicFlags, unset: { value: 'NAME', about: 'removes a setting', repeats: true } },
      },
      delete: { words: 'TOPIC', about: 'deletes a topic with all its records', flags: { vhost } },
    },
    examples: [
      ['topics create orders --partitions 6 --max-age 30d', ''],
      ['topics create prices --cleanup compact', 'keeps the latest record of each key'],
      ['topics change orders --max-age forever', ''],
    ],
    load: async () => (await import('./commands/topics.ts')).topics,
  },
  groups: {
    group: 'look',
    about: "consumer groups of Kafka's clients: who is behind, and where they continue",
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'shows groups with their members and topics, and how many records they are behind',
        flags: {
          vhost: onlyVhost,
          name: named,
          sort: { ...sort('name, lag or members'), choices: ['name', 'lag', 'members'] },
          limit,
        },
      },
      show: {
        words: 'GROUP',
        about: 'shows the place of a group in each partition, and its members',
        flags: { vhost },
      },
      reset: {
        words: 'GROUP',
        about:
          'moves a group without members, or a named reader that is not connected, and prints the old and the new ones',
        flags: {
          vhost,
          to: {
            value: 'OFFSET',
            about: 'earliest, latest, an offset, a time (UTC unless it names a zone), or an age such as 2h',
          },
          topic: {
            value: 'TOPIC',
            about: 'only this topic, also one that the group has not read; default: all it has read',
          },
          partition: { value: 'NUMBER', about: 'only this partition of the topic' },
          protocol: groupProtocol,
          'dry-run': { about: 'prints the old and the new offsets, and changes nothing' },
        },
      },
      delete: {
        words: 'GROUP',
        about: 'deletes a group without members, or a named reader that is not connected, and its offsets',
        flags: { vhost, protocol: groupProtocol },
      },
    },
    examples: [
      ['groups --sort lag', 'those that are furthest behind first'],
      ['groups reset billing --to earliest', 'reads everything again'],
      ['groups reset billing --to 2h --topic orders', 'from two hours ago on'],
      ['groups reset billing --to 1h30m --dry-run', 'what that would repeat or skip'],
    ],
    load: async () => (await import('./commands/groups.ts')).groups,
  },
  transactions: {
    group: 'look',
    about: "lists and aborts open transactions of Kafka's producers",
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'shows transactions that are open or ending, the oldest first',
        flags: {
          vhost: onlyVhost,
          topic: { value: 'TOPIC', about: 'only those that write to this topic or stream' },
          limit,
        },
      },
      abort: {
        words: 'ID',
        about: 'discards the records and offsets of an open transaction; its producer gets an error',
        flags: {
          vhost,
          number: {
            value: 'NUMBER',
            about: 'only the transaction with this number in the list; default: the one that is open now',
          },
        },
      },
    },
    examples: [
      ['transactions --topic orders', 'what the readers of a topic wait for'],
      ['transactions abort billing-1', 'if this producer is gone for good'],
    ],
    notes: ['A producer that commits after a restart, as Flink does, loses the records of an aborted transaction.'],
    load: async () => (await import('./commands/transactions.ts')).transactions,
  },
  exchanges: {
    group: 'look',
    about: 'lists, declares and deletes exchanges',
    asksNode: true,
    actions: {
      list: { words: '', about: 'shows exchanges', flags: { vhost: onlyVhost, name: named, limit } },
      declare: {
        words: 'EXCHANGE',
        about: 'makes a durable exchange, if it is not there',
        flags: {
          vhost,
          type: { value: 'TYPE', about: 'direct, topic, fanout, headers and so on; default: direct' },
          argument,
        },
      },
      delete: {
        words: 'EXCHANGE',
        about: 'deletes an exchange with its bindings',
        flags: { vhost, 'if-unused': { about: 'only if it has no bindings' } },
      },
    },
    examples: [['exchanges declare events --type topic', '']],
    load: async () => (await import('./commands/exchanges.ts')).exchanges,
  },
  bindings: {
    group: 'look',
    about: 'which exchange sends messages to which queue; adds and deletes bindings',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'shows bindings, without those of the default exchange',
        flags: {
          vhost: onlyVhost,
          queue: { value: 'QUEUE', about: 'only those to this queue' },
          exchange: { value: 'EXCHANGE', about: 'only those from this exchange' },
        },
      },
      add: {
        words: 'EXCHANGE QUEUE [KEY]',
        about: 'lets an exchange send messages with this routing key to a queue',
        flags: { vhost, argument, 'to-exchange': toExchange },
      },
      delete: {
        words: 'EXCHANGE QUEUE [KEY]',
        about: 'deletes the binding with this routing key and these arguments',
        flags: { vhost, argument, 'to-exchange': toExchange },
      },
    },
    examples: [
      ["bindings add events orders 'order.*'", ''],
      ['bindings --queue orders', 'where the messages of a queue come from'],
    ],
    load: async () => (await import('./commands/bindings.ts')).bindings,
  },
  audit: {
    group: 'look',
    about: 'who did what, from where, and with which result',
    asksNode: true,
    actions: {
      '': {
        words: '',
        about: 'shows the audit log of all nodes, the latest entry first',
        flags: {
          user: { value: 'USER', about: 'only what this user did' },
          login,
          event: { value: 'EVENT', about: 'only this, such as login or deleteQueue' },
          vhost: onlyVhost,
          object: { value: 'NAME', about: 'only what concerns this queue, exchange or topic' },
          since: { value: 'TIME', about: 'only from then on: a time as in the first column, or an age such as 2h' },
          until: { value: 'TIME', about: 'only up to then' },
          limit: { value: 'COUNT', about: 'shows so many entries at most, up to 1000; default: 100' },
        },
      },
    },
    examples: [['audit --user clerk --event deleteQueue', '']],
    notes: ['audit.bytes.max turns the log on.'],
    load: async () => (await import('./commands/audit.ts')).audit,
  },
  connections: {
    group: 'look',
    about: 'lists the clients, and closes connections',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'shows the connections of all nodes',
        flags: {
          vhost: onlyVhost,
          name: named,
          sort: { ...sort('name, channels, received or sent'), choices: ['name', 'channels', 'received', 'sent'] },
          limit,
        },
      },
      close: {
        words: 'CONNECTION',
        about: 'closes a connection, by its name; what its client held returns to the queues',
        flags: { reason: { value: 'TEXT', about: 'what the client is told' } },
      },
    },
    examples: [
      ['connections --sort received', 'the clients that have sent most'],
      ['connections close "127.0.0.1:50000 -> 127.0.0.1:5672"', ''],
    ],
    load: async () => (await import('./commands/connections.ts')).connections,
  },
  top: {
    group: 'look',
    about: 'the busiest queues or connections, live',
    asksNode: true,
    actions: {
      queues: {
        words: '',
        about: 'shows the queues with the highest rates, until q; without a terminal it prints them once',
        flags: {
          vhost: onlyVhost,
          sort: { value: 'COLUMN', about: 'name, messages, in, out, bytes or age; default: in' },
          interval,
        },
      },
      connections: {
        words: '',
        about: 'shows the connections that have sent most, likewise',
        flags: { sort: { value: 'COLUMN', about: 'name, channels, received or sent; default: received' }, interval },
      },
    },
    examples: [['top --sort age', 'the queues whose messages wait longest']],
    load: async () => (await import('./commands/top.ts')).top,
  },
  publish: {
    group: 'messages',
    about: 'publishes messages, and waits until they are on a majority of disks',
    asksNode: true,
    actions: {
      '': {
        words: 'KEY [BODY]',
        about:
          'KEY is the name of a queue or a topic; with --exchange it is the routing key. Without BODY the message is read from standard input',
        flags: {
          exchange: { value: 'NAME', about: 'publishes to an exchange instead of a queue', short: 'e' },
          file: { value: 'FILE', about: 'reads the message from a file', short: 'f' },
          lines: { about: 'each line of the file or of standard input is a message', short: 'l' },
          key: {
            value: 'KEY',
            about: "the key of a record; it chooses the topic's partition, as in Kafka's client for Java",
            short: 'k',
          },
          'key-separator': { value: 'TEXT', about: 'each message begins with its key, up to this text', short: 'K' },
          partition: { ...partition, about: 'the partition of a topic; default: by the key, else one by chance' },
          header: {
            value: 'NAME=VALUE',
            about: 'a header; a value that is JSON counts as such',
            repeats: true,
            short: 'H',
          },
          property: {
            value: 'NAME=VALUE',
            about: 'a property: content_type, correlation_id, priority, reply_to, expiration and so on',
            repeats: true,
            short: 'P',
          },
          vhost,
        },
      },
    },
    examples: [
      ['publish orders "order 1"', 'one message to the queue "orders"'],
      ['publish orders --lines < orders.txt', 'each line is a message, in order'],
      ['publish prices --key apples 3.20', 'a record with a key, to a topic'],
      ['publish order.created --exchange events --file order.json -P content_type=application/json', ''],
    ],
    notes: [
      'Ends with 1 if a message found no queue. If a node fails in between, the error names the line from which on to publish again.',
    ],
    load: async () => (await import('./commands/publish.ts')).publish,
  },
  get: {
    group: 'messages',
    about: 'prints the first messages of a queue or a topic',
    asksNode: true,
    actions: {
      '': {
        words: 'QUEUE',
        about: 'prints messages, which stay as they are; QUEUE may be a topic',
        flags: {
          count: { value: 'COUNT', about: 'how many at most; default: 1', short: 'n' },
          ack: { about: 'takes them out of the queue, once they are printed' },
          offset,
          ...messageFlags,
        },
      },
    },
    examples: [
      ['get orders --count 10 --details', 'looks at ten messages'],
      ['get prices --key apples --count 100', 'the records of one key in a topic'],
      ['get orders --ack --json', 'takes one, with its properties'],
    ],
    notes: ['Ends with 1 if the queue was empty.'],
    load: async () => (await import('./commands/receive.ts')).get,
  },
  consume: {
    group: 'messages',
    about: 'prints messages as they come, and acknowledges them',
    asksNode: true,
    actions: {
      '': {
        words: 'QUEUE',
        about:
          'prints each message and then takes it out of the queue, until Ctrl-C. Of a topic it reads all partitions, from their first records on',
        flags: {
          count: { value: 'COUNT', about: 'ends after so many', short: 'n' },
          'until-empty': { about: 'ends when no message is ready' },
          offset,
          ...messageFlags,
        },
      },
    },
    examples: [
      ['consume orders', 'prints bodies, each with a line end'],
      ['consume orders --until-empty --json > orders.jsonl', 'empties a queue into a file'],
      ['consume events --offset 1h', 'a stream: the last hour, and what comes'],
    ],
    notes: [
      'A message is acknowledged once the terminal, the file or the pipe behind has taken it. If the reader of the pipe ends, the rest returns to the queue. Other consumers get messages at the same time.',
    ],
    load: async () => (await import('./commands/receive.ts')).consume,
  },
  purge: {
    group: 'messages',
    about: 'deletes the ready messages of a queue',
    asksNode: true,
    actions: { '': { words: 'QUEUE', about: 'deletes all messages that no consumer holds', flags: { vhost } } },
    examples: [['purge orders', '']],
    load: async () => (await import('./commands/queues.ts')).purge,
  },
  find: {
    group: 'messages',
    about: 'finds messages in a topic or a queue',
    asksNode: true,
    actions: {
      '': {
        words: 'NAME [TEXT]',
        about: 'shows the messages that have TEXT in their body, and meet all flags. They stay as they are',
        flags: {
          vhost,
          key: { value: 'KEY', about: 'the whole key of a record, or routing key' },
          header: { value: 'NAME[=VALUE]', about: 'a header that the message has' },
          since: { value: 'TIME', about: 'from this time on, or an age such as 2h' },
          until: { value: 'TIME', about: 'before this time' },
          count: { value: 'N', about: 'stops at this many matches; default: 20' },
          queue: { about: 'NAME is a queue, even if a topic has this name too' },
        },
      },
    },
    notes: [
      'Exit code 1: nothing was found. With --json each match is a line, and the last line tells how far the search got.',
    ],
    examples: [
      ['find orders 4711 --since 2h', ''],
      ['find failed-orders --header tenant=acme', ''],
    ],
    load: async () => (await import('./commands/find.ts')).find,
  },
  replay: {
    group: 'messages',
    about: 'moves chosen dead letters back to where they died',
    asksNode: true,
    actions: {
      '': {
        words: 'QUEUE ID...',
        about: 'moves the messages with these ids, which warren find shows. All others stay',
        flags: { vhost, to: { value: 'QUEUE', about: 'another queue for all of them' } },
      },
    },
    examples: [['replay failed-orders 12-345-0 12-377-4', '']],
    load: async () => (await import('./commands/find.ts')).replay,
  },
  redrive: {
    group: 'messages',
    about: 'moves dead letters back to where they died',
    asksNode: true,
    actions: {
      start: {
        words: 'QUEUE',
        about: 'moves all messages of a queue. The cluster goes on with it by itself',
        flags: {
          vhost,
          to: { value: 'QUEUE', about: 'another queue for all of them' },
          'per-second': { value: 'N', about: 'messages a second; default: 10000' },
        },
      },
      status: { words: 'QUEUE', about: 'shows how far it is', flags: { vhost } },
      cancel: { words: 'QUEUE', about: 'moves no further messages', flags: { vhost } },
    },
    examples: [
      ['redrive start failed-orders --per-second 100', ''],
      ['redrive status failed-orders', ''],
    ],
    load: async () => (await import('./commands/redrive.ts')).redrive,
  },
  ...bridgeCommands,
  users: {
    group: 'change',
    about: 'users and their tags',
    asksNode: true,
    actions: {
      list: { words: '', about: 'shows users with their tags' },
      add: {
        words: 'USER [TAG...]',
        about: 'makes a user; tags are management, policymaker, monitoring, administrator, impersonator',
        flags: {
          'new-password-file': { value: 'FILE', about: "a file with the user's password; default: asks for it" },
          scram,
        },
      },
      password: {
        words: 'USER',
        about: 'gives a user a new password',
        flags: {
          'new-password-file': { value: 'FILE', about: 'a file with the new password; default: asks for it' },
          scram,
        },
      },
      tags: { words: 'USER [TAG...]', about: 'gives a user these tags, and no others' },
      delete: { words: 'USER', about: "deletes a user and ends the user's connections" },
    },
    examples: [['users add clerk monitoring --new-password-file clerk.txt', '']],
    load: async () => (await import('./commands/access.ts')).users,
  },
  permissions: {
    group: 'change',
    about: 'what users may do in a virtual host',
    asksNode: true,
    actions: {
      list: { words: '', about: 'shows the permissions of all users', flags: { vhost: onlyVhost } },
      set: {
        words: 'USER CONFIGURE WRITE READ',
        about:
          'sets the patterns for the names of queues and exchanges that a user may declare, write to and read from',
        flags: { vhost },
      },
      clear: { words: 'USER', about: "takes a user's permissions away", flags: { vhost } },
    },
    examples: [['permissions set clerk "^clerk\\." ".*" ".*" --vhost shop', '']],
    load: async () => (await import('./commands/access.ts')).permissions,
  },
  limits: {
    group: 'change',
    about: 'how many connections, messages a second and so on a user or a virtual host may have',
    asksNode: true,
    actions: {
      list: { words: '', about: 'shows the limits of all users and virtual hosts' },
      set: {
        words: 'LIMIT VALUE',
        about:
          'LIMIT is max-connections, max-messages-per-second or max-bytes-per-second; for a user also max-channels, for a virtual host max-queues',
        flags: limited,
      },
      clear: { words: 'LIMIT', about: 'takes a limit away', flags: limited },
    },
    examples: [
      ['limits set max-messages-per-second 1000 --user clerk', 'through all nodes together; publishers beyond it wait'],
      ['limits set max-connections 200 --vhost shop', ''],
    ],
    load: async () => (await import('./commands/limits.ts')).limits,
  },
  policies: {
    group: 'change',
    about: 'arguments for all queues and exchanges whose names match',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'shows policies',
        flags: { vhost: onlyVhost, operator: { about: 'operator policies' } },
      },
      set: {
        words: 'POLICY PATTERN DEFINITION',
        about: 'makes or changes a policy; DEFINITION is JSON, or NAME=VALUE with commas between several',
        flags: {
          vhost,
          priority: { value: 'NUMBER', about: 'the highest one that matches a queue applies; default: 0' },
          'apply-to': {
            value: 'KIND',
            about: 'queues, classic_queues, quorum_queues, streams, exchanges or all; default: all',
            choices: ['queues', 'classic_queues', 'quorum_queues', 'streams', 'exchanges', 'all'],
          },
          operator: { about: 'an operator policy: limits that users cannot exceed' },
        },
      },
      delete: {
        words: 'POLICY',
        about: 'deletes a policy',
        flags: { vhost, operator: { about: 'an operator policy' } },
      },
    },
    examples: [['policies set bounded "^orders$" max-length=100000,overflow=reject-publish', '']],
    load: async () => (await import('./commands/policies.ts')).policies,
  },
  vhosts: {
    group: 'change',
    about: 'virtual hosts',
    asksNode: true,
    actions: {
      list: { words: '', about: 'shows virtual hosts' },
      add: {
        words: 'VHOST',
        about: 'makes a virtual host, in which you get all permissions',
        flags: { description: { value: 'TEXT', about: 'what it is for' } },
      },
      delete: { words: 'VHOST', about: 'deletes a virtual host with everything in it' },
    },
    examples: [['vhosts add shop --description "the web shop"', '']],
    load: async () => (await import('./commands/vhosts.ts')).vhosts,
  },
  definitions: definitionsCommand,
  migrate: migrateCommand,
  backup: backupCommand,
  restore: restoreCommand,
  health: {
    group: 'other',
    about: 'does this node serve clients?',
    asksNode: true,
    actions: { '': { words: '', about: 'asks one node; ends with 1 if it does not serve clients' } },
    examples: [['health --http 127.0.0.1:15673', '']],
    notes: ['Needs no user.'],
    load: async () => (await import('./commands/health.ts')).health,
  },
  doctor: {
    group: 'maintain',
    about: 'checks the cluster: disks, clocks, ports, versions, majorities; what to do',
    asksNode: true,
    actions: { '': { words: '', about: 'gives a verdict for each check, and a hint where something is wrong' } },
    examples: [['doctor', '']],
    notes: [
      'Ends with 1 if there is a problem; warnings alone end with 0. The user needs the tag monitoring. Disks are measured by a few small writes.',
    ],
    load: async () => (await import('./commands/doctor.ts')).doctor,
  },
  drain: {
    group: 'maintain',
    about: 'lets other nodes do the work of one, and tells when it can be stopped',
    asksNode: true,
    actions: {
      '': {
        words: 'NODE',
        about: 'hands all that a node leads to others, and waits until it can be stopped; its clients stay until then',
        flags: {
          end: { about: 'ends the drain: the node leads its share again. A restart does so, too' },
          wait: { value: 'SECONDS', about: 'waits so long at most; default: 60' },
        },
      },
    },
    examples: [
      ['drain n2 && ssh n2 systemctl restart warren', 'restarts a node when nothing depends on it'],
      ['drain n2 --end', ''],
    ],
    notes: ['Ends with 1 if the node cannot be stopped yet, and says why: another node is down, or has not caught up.'],
    load: async () => (await import('./commands/drain.ts')).drain,
  },
  cluster: {
    group: 'maintain',
    about: 'the nodes: status, join, leave, replace, replication',
    asksNode: true,
    actions: {
      status: { words: '', about: 'shows the nodes, their replicas and leaderships, and shards that are moving' },
      join: { words: '[NAME]', about: 'tells how to start a node that joins the cluster' },
      leave: {
        words: 'NODE',
        about: 'removes a node for good: its replicas move to other nodes, then its process ends',
        flags: { force: { about: 'also if every message then has a single copy' } },
      },
      replace: {
        words: 'NODE [NAME]',
        about: 'tells how to start a node that takes the place of another, also of a dead one',
      },
      replication: {
        words: '[COUNT]',
        about: 'gives each queue and stream COUNT replicas: 1, 3, 5 or 7. Without COUNT: the value, and the progress',
        flags: {
          wait: { value: 'SECONDS', about: 'waits so long for all shards to follow, and ends with 1 if they have not' },
          force: { about: 'also if every message then has a single copy' },
        },
      },
    },
    examples: [
      ['cluster leave n2', ''],
      ['cluster replication 5 --wait 1h', 'five nodes then survive the loss of two'],
    ],
    notes: ["NODE is a node's name or number. NAME is a name that no node of the cluster ever had."],
    load: async () => (await import('./commands/cluster.ts')).cluster,
  },
  upgrade: {
    group: 'maintain',
    about: 'where an upgrade stands; holds it, so that nodes can go back, and finishes it',
    asksNode: true,
    actions: {
      status: { words: '', about: 'shows the release of each node, whether nodes can go back, and the hold' },
      hold: {
        words: '',
        about: 'keeps new features off after the last node is replaced, so that each node can still go back',
        flags: {
          hours: {
            value: 'COUNT',
            about: 'the hold ends once all nodes have run the new release so long; default: 24',
          },
        },
      },
      finish: {
        words: '',
        about: 'ends the hold: once all nodes are replaced, new features begin and no node can go back',
      },
    },
    examples: [
      ['upgrade hold --hours 48', 'before the first node is replaced'],
      ['upgrade finish', 'when the new release has proved itself'],
    ],
    notes: [
      'Each start of a node, and each new hold, lets the hours begin again. Works with nodes of release 0.2 too.',
    ],
    load: async () => (await import('./commands/upgrade.ts')).upgrade,
  },
  rebuild: {
    group: 'other',
    about: "rebuilds a node's replica of a Raft group from its peers",
    asksNode: true,
    actions: {
      '': {
        words: 'GROUP',
        about:
          "deletes one node's replica of a group, and gets it again from the other nodes. GROUP is meta, or shard-1 and so on",
      },
    },
    examples: [['rebuild shard-1 --http 127.0.0.1:15673', 'the replica of that node']],
    notes: [
      'For a halted replica: "warren health" lists these with the reason. Refused unless another node leads the group and all others can be reached.',
    ],
    load: async () => (await import('./commands/rebuild.ts')).rebuild,
  },
  completion: {
    group: 'other',
    about: 'completion of these commands for a shell',
    actions: { '': { words: 'SHELL', about: 'prints what bash, zsh or fish reads to complete commands and flags' } },
    examples: [
      ['completion bash >> ~/.bashrc', ''],
      ['completion zsh >> ~/.zshrc', ''],
      ['completion fish > ~/.config/fish/completions/warren.fish', ''],
    ],
    load: async () => (await import('./commands/completion.ts')).completionOf(commands),
  },
  version: {
    group: 'other',
    about: 'the version of Warren; with flags, or at a terminal, that of each node',
    asksNode: true,
    actions: { '': { words: '', about: '' } },
    examples: [],
    load: async () => (await import('./commands/version.ts')).version,
  },
};
