// All commands of `warren`, as data. The parser, `--help`, the manual and the completion for shells read this table; programs are loaded when they run.

import { backupCommand, restoreCommand } from './backup-commands.ts';
import { bridgeCommands } from './bridge-commands.ts';
import type { Command, Flag, Flags } from './command.ts';
import { definitionsCommand } from './definitions-command.ts';
import { maintenanceCommands } from './maintenance-commands.ts';
import { migrateCommand } from './migrate-command.ts';
import { onlyVhost, vhost } from './vhost-flags.ts';

const groupProtocol: Flag = {
  value: 'PROTOCOL',
  about:
    'the protocol of the group: kafka or amqp; required if a Kafka consumer group and a named AMQP stream consumer have the same name',
  choices: ['kafka', 'amqp'],
};

/** For actions whose `--user` is not who asks. */
const login: Flag = {
  value: 'NAME',
  about:
    'the user to log in as. The default is the first of these that is available: (1) WARREN_CLI_USER, ' +
    '(2) the value of --user, if you also give a password, (3) guest',
};
const limited: Flags = {
  user: { value: 'USER', about: 'the user to which the limit applies' },
  login,
  vhost: { value: 'VHOST', about: 'the virtual host to which the limit applies' },
};
const scram: Flag = {
  about:
    'allows the user to log in with SCRAM. Warren then also stores SCRAM keys, which an attacker with access to ' +
    'the disk can crack faster than the password hash',
};
const sort = (columns: string): Flag => ({
  value: 'COLUMN',
  about: `sorts by ${columns}; numbers are sorted in descending order`,
});
const limit: Flag = { value: 'COUNT', about: 'the maximum number of rows to show; default: 100' };
const interval: Flag = { value: 'SECONDS', about: 'the refresh interval; default: 2' };
const named: Flag = { value: 'TEXT', about: 'only rows whose name contains this text' };
const argument: Flag = {
  value: 'NAME=VALUE',
  about: 'an argument, such as x-message-ttl=60000; the value is parsed as JSON if it is valid JSON',
  repeats: true,
};
const toExchange: Flag = { about: 'treats QUEUE as the name of a destination exchange' };
const offset: Flag = {
  value: 'OFFSET',
  about:
    'where to start reading a stream: an offset, first, last, next, -10 for the last ten records, a time, or an age such as 1h',
};
const partition: Flag = { value: 'NUMBER', about: 'only this partition of a topic' };
const topicFlags: Flags = {
  vhost,
  partitions: {
    value: 'COUNT',
    about: 'the number of partitions, up to 1000; you can increase the number later, but not reduce it',
  },
  'max-age': { value: 'AGE', about: 'the retention time: 7d, 1h30m, 1M for a month, or forever' },
  'max-bytes': { value: 'BYTES', about: 'the retention size per partition: 500MB, 2GiB, or unlimited' },
  cleanup: {
    value: 'POLICY',
    about: '"compact" keeps the latest record for each key; "delete" removes old records by age and size',
    choices: ['delete', 'compact', 'compact,delete'],
  },
  set: { value: 'NAME=VALUE', about: 'a Kafka topic setting, such as max.message.bytes=100000', repeats: true },
};
const messageFlags: Flags = {
  key: { value: 'KEY', about: 'only topic records with this key', short: 'k' },
  partition,
  vhost,
  details: { about: 'also shows the exchange, routing key, properties and headers of each message' },
};

