// The state of virtual hosts, users, policies and parameters: snapshots, hash, and replicas that stay equal after any commands.

import { describe, expect, it } from 'vitest';
import type { MetadataMachine } from '../../../../cluster/machine/metadata.ts';
import type { MetadataCommand } from '../../../../cluster/machine/metadata-types.ts';
import { drain } from '../../../../cluster/machine/snapshot-pieces.ts';
import { testSeed } from '../../../support/seed.ts';
import { randomFrom } from '../shard/random.ts';
import { addAll, type Bench, bind, declareExchange, declareQueue, openNode, owner } from './support.ts';
import {
  applyPolicies,
  deleteVhost,
  setPermission,
  setPolicy,
  setUser,
  setVhost,
  tenantsBench,
} from './tenants-support.ts';

const bytesOf = ({ machine }: Bench): Buffer => Buffer.concat(drain(machine.snapshot()));

/** Returns all readable state of tenants. */
const readAll = ({ vhostRecords, access, policies, parameters, ...rest }: Views) => ({
  vhosts: [...vhostRecords()],
  users: [...access.users()],
  permissions: [...access.permissions()],
  topics: [...access.topicPermissions()],
  policies: [...policies.policies(false), ...policies.policies(true)],
  unswept: [...policies.unswept()].sort(),
  parameters: [...parameters.parameters(), ...parameters.parameters(null)],
  queues: rest.queues.map(({ uid }) => policies.appliedToQueue(uid)),
});
type Views = Pick<MetadataMachine, 'vhostRecords' | 'access' | 'policies' | 'parameters'> & {
  readonly queues: readonly { readonly uid: number }[];
};
const viewsOf = ({ machine }: Bench): Views => ({
  vhostRecords: () => machine.vhostRecords(),
  access: machine.access,
  policies: machine.policies,
  parameters: machine.parameters,
  queues: [...machine.queues()],
});

const names = ['a', 'b', 'c'];
const [users, vhosts] = [names, ['/', ...names]];

/** Returns any command, usually a valid one. */
function randomCommand(bench: Bench, random: (bound: number) => number): MetadataCommand {
  const { machine } = bench;
  const one = <T>(of: readonly T[]): T => of[random(of.length)]!;
  const [vhost, user, name] = [one(vhosts), one(users), one(names)];
  const isOperator = random(2) === 0;
  const found = () => ({
    version: machine.policies.versionOf(vhost) - (random(8) === 0 ? 1 : 0),
    policy: one([null, ...names]),
    operatorPolicy: one([null, ...names]),
  });
  const uids = Array.from(machine.queues(), ({ uid }) => uid);
  const commands: (() => MetadataCommand)[] = [
    () => setVhost(vhost, { description: one(names), tags: [name], metadata: { [name]: random(3) } }),
    () => setVhost(vhost),
    () => ({ kind: 'setVhostLimit', vhost, name: 'max-queues', value: one([null, -1, 2, 30]) }),
    () => ({ kind: 'setVhostLimit', vhost, name: 'max-connections', value: random(9) }),
    () => deleteVhost(bench, random(3) === 0 ? vhost : one(names)),
    () => setUser(user, { tags: [name], accessKeys: random(3) === 0 ? [{ id: name, sealed: 's' }] : [] }),
    () => setUser(user, { permissions: [{ vhost, configure: name, write: '', read: '' }] }),
    () => ({ kind: 'setUserLimit', user, name: 'max-channels', value: one([null, 7]) }),
    () => ({ kind: 'deleteUser', uid: machine.access.user(user)?.uid ?? 0 }),
    () => setPermission(user, vhost, name),
    () => ({ kind: 'clearPermission', user, vhost }),
    () => ({ kind: 'setTopicPermission', user, vhost, exchange: name, write: name, read: '' }),
    () => ({ kind: 'clearTopicPermission', user, vhost, exchange: one([null, ...names]) }),
    () => setPolicy(name, { vhost, isOperator, definition: { 'max-length': random(9), 'alternate-exchange': name } }),
    () => ({ kind: 'clearPolicy', vhost, name, isOperator }),
    () => {
      const { version, policy, operatorPolicy } = found();
      return applyPolicies(bench, {
        vhost: machine.vhost(vhost)?.uid ?? 9,
        version,
        isLast: random(2) === 0,
        queues: uids.length === 0 ? [] : [[one(uids), policy, operatorPolicy]],
        exchanges: [[one([...names, 'amq.topic']), policy, operatorPolicy]],
      });
    },
    () => ({ kind: 'setParameter', vhost: random(3) === 0 ? null : vhost, component: '', name, value: [name] }),
    () => ({ kind: 'setParameter', vhost, component: 'shovel', name, value: { [name]: null } }),
    () => ({ kind: 'clearParameter', vhost, component: 'shovel', name }),
    () => declareExchange(name, 'fanout', { vhost, autoDelete: random(2) === 0, policies: found() }),
    () => ({ kind: 'deleteExchange', vhost, name, ifUnused: false }),
    () =>
      ({ ...bind(one([...names, 'amq.topic']), random(2) === 0 ? name : `>${name}`, 'k'), vhost }) as MetadataCommand,
    () => ({ kind: 'deleteQueue', uid: random(60) }),
    () => openNode((machine.node(2)?.incarnation ?? 0) + random(2), 2),
  ];
  const declare = () => {
    const incarnation = machine.node(2)?.incarnation ?? 1;
    const exclusive = random(3) === 0 ? owner(random(3), incarnation, 2) : null;
    const queue = declareQueue(one([...names, 'd', 'e', 'f']), { vhost, exclusive });
    return random(6) === 0 ? queue : { ...queue, policies: found() };
  };
  return random(4) === 0 ? declare() : commands[random(commands.length)]!();
}

