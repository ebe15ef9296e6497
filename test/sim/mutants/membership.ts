// Bugs in changes of members, and in the replacement of replicas: dropped replicas, early votes, forgotten acknowledgements. Hunted by the simulation
// of the whole cluster.

import type { Mutant, NoMutant } from '../museum/mutant.ts';

type Row = Omit<Mutant, 'simulation' | 'seedsMax' | 'profile'> &
  Partial<Pick<Mutant, 'seedsMax' | 'profile' | 'faults' | 'besides' | 'nodes' | 'streams'>>;

/** Faults of every run, so that the place of a bug is reached at all. */
const changes = ['join', 'leave', 'cut-in-change'];
const damages = ['damage', 'damage-at-rest'];

const rows: readonly Row[] = [
  {
    name: 'replica-is-dropped-by-old-metadata',
    pitfall: '33',
    mistake: 'a node that has just started drops replicas by older metadata than it knew before',
    file: 'cluster/replica/replicas.ts',
    find: 'if (!this.#isCurrent) return; this.#lost.settle(this.metadata.lastGroup);',
    replace: '',
    seedsMax: 150,
    besides: [...changes, 'power-loss'],
  },
  {
    name: 'dropped-replica-forgets-what-it-acknowledged',
    pitfall: '11',
    mistake: 'a replica that returns to a node votes without the entries that the former one had acknowledged',
    file: 'cluster/replica/replicas.ts',
    find: 'this.#former.set(id, { term, vote, repairTo: acknowledgedTo });',
    replace: 'this.#former.set(id, { term, vote, repairTo: 0 });',
    seedsMax: 150,
  },
  {
    name: 'dropped-replica-forgets-its-vote',
    pitfall: '12',
    mistake: 'a replica that returns to a node forgets term and vote',
    file: 'cluster/replica/replicas.ts',
    find: 'hardState: { term, vote, commit: 0 }, repairTo };',
    replace: 'hardState: { term: term * 0, vote: vote * 0, commit: 0 }, repairTo };',
    seedsMax: 150,
  },
  {
    name: 'change-without-the-version-in-the-log',
    pitfall: '14',
    mistake: 'a leader changes a configuration without recording the metadata version that requires it',
    file: 'cluster/leading/members.ts',
    find: 'if (metadataVersion < record.version) return this.#context.recordVersion(group);',
    replace: '',
    seedsMax: 150,
  },
  {
    name: 'placed-by-any-configuration',
    pitfall: '15',
    mistake: 'a move is reported as done before its configuration is committed',
    file: 'cluster/leading/members.ts',
    find: 'if (settledConfiguration(group, configuration) === null) return;',
    replace: '',
    seedsMax: 150,
    besides: ['join', 'leave', 'slow-in-change'],
    nodes: 5,
  },
  {
    name: 'new-node-is-read-at-once',
    pitfall: '16',
    mistake: 'a new node serves reads before it has caught up',
    file: 'cluster/origin/origin.ts',
    find: 'const machine = replica?.isReadable === true ? replica.machine : undefined;',
    replace: 'const machine = replica?.halted === null ? replica.machine : undefined;',
    also: [
      {
        file: 'cluster/origin/origin.ts',
        find: 'if (machine === undefined || machine.appliedIndex < seen)',
        replace: 'if (machine === undefined)',
      },
    ],
    besides: ['join', 'leave', 'reset'],
    nodes: 5,
  },
  {
    name: 'number-is-assigned-again',
    pitfall: '12',
    mistake: 'a joining node gets the number of a node that has left',
    file: 'cluster/machine/metadata/members.ts',
    find: 'const node = ++this.#lastNode;',
    replace:
      "const free = [...this.#members.values()].find(({ state }) => state === 'gone'); const node = free === undefined ? ++this.#lastNode : free.node;",
  },
  {
    name: 'group-number-is-given-again',
    pitfall: '12',
    mistake: 'a new group gets the number of the last one, which was dropped',
    file: 'cluster/machine/metadata/group-table.ts',
    find: 'const group = ++this.#last;',
    replace: 'const group = (this.#last = Math.max(...this.#records.keys()) + 1);',
    besides: ['regroup', 'power-loss', 'kill'],
  },
  {
    name: 'lost-replica-votes-as-if-new',
    pitfall: '11',
    mistake: 'a node whose log was damaged votes in a later group as if it had never held it',
    file: 'cluster/replica/lost-groups.ts',
    find: 'return group <= this.#upTo;',
    replace: 'return false;',
    profile: 'disk',
    besides: ['lost-streams'],
    streams: true,
    nodes: 3,
  },
  {
    name: 'sealed-group-takes-a-queue',
    pitfall: '21',
    mistake: 'a shard that is about to be removed gets new queues',
    file: 'cluster/machine/metadata/group-table.ts',
    find: "if (kind === wanted && state === 'open') yield group;",
    replace: 'if (kind === wanted) yield group;',
    besides: ['regroup'],
  },
  {
    name: 'two-replicas-in-one-zone',
    pitfall: '21',
    mistake: 'a group is placed by the number of replicas alone, though there are enough zones',
    file: 'cluster/machine/metadata/plan.ts',
    find: 'if (!isZoned || zonesInAll < 2) return null;',
    replace: 'if (zones.size >= 0) return null;',
    also: [
      {
        file: 'cluster/machine/metadata/plan.ts',
        find: 'const crowded = free.map((node) => crowding(zones, [...chosen, node]));',
        replace: 'const crowded = free.map(() => 0);',
      },
    ],
    besides: ['join', 'regroup'],
    nodes: 5,
  },
  {
    name: 'two-replicas-on-one-node',
    pitfall: '21',
    mistake: 'two replicas of a group are on processes of one node, which die together',
    file: 'cluster/machine/metadata/plan.ts',
    find: 'others.every((other) => nodes.get(other) !== nodes.get(member));',
    replace: '!others.includes(member) && nodes.size > 0;',
    also: [
      {
        file: 'cluster/machine/metadata/group-table.ts',
        find: 'return !this.hasProcesses || new Set(members.map(this.#context.nodeOf)).size === members.length;',
        replace: 'return true;',
      },
    ],
    besides: ['processes', 'regroup'],
    nodes: 3,
  },
  {
    name: 'processes-of-a-node-keep-their-leases-alive',
    pitfall: 'A4',
    mistake: 'a process may route while another one of its node hears it, though both are cut off',
    file: 'cluster/metadata-lease/metadata-lease.ts',
    find: 'if (sequence === 0 || !this.#context.nodes.areApart(peer, this.#context.node)) return;',
    replace: 'if (sequence === 0) return;',
    profile: 'network',
    besides: ['processes', 'node-is-cut-off'],
    nodes: 3,
  },
  {
    name: 'two-witnesses-of-one-node',
    pitfall: 'A3',
    mistake: 'a living process is fenced because two processes of one node see the same refusal',
    file: 'cluster/leading/duties.ts',
    find: 'nodes.count(peers.witnessesOf(node, incarnation, nodeRefusedMilliseconds, self)) >= 2',
    replace: 'nodes !== null && peers.witnessesOf(node, incarnation, nodeRefusedMilliseconds, self).length >= 2',
    profile: 'network',
    besides: ['processes', 'firewall'],
    nodes: 3,
  },
  {
    name: 'dropped-group-comes-back',
    pitfall: '21',
    mistake: 'the log of a dropped group stays, and a restart opens it again',
    file: 'cluster/replica/replicas.ts',
    find: 'for (const group of this.groups.values()) if (this.metadata.isDropped(group.id)) this.#drop(group);',
    replace: '',
    besides: ['regroup', 'kill'],
  },
  {
    name: 'leaving-node-ends-while-it-votes',
    pitfall: '21',
    mistake: 'a leaving node is removed while it still votes on the metadata',
    file: 'cluster/leading/members.ts',
    find: "if (state === 'leaving' && isKnown && !settled.voters.includes(node) && !this.#holdsReplicas(node))",
    replace: "if (state === 'leaving')",
    also: [
      {
        file: 'cluster/machine/metadata/members.ts',
        find: 'if (this.groups.holds(node)) return refuse(MemberRefusal.hasReplicas);',
        replace: '',
      },
    ],
  },
  {
    name: 'term-that-was-seen-before',
    pitfall: '31',
    mistake: 'a replica that forgot its vote votes again in the same term',
    file: 'cluster/replica/rebuild.ts',
    find: 'return 1 + Math.max(known, ...others.map((other) => this.#termOf(other, id) ?? 0));',
    replace: 'return known;',
    profile: 'disk',
    seedsMax: 150,
    nodes: 3,
  },
  {
    name: 'rebuilt-replica-votes-at-once',
    pitfall: '11',
    mistake: 'a rebuilt replica forgets that it had acknowledged entries that it still lacks',
    file: 'cluster/replica/rebuild.ts',
    find: 'const repairTo = old.acknowledgedTo;',
    replace: 'const repairTo = 0;',
    profile: 'disk',
    seedsMax: 150,
    nodes: 3,
  },
  {
    name: 'snapshot-is-in-force-before-it-is-whole',
    pitfall: '24',
    mistake: 'the core continues after a snapshot whose state the machine refused',
    file: 'cluster/replica/snapshots.ts',
    find: 'restoring.finish(); this.#host.restored(meta.index);',
    replace: 'this.#host.restored(meta.index);',
    profile: 'network',
    faults: ['kill', 'crash', 'power-loss', 'partition', 'pause'],
  },
];

