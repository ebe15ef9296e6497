// The entries of `warren doctor`, `warren drain`, `warren cluster` and `warren upgrade` in the table of commands.

import type { Command } from './command.ts';

export const maintenanceCommands: Readonly<Record<string, Command>> = {
  doctor: {
    group: 'maintain',
    about: "checks the cluster's disks, clocks, ports, versions and quorums, and suggests fixes",
    asksNode: true,
    actions: {
      '': { words: '', about: 'runs health checks on the cluster and suggests a fix for each warning or problem' },
    },
    examples: [['doctor', '']],
    notes: [
      'Exits with status 1 if there is a problem, and with 0 if there are only warnings. The user needs the ' +
        'monitoring tag. Disk speed is measured with a few small writes.',
    ],
    load: async () => (await import('./commands/doctor.ts')).doctor,
  },
  drain: {
    group: 'maintain',
    about: 'prepares a node for maintenance and reports when it is safe to stop',
    asksNode: true,
    actions: {
      '': {
        words: 'NODE',
        about:
          'moves all Raft leaders off the node and waits until the node is safe to stop. Clients stay connected until you stop the node',
        flags: {
          end: {
            about:
              'cancels the drain, so that the node can become a leader again; restarting the node has the same effect',
          },
          wait: { value: 'SECONDS', about: 'the maximum time to wait; default: 60' },
        },
      },
    },
    examples: [
      ['drain n2 && ssh n2 systemctl restart warren', 'restarts a node as soon as it is safe to do so'],
      ['drain n2 --end', ''],
    ],
    notes: [
      'If the node is not safe to stop yet, the command prints the reason and exits with status 1. For example, ' +
        'another node may be down or still catching up.',
    ],
    load: async () => (await import('./commands/drain.ts')).drain,
  },
  cluster: {
    group: 'maintain',
    about: 'shows, adds, removes and replaces nodes, and sets the replication factor',
    asksNode: true,
    actions: {
      status: {
        words: '',
        about: 'shows the nodes with their replica and leader counts, and any Raft groups that are being moved',
      },
      join: { words: '[NAME]', about: 'prints the command that starts a new node and joins it to the cluster' },
      leave: {
        words: 'NODE',
        about: 'removes a node permanently. Its replicas move to other nodes, and then its process exits',
        flags: { force: { about: 'removes the node even if each message would be left with only one replica' } },
      },
      replace: {
        words: 'NODE [NAME]',
        about: 'prints the command that starts a replacement for a running or failed node',
      },
      replication: {
        words: '[COUNT]',
        about:
          'sets the number of replicas of each queue and stream: 1, 3, 5 or 7. Without COUNT, shows the current value and the progress of a change',
        flags: {
          wait: {
            value: 'SECONDS',
            about:
              'waits up to this time for all queues and streams to reach the new replica count, and exits with status 1 on timeout',
          },
          force: { about: 'allows reducing the number of replicas to 1, which leaves only one copy of each message' },
        },
      },
    },
    examples: [
      ['cluster leave n2', ''],
      ['cluster replication 5 --wait 1h', 'a five-node cluster can then survive the loss of two nodes'],
    ],
    notes: [
      "NODE is the name or number of a node. NAME is the new node's name, which must never have been used in this cluster.",
    ],
    load: async () => (await import('./commands/cluster.ts')).cluster,
  },
  upgrade: {
    group: 'maintain',
    about: 'shows or finishes an upgrade, or delays its new features to allow a rollback',
    asksNode: true,
    actions: {
      status: {
        words: '',
        about:
          'shows the release of each node, whether a rollback is possible, and whether new features are being delayed',
      },
      hold: {
        words: '',
        about: 'keeps new features disabled after the last node is upgraded, so that you can still roll back',
        flags: {
          hours: {
            value: 'COUNT',
            about: 'the number of hours that new features stay disabled after the last node is upgraded; default: 24',
          },
        },
      },
      finish: {
        words: '',
        about:
          'cancels "warren upgrade hold". Once all nodes are upgraded, new features are enabled and you can no longer roll back',
      },
    },
    examples: [
      ['upgrade hold --hours 48', 'run this before you upgrade the first node'],
      ['upgrade finish', 'run this when you no longer need a rollback'],
    ],
    notes: [
      'After "warren upgrade hold", new features are enabled once all nodes have run the new release for 24 hours, ' +
        'or the number that you set with --hours. This countdown restarts whenever a node starts or you repeat the command.',
      'You can use "warren upgrade" before you upgrade any node, even if the nodes still run release 0.2.',
    ],
    load: async () => (await import('./commands/upgrade.ts')).upgrade,
  },
};