export const commands: Readonly<Record<string, Command>> = {
  start: {
    group: 'run',
    about: 'runs a complete cluster on this machine',
    actions: {
      '': {
        words: '',
        about: '',
        flags: {
          nodes: { value: 'COUNT', about: 'the number of nodes; default: 3', choices: ['1', '3', '5'] },
          data: { value: 'DIR', about: 'the data directory; default: ./data' },
          ephemeral: { about: 'stores the data in a temporary directory that is deleted on exit' },
          port: { value: 'PORT', about: 'the AMQP port of the first node; 0 picks free ports; default: 5672' },
          json: { about: 'prints the addresses as one line of JSON when the cluster is ready' },
        },
      },
    },
    examples: [],
  },
  node: {
    group: 'run',
    about: 'runs a single node with the settings that you provide',
    actions: { '': { words: '', about: '', flags: { config: { value: 'FILE', about: 'the configuration file' } } } },
    examples: [],
  },
  chaos: {
    group: 'run',
    about: 'injects faults into a cluster under load and verifies what the clients received',
    actions: { '': { words: '', about: '' } },
    examples: [],
  },
  status: {
    group: 'inspect',
    about: 'shows nodes, message counts, rates and current problems',
    asksNode: true,
    actions: { '': { words: '', about: 'shows the nodes, message counts, rates and current problems of the cluster' } },
    examples: [['status', 'shows the cluster running on this machine']],
    load: async () => (await import('./commands/status.ts')).status,
  },
  queues: {
    group: 'inspect',
    about: 'lists, shows, declares and deletes queues',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'lists queues with their message counts, consumers and rates',
        flags: {
          vhost: onlyVhost,
          name: named,
          only: {
            value: 'STATE',
            about: 'only queues in this state: growing, no-consumer, not-empty or unavailable',
            choices: ['growing', 'no-consumer', 'not-empty', 'unavailable'],
          },
          sort: {
            ...sort('name, messages, in (publish rate), out (delivery rate), bytes or age (of the oldest message)'),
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
        about: 'creates a durable queue if it does not exist',
        flags: {
          vhost,
          argument,
        },
      },
      delete: {
        words: 'QUEUE',
        about: 'deletes a queue and its messages',
        flags: {
          vhost,
          'if-empty': { about: 'deletes the queue only if it has no messages' },
          'if-unused': { about: 'deletes the queue only if it has no consumers' },
        },
      },
    },
    examples: [
      ['queues --sort messages --limit 10', 'the ten queues with the most messages'],
      ['queues --only growing', 'queues whose consumers are falling behind'],
      ['queues declare orders --argument x-message-ttl=60000', 'messages expire after one minute'],
    ],
    load: async () => (await import('./commands/queues.ts')).queues,
  },
  streams: {
    group: 'inspect',
    about: 'lists, shows, declares and deletes streams (append-only logs)',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'lists streams with the age of the oldest record, the publish rate and the lag of the slowest consumer',
        flags: {
          vhost: onlyVhost,
          name: named,
          sort: { ...sort('name, messages, in (publish rate) or bytes'), choices: ['name', 'messages', 'in', 'bytes'] },
          limit,
        },
      },
      show: {
        words: 'STREAM',
        about: 'shows one stream with its consumers and consumer groups, sorted by lag',
        flags: { vhost },
      },
      declare: {
        words: 'STREAM',
        about: 'creates a stream if it does not exist',
        flags: {
          vhost,
          'max-age': { value: 'AGE', about: 'the retention time: 7d, 1h30m, 1M for a month; default: forever' },
          'max-bytes': {
            value: 'BYTES',
            about: 'the retention size, above which the oldest records are deleted: 500MB, 2GiB',
          },
          partitions: {
            value: 'COUNT',
            about:
              'creates a partitioned stream: an exchange named STREAM and streams named STREAM-0, STREAM-1 and so on',
          },
        },
      },
      delete: { words: 'STREAM', about: 'deletes a stream with its records and partitions', flags: { vhost } },
    },
    examples: [
      ['streams declare events --max-age 7D', 'keeps records for a week'],
      ['streams declare orders --partitions 3', ''],
    ],
    load: async () => (await import('./commands/streams.ts')).streams,
  },
  topics: {
    group: 'inspect',
    about: 'lists, shows, creates, changes and deletes Kafka topics (partitioned streams)',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'lists topics with their size, publish rate and retention',
        flags: {
          vhost: onlyVhost,
          name: named,
          sort: { ...sort('name, records, in (publish rate) or bytes'), choices: ['name', 'records', 'in', 'bytes'] },
          limit,
        },
      },
      show: { words: 'TOPIC', about: 'shows one topic, its partitions and settings', flags: { vhost } },
      create: {
        words: 'TOPIC',
        about: 'creates a topic. By default, the topic has one partition and unlimited retention',
        flags: topicFlags,
      },
      change: {
        words: 'TOPIC',
        about: 'adds partitions to a topic or changes its settings',
        flags: { ...topicFlags, unset: { value: 'NAME', about: 'removes a setting', repeats: true } },
      },
      delete: { words: 'TOPIC', about: 'deletes a topic with all its records', flags: { vhost } },
    },
    examples: [
      ['topics create orders --partitions 6 --max-age 30d', ''],
      ['topics create prices --cleanup compact', 'keeps the latest record for each key'],
      ['topics change orders --max-age forever', ''],
    ],
    load: async () => (await import('./commands/topics.ts')).topics,
  },
  groups: {
    group: 'inspect',
    about: 'shows the lag of Kafka consumer groups and resets their offsets',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'lists consumer groups with their members, topics and lag',
        flags: {
          vhost: onlyVhost,
          name: named,
          sort: { ...sort('name, lag or members'), choices: ['name', 'lag', 'members'] },
          limit,
        },
      },
      show: {
        words: 'GROUP',
        about: 'shows the members of a group and its offset in each partition',
        flags: { vhost },
      },
      reset: {
        words: 'GROUP',
        about:
          'resets the offsets of a group with no members, and prints the old and new offsets. GROUP can also be ' +
          'the name of a disconnected AMQP stream consumer that has a stored offset',
        flags: {
          vhost,
          to: {
            value: 'OFFSET',
            about: 'earliest, latest, an offset, a time (UTC unless you add a time zone), or an age such as 2h',
          },
          topic: {
            value: 'TOPIC',
            about:
              'resets offsets only in this topic, even if the group has never read it; default: all topics that the group has read',
          },
          partition: { value: 'NUMBER', about: 'only this partition of the topic' },
          protocol: groupProtocol,
          'dry-run': { about: 'prints the old and new offsets without changing them' },
        },
      },
      delete: {
        words: 'GROUP',
        about:
          'deletes a group with no members, including its offsets. GROUP can also be the name of a disconnected ' +
          'AMQP stream consumer that has a stored offset',
        flags: { vhost, protocol: groupProtocol },
      },
    },
    examples: [
      ['groups --sort lag', 'groups with the highest lag first'],
      ['groups reset billing --to earliest', 'the group reads all records again'],
      ['groups reset billing --to 2h --topic orders', 'the group resumes from two hours ago'],
      ['groups reset billing --to 1h30m --dry-run', 'shows how many records would be reread or skipped'],
    ],
    load: async () => (await import('./commands/groups.ts')).groups,
  },
  transactions: {
    group: 'inspect',
    about: 'lists and aborts open Kafka transactions',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'lists transactions that are open or completing, oldest first',
        flags: {
          vhost: onlyVhost,
          topic: { value: 'TOPIC', about: 'only transactions that write to this topic or stream' },
          limit,
        },
      },
      abort: {
        words: 'ID',
        about: 'aborts an open transaction and discards its records and offsets; the producer receives an error',
        flags: {
          vhost,
          number: {
            value: 'NUMBER',
            about:
              'the number of the transaction to abort, as shown by "warren transactions". Prevents aborting a newer transaction of the same producer by mistake; default: the currently open transaction',
          },
        },
      },
    },
    examples: [
      ['transactions --topic orders', 'finds transactions that block the consumers of a topic'],
      ['transactions abort billing-1', 'aborts the transaction of a producer that will never reconnect'],
    ],
    notes: [
      'Some producers, such as Flink, commit their transaction after a restart. If you abort the transaction before the producer restarts, its records are lost.',
    ],
    load: async () => (await import('./commands/transactions.ts')).transactions,
  },
  exchanges: {
    group: 'inspect',
    about: 'lists, declares and deletes exchanges',
    asksNode: true,
    actions: {
      list: { words: '', about: 'lists exchanges', flags: { vhost: onlyVhost, name: named, limit } },
      declare: {
        words: 'EXCHANGE',
        about: 'creates a durable exchange if it does not exist',
        flags: {
          vhost,
          type: { value: 'TYPE', about: 'direct, topic, fanout, headers and so on; default: direct' },
          argument,
        },
      },
      delete: {
        words: 'EXCHANGE',
        about: 'deletes an exchange and its bindings',
        flags: { vhost, 'if-unused': { about: 'deletes the exchange only if it has no bindings' } },
      },
    },
    examples: [['exchanges declare events --type topic', '']],
    load: async () => (await import('./commands/exchanges.ts')).exchanges,
  },
  bindings: {
    group: 'inspect',
    about: 'lists, adds and deletes bindings',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'lists bindings, except the implicit bindings of the default exchange',
        flags: {
          vhost: onlyVhost,
          queue: { value: 'QUEUE', about: 'only bindings to this queue' },
          exchange: { value: 'EXCHANGE', about: 'only bindings from this exchange' },
        },
      },
      add: {
        words: 'EXCHANGE QUEUE [KEY]',
        about: 'binds a queue to an exchange, with KEY as the routing key',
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
      ['bindings --queue orders', 'shows which exchanges route to a queue'],
    ],
    load: async () => (await import('./commands/bindings.ts')).bindings,
  },
  audit: {
    group: 'inspect',
    about: 'shows the audit log of logins and management operations',
    asksNode: true,
    actions: {
      '': {
        words: '',
        about: 'shows the audit log of all nodes, newest entry first',
        flags: {
          user: { value: 'USER', about: 'only entries for this user' },
          login,
          event: { value: 'EVENT', about: 'only this event type, such as login or deleteQueue' },
          vhost: onlyVhost,
          object: { value: 'NAME', about: 'only entries for this queue, exchange or topic' },
          since: {
            value: 'TIME',
            about: 'only entries from this time onward: a time as shown in the first column, or an age such as 2h',
          },
          until: { value: 'TIME', about: 'only entries up to this time' },
          limit: { value: 'COUNT', about: 'the maximum number of entries to show, up to 1000; default: 100' },
        },
      },
    },
    examples: [['audit --user clerk --event deleteQueue', '']],
    notes: ['To enable the audit log, set the node setting audit.bytes.max to at least 8MiB.'],
    load: async () => (await import('./commands/audit.ts')).audit,
  },
  connections: {
    group: 'inspect',
    about: 'lists and closes client connections',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'lists the client connections of all nodes',
        flags: {
          vhost: onlyVhost,
          name: named,
          sort: {
            ...sort('name, channels, received (bytes from the client) or sent (bytes to the client)'),
            choices: ['name', 'channels', 'received', 'sent'],
          },
          limit,
        },
      },
      close: {
        words: 'CONNECTION',
        about: 'closes the connection with this name; its unacknowledged messages are requeued',
        flags: { reason: { value: 'TEXT', about: 'the reason that is sent to the client' } },
      },
    },
    examples: [
      ['connections --sort received', 'lists the clients that sent the most data at the top'],
      ['connections close "127.0.0.1:50000 -> 127.0.0.1:5672"', ''],
    ],
    load: async () => (await import('./commands/connections.ts')).connections,
  },
  top: {
    group: 'inspect',
    about: 'shows a live view of the busiest queues or connections',
    asksNode: true,
    actions: {
      queues: {
        words: '',
        about:
          'shows a live list of the queues with the highest rates. Press q to quit. If the output is not a ' +
          'terminal, the list is printed once',
        flags: {
          vhost: onlyVhost,
          sort: {
            value: 'COLUMN',
            about:
              'sorts by name, messages, in (publish rate), out (delivery rate), bytes or age (of the oldest message); default: in',
          },
          interval,
        },
      },
      connections: {
        words: '',
        about: 'shows a live list of the connections that have sent the most data. Press q to quit',
        flags: {
          sort: {
            value: 'COLUMN',
            about:
              'sorts by name, channels, received (bytes from the client) or sent (bytes to the client); default: received',
          },
          interval,
        },
      },
    },
    examples: [['top --sort age', 'queues with the oldest messages first']],
    load: async () => (await import('./commands/top.ts')).top,
  },
  publish: {
    group: 'messages',
    about: 'publishes messages and waits until a quorum has written them to disk',
    asksNode: true,
    actions: {
      '': {
        words: 'KEY [BODY]',
        about:
          'publishes a message. KEY is the name of a queue or topic, or the routing key if you use --exchange. ' +
          'If you omit BODY, the message is read from standard input',
        flags: {
          exchange: { value: 'NAME', about: 'publishes to an exchange instead of a queue', short: 'e' },
          file: { value: 'FILE', about: 'reads the message from a file', short: 'f' },
          lines: { about: 'publishes each line of the file or of standard input as a separate message', short: 'l' },
          key: {
            value: 'TEXT',
            about: 'the record key, which selects the topic partition in the same way as the Kafka Java client',
            short: 'k',
          },
          'key-separator': {
            value: 'TEXT',
            about: 'splits each message at this text and uses the first part as the record key',
            short: 'K',
          },
          partition: {
            ...partition,
            about: 'the topic partition; default: selected by the key, or at random if there is no key',
          },
          header: {
            value: 'NAME=VALUE',
            about: 'a message header; the value is parsed as JSON if it is valid JSON',
            repeats: true,
            short: 'H',
          },
          property: {
            value: 'NAME=VALUE',
            about: 'a message property: content_type, correlation_id, priority, reply_to, expiration and so on',
            repeats: true,
            short: 'P',
          },
          vhost,
        },
      },
    },
    examples: [
      ['publish orders "order 1"', 'one message to the queue "orders"'],
      ['publish orders --lines < orders.txt', 'one message per line, in order'],
      ['publish prices --key apples 3.20', 'a record with a key, to a topic'],
      ['publish order.created --exchange events --file order.json -P content_type=application/json', ''],
    ],
    notes: [
      'Exits with status 1 if a message cannot be routed to a queue. If a node fails during the command, the ' +
        'error reports the input line from which to resume publishing.',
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
        about: 'prints messages without removing them. QUEUE can also be a topic',
        flags: {
          count: { value: 'COUNT', about: 'the maximum number of messages; default: 1', short: 'n' },
          ack: { about: 'acknowledges the messages after printing them, which removes them from the queue' },
          offset,
          ...messageFlags,
        },
      },
    },
    examples: [
      ['get orders --count 10 --details', 'shows ten messages without removing them'],
      ['get prices --key apples --count 100', 'shows the topic records with this key'],
      ['get orders --ack --json', 'removes one message and prints it with its properties'],
    ],
    notes: ['Exits with status 1 if the queue is empty.'],
    load: async () => (await import('./commands/receive.ts')).get,
  },
  consume: {
    group: 'messages',
    about: 'prints and acknowledges messages as they arrive',
    asksNode: true,
    actions: {
      '': {
        words: 'QUEUE',
        about:
          'prints and acknowledges each message until you press Ctrl-C. For a topic, the command reads all partitions from the beginning',
        flags: {
          count: { value: 'COUNT', about: 'exits after this number of messages', short: 'n' },
          'until-empty': { about: 'exits when the queue has no ready messages' },
          offset,
          ...messageFlags,
        },
      },
    },
    examples: [
      ['consume orders', 'prints each message body on its own line'],
      ['consume orders --until-empty --json > orders.jsonl', 'drains a queue into a file'],
      ['consume events --offset 1h', 'reads the last hour of a stream, then follows new records'],
    ],
    notes: [
      'A message is acknowledged after it has been written to the terminal, file or pipe. If the pipe is ' +
        'closed, the remaining messages are requeued. Other consumers of the queue continue to receive messages.',
    ],
    load: async () => (await import('./commands/receive.ts')).consume,
  },
  purge: {
    group: 'messages',
    about: 'deletes the ready messages of a queue',
    asksNode: true,
    actions: {
      '': {
        words: 'QUEUE',
        about: 'deletes all messages in a queue, except unacknowledged messages',
        flags: { vhost },
      },
    },
    examples: [['purge orders', '']],
    load: async () => (await import('./commands/queues.ts')).purge,
  },
  find: {
    group: 'messages',
    about: 'searches for messages in a topic or a queue',
    asksNode: true,
    actions: {
      '': {
        words: 'NAME [TEXT]',
        about:
          'shows the messages whose body contains TEXT and that match all filter flags. The messages are not removed',
        flags: {
          vhost,
          key: { value: 'KEY', about: 'only messages with exactly this record key or routing key' },
          header: { value: 'NAME[=VALUE]', about: 'only messages with this header' },
          since: { value: 'TIME', about: 'only messages from this time onward; also accepts an age such as 2h' },
          until: { value: 'TIME', about: 'only messages from before this time' },
          count: { value: 'N', about: 'stops after this number of matches; default: 20' },
          queue: { about: 'treats NAME as a queue, even if a topic has the same name' },
        },
      },
    },
    notes: [
      'Exits with status 1 if nothing is found. With --json, each match is printed on its own line, and the ' +
        'last line reports the number of matches and how much was searched.',
    ],
    examples: [
      ['find orders 4711 --since 2h', ''],
      ['find failed-orders --header tenant=acme', ''],
    ],
    load: async () => (await import('./commands/find.ts')).find,
  },
  replay: {
    group: 'messages',
    about: 'sends selected dead letters back to their source queues',
    asksNode: true,
    actions: {
      '': {
        words: 'QUEUE ID...',
        about: 'sends the dead letters with these IDs back to their source queues. Use "warren find" to get the IDs',
        flags: {
          vhost,
          to: { value: 'QUEUE', about: 'moves the messages to this queue instead of their source queues' },
        },
      },
    },
    examples: [['replay failed-orders 12-345-0 12-377-4', '']],
    load: async () => (await import('./commands/find.ts')).replay,
  },
  redrive: {
    group: 'messages',
    about: 'sends all dead letters in a queue back to their source queues',
    asksNode: true,
    actions: {
      start: {
        words: 'QUEUE',
        about: 'starts a background job that sends all dead letters in QUEUE back to their source queues',
        flags: {
          vhost,
          to: { value: 'QUEUE', about: 'moves the messages to this queue instead of their source queues' },
          'per-second': { value: 'N', about: 'the maximum number of messages to move per second; default: 10000' },
        },
      },
      status: { words: 'QUEUE', about: 'shows the progress of the redrive', flags: { vhost } },
      cancel: { words: 'QUEUE', about: 'cancels the redrive', flags: { vhost } },
    },
    examples: [
      ['redrive start failed-orders --per-second 100', ''],
      ['redrive status failed-orders', ''],
    ],
    load: async () => (await import('./commands/redrive.ts')).redrive,
  },
  ...bridgeCommands,
  users: {
    group: 'manage',
    about: 'manages users and their tags',
    asksNode: true,
    actions: {
      list: { words: '', about: 'lists users and their tags' },
      add: {
        words: 'USER [TAG...]',
        about:
          'creates a user. The available tags are management, policymaker, monitoring, administrator and impersonator',
        flags: {
          'new-password-file': {
            value: 'FILE',
            about: "a file with the user's password; default: prompts for the password",
          },
          scram,
        },
      },
      password: {
        words: 'USER',
        about: "changes a user's password",
        flags: {
          'new-password-file': {
            value: 'FILE',
            about: 'a file with the new password; default: prompts for the password',
          },
          scram,
        },
      },
      tags: { words: 'USER [TAG...]', about: "replaces a user's tags" },
      delete: { words: 'USER', about: "deletes a user and closes the user's connections" },
    },
    examples: [['users add clerk monitoring --new-password-file clerk.txt', '']],
    load: async () => (await import('./commands/access.ts')).users,
  },
  permissions: {
    group: 'manage',
    about: 'manages the permissions of users in virtual hosts',
    asksNode: true,
    actions: {
      list: { words: '', about: 'lists the permissions of all users', flags: { vhost: onlyVhost } },
      set: {
        words: 'USER CONFIGURE WRITE READ',
        about:
          "sets a user's configure, write and read permissions, as regular expressions that match queue and exchange names",
        flags: { vhost },
      },
      clear: { words: 'USER', about: "removes a user's permissions in a virtual host", flags: { vhost } },
    },
    examples: [['permissions set clerk "^clerk\\." ".*" ".*" --vhost shop', '']],
    load: async () => (await import('./commands/access.ts')).permissions,
  },
  limits: {
    group: 'manage',
    about: 'manages connection, queue and rate limits for users and virtual hosts',
    asksNode: true,
    actions: {
      list: { words: '', about: 'lists the limits of all users and virtual hosts' },
      set: {
        words: 'LIMIT VALUE',
        about:
          'sets a limit. LIMIT is max-connections, max-messages-per-second, max-bytes-per-second, max-channels ' +
          '(users only) or max-queues (virtual hosts only)',
        flags: limited,
      },
      clear: { words: 'LIMIT', about: 'removes a limit', flags: limited },
    },
    examples: [
      [
        'limits set max-messages-per-second 1000 --user clerk',
        "limits the user's total rate across all nodes by throttling publishers",
      ],
      ['limits set max-connections 200 --vhost shop', ''],
    ],
    load: async () => (await import('./commands/limits.ts')).limits,
  },
  policies: {
    group: 'manage',
    about: 'manages policies, which apply settings to queues and exchanges by name pattern',
    asksNode: true,
    actions: {
      list: {
        words: '',
        about: 'lists policies',
        flags: { vhost: onlyVhost, operator: { about: 'lists operator policies instead of regular policies' } },
      },
      set: {
        words: 'POLICY PATTERN DEFINITION',
        about: 'creates or updates a policy. DEFINITION is a JSON object or a comma-separated list of NAME=VALUE pairs',
        flags: {
          vhost,
          priority: {
            value: 'NUMBER',
            about: 'if several policies match, the policy with the highest priority applies; default: 0',
          },
          'apply-to': {
            value: 'KIND',
            about: 'queues, classic_queues, quorum_queues, streams, exchanges or all; default: all',
            choices: ['queues', 'classic_queues', 'quorum_queues', 'streams', 'exchanges', 'all'],
          },
          operator: { about: 'sets an operator policy, which defines limits that users cannot exceed' },
        },
      },
      delete: {
        words: 'POLICY',
        about: 'deletes a policy',
        flags: { vhost, operator: { about: 'deletes an operator policy' } },
      },
    },
    examples: [['policies set bounded "^orders$" max-length=100000,overflow=reject-publish', '']],
    load: async () => (await import('./commands/policies.ts')).policies,
  },
  vhosts: {
    group: 'manage',
    about: 'manages virtual hosts',
    asksNode: true,
    actions: {
      list: { words: '', about: 'lists virtual hosts' },
      add: {
        words: 'VHOST',
        about: 'creates a virtual host and grants you full permissions in it',
        flags: { description: { value: 'TEXT', about: 'a description of the virtual host' } },
      },
      delete: { words: 'VHOST', about: 'deletes a virtual host and everything in it' },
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
    about: 'checks whether a node is serving clients',
    asksNode: true,
    actions: { '': { words: '', about: 'checks one node and exits with status 1 if the node is not serving clients' } },
    examples: [['health --http 127.0.0.1:15673', '']],
    notes: ['This command does not require a login.'],
    load: async () => (await import('./commands/health.ts')).health,
  },
  ...maintenanceCommands,
  rebuild: {
    group: 'other',
    about: "rebuilds a node's replica of a Raft group from its peers",
    asksNode: true,
    actions: {
      '': {
        words: 'GROUP',
        about:
          "deletes one node's replica of a Raft group and copies it again from the other nodes. GROUP is meta (the cluster metadata) or a shard (a Raft group that stores queues or streams), such as shard-1",
      },
    },
    examples: [
      ['rebuild shard-1 --http 127.0.0.1:15673', 'rebuilds the replica of shard-1 on the node given by --http'],
    ],
    notes: [
      'Use this command for a replica that has halted after an error; "warren health" shows the cause. The request ' +
        "is rejected unless another node is the group's leader and all other nodes are reachable.",
    ],
    load: async () => (await import('./commands/rebuild.ts')).rebuild,
  },
  completion: {
    group: 'other',
    about: 'prints a shell completion script',
    actions: { '': { words: 'SHELL', about: 'prints the completion script for bash, zsh or fish' } },
    examples: [
      ['completion bash >> ~/.bashrc', ''],
      ['completion zsh >> ~/.zshrc', ''],
      ['completion fish > ~/.config/fish/completions/warren.fish', ''],
    ],
    load: async () => (await import('./commands/completion.ts')).completionOf(commands),
  },
  version: {
    group: 'other',
    about:
      'prints the installed Warren version and, in a terminal, the version of each node. To print only the node versions, use --http or --json',
    asksNode: true,
    actions: { '': { words: '', about: '' } },
    examples: [],
    load: async () => (await import('./commands/version.ts')).version,
  },
};