describe('the state of tenants', () => {
  it('is the same after random commands on a replica that starts from snapshots', () => {
    const random = randomFrom(testSeed);
    const kinds = new Set<string>();
    for (let round = 0; round < 12; round++) {
      // The limits are so low that deleted virtual hosts are removed over many entries.
      const rules = { debtItemsPerEntry: 2, vhostItemsPerEntry: 1 };
      const options = { versions: Array.from({ length: 6 }, () => rules) };
      const [one, other] = [tenantsBench(3, options), tenantsBench(3, options)];
      for (let step = 0; step < 120; step++) {
        const commands = Array.from({ length: 1 + random(3) }, () => randomCommand(one, random));
        const payload = one.payload((builder) => addAll(builder, commands), step + 1, 99, 1);
        for (const { kind } of commands) kinds.add(kind);
        one.entry(payload);
        other.entry(payload);
        const where = `seed ${testSeed}, round ${round}, step ${step}`;
        expect(other.machine.stateHash(), where).toBe(one.machine.stateHash());
        expectWhole(one, where);
        if (random(8) > 0) continue;
        const bytes = bytesOf(one);
        expect(bytesOf(other).equals(bytes), where).toBe(true);
        other.machine.restore(bytes);
        expect(bytesOf(other).equals(bytes), where).toBe(true);
        expect(readAll(viewsOf(other)), where).toEqual(readAll(viewsOf(one)));
      }
      // Deleted objects are removed without further commands.
      for (let entry = 0; one.machine.due === 0; entry++) {
        expect(entry).toBeLessThan(500);
        one.run();
        other.run();
      }
      expect(one.machine.status().queues).toBe([...one.machine.queues()].length);
      expect(bytesOf(other).equals(bytesOf(one)), `seed ${testSeed}, round ${round}`).toBe(true);
    }
    expect(kinds.size).toBeGreaterThan(20);
  });

  it('is covered by the hash: a difference in one field changes it', () => {
    const bench = tenantsBench();
    bench.run(declareQueue('q'), declareExchange('x', 'fanout'), setVhost('w'));
    const password = (hash: string) => ({ password: { hash, algorithm: 'a', scram: null } });
    const limit = (value: number): MetadataCommand => ({
      kind: 'setVhostLimit',
      vhost: 'v',
      name: 'max-queues',
      value,
    });
    const topic = (read: string): MetadataCommand => ({
      kind: 'setTopicPermission',
      user: 'u',
      vhost: 'v',
      exchange: 'x',
      write: '',
      read,
    });
    const parameter = (vhost: string | null, value: number): MetadataCommand => ({
      kind: 'setParameter',
      vhost,
      component: vhost === null ? '' : 'c',
      name: 'n',
      value,
    });
    /** Two commands with the same result for their senders. */
    const pairs: (readonly [MetadataCommand, MetadataCommand])[] = [
      [setVhost('v'), setVhost('y')],
      [setVhost('v', { description: 'd' }), setVhost('v', { description: 'e' })],
      [limit(1), limit(2)],
      [setUser('u'), setUser('z')],
      [setUser('u', password('h')), setUser('u', password('i'))],
      [setPermission('u', 'v'), setPermission('u', 'w')],
      [topic('a'), topic('b')],
      [parameter(null, 1), parameter(null, 2)],
      [parameter('v', 1), parameter('w', 1)],
      [setPolicy('p'), setPolicy('o')],
      [applyPolicies(bench, { queues: [[1, 'p', null]] }), applyPolicies(bench, { queues: [[1, null, 'p']] })],
      [applyPolicies(bench, { exchanges: [['x', 'p', null]] }), applyPolicies(bench)],
      [applyPolicies(bench, { isLast: true }), applyPolicies(bench)],
      [
        { kind: 'deleteUser', uid: 1 },
        { kind: 'deleteUser', uid: 9 },
      ],
      [
        { kind: 'deleteVhost', uid: 3 },
        { kind: 'deleteVhost', uid: 9 },
      ],
    ];
    for (const [command, other] of pairs) {
      const copy = tenantsBench();
      copy.machine.restore(bytesOf(bench));
      Object.assign(copy, { index: bench.index, sequence: bench.sequence });
      const version = bench.machine.policies.versionOf('/');
      const now = (one: MetadataCommand) => (one.kind === 'applyPolicies' ? { ...one, version } : one);
      expect(copy.run(now(other))).toEqual(bench.run(now(command)));
      expect(copy.machine.stateHash(), JSON.stringify(command)).not.toBe(bench.machine.stateHash());
    }
  });
});

/** The visible state is consistent. */
function expectWhole({ machine }: Bench, where: string): void {
  const { access, policies, parameters } = machine;
  for (const { user, vhost } of [...access.permissions(), ...access.topicPermissions()])
    expect([access.user(user) !== undefined, machine.vhostExists(vhost)], where).toEqual([true, true]);
  for (const { vhost } of [...policies.policies(false), ...policies.policies(true), ...parameters.parameters()])
    expect(machine.vhostExists(vhost!), where).toBe(true);
  for (const { name, accessKeys } of access.users())
    for (const { id } of accessKeys) expect(access.userByAccessKey(id)?.name, where).toBe(name);
  for (const queue of machine.queues()) {
    expect(machine.queue(queue.vhost, queue.name), where).toBe(queue);
    expect(machine.route(queue.vhost, '', queue.name, () => ({}))?.shards, where).toEqual([
      { shard: queue.shard, queues: [queue.uid] },
    ]);
  }
  for (const { vhost, destination } of machine.bindings())
    if (destination.kind === 'queue') expect(machine.queue(vhost, destination.name), where).toBeDefined();
}