export const membershipMutants: readonly Mutant[] = rows.map((row) => ({
  ...row,
  simulation: 'cluster',
  profile: row.profile ?? 'membership',
  ...(row.faults === undefined && row.besides === undefined && { besides: row.profile === 'disk' ? damages : changes }),
  seedsMax: row.seedsMax ?? 60,
}));

export const membershipNoMutants: readonly NoMutant[] = [
  {
    pitfall: '16',
    mistake: 'a node gets entries of a replica before it knows that it holds one',
    why: 'a node without one takes nothing that is sent to it, and one that still drops an older one remembers what that had acknowledged: the move waits, and nothing is lost',
  },
  {
    pitfall: '13',
    mistake: 'a late report of a finished move ends another move to the same nodes',
    why: 'the report would have to be in flight for two whole moves without its node being fenced; test/cluster/machine/metadata/members.test.ts has it',
  },
  {
    pitfall: '25',
    mistake: 'an installed snapshot replaces a machine that has applied more',
    why: 'the core hands out the last piece only of a snapshot beyond its commit index, and commits nothing until it is installed: no machine has applied more',
  },
  {
    pitfall: '13',
    mistake: 'a node drops its replica as soon as the shard has a target without the node',
    why: 'the node remembers its acknowledgements, and votes for no candidate without those entries: the move waits for others, and nothing is lost',
  },
  {
    pitfall: 'C5',
    mistake: 'a machine version is raised before all nodes know it',
    why: 'all nodes of a simulated cluster are of one version; test/cluster/versions.test.ts has two',
  },
];
