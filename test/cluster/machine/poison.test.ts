// Damaged entries: no entry may make a machine throw (A7). An entry that halts one replica halts all of them, again after every restart.

import { describe, expect, it } from 'vitest';
import { batchHeaderBytes, type Origin, OriginKind } from '../../../cluster/machine/batch.ts';
import { BatchBuilder } from '../../../cluster/machine/batch-builder.ts';
import { MetadataMachine } from '../../../cluster/machine/metadata.ts';
import type { MetadataCommand } from '../../../cluster/machine/metadata-types.ts';
import { ShardMachine } from '../../../cluster/machine/shard/shard.ts';
import { since } from '../../../cluster/machine/versions.ts';
import { testSeed } from '../../support/seed.ts';
import { binding, declareExchange, declareQueue, formedOf, openNode } from './metadata/support.ts';
import { setPermission, setPolicy, setUser, setVhost } from './metadata/tenants-support.ts';
import { randomFrom } from './shard/random.ts';
import {
  type Command,
  consume,
  create,
  encode,
  type FurtherCommand,
  fanOut,
  forward,
  metadataOrigin,
  nodeOrigin,
  settle,
} from './shard/support.ts';

const rounds = 2_000;
/** First keep headers whole: an incarnation that is too high ends its pipe for good. */
const firstSpoiled = (round: number) => (round < 0.8 * rounds ? batchHeaderBytes : 0);

/** A batch with every kind of command. Sequences follow each other, so most copies are valid. */
function shardBatch(origin: Origin, sequence: number): Buffer {
  const route = [2, 3].map((group) => [group, [2]] as const);
  const commands: (Command | FurtherCommand)[] =
    origin.kind === OriginKind.node
      ? [
          { kind: 'publish', queues: [1, 2], bytes: 20 },
          consume(sequence, 1, { unsettledMax: 3 }),
          { kind: 'credit', consumer: sequence, unsettledMax: 2, grantedTo: 50 },
          { kind: 'get', consumer: 1_000_000 + sequence, queue: 2, noAck: false },
          { kind: 'part', first: true, bytes: 30 },
          { kind: 'last', queues: [1], bytes: 5 },
          { kind: 'transfer', source: 9, after: sequence - 1, row: sequence, queues: [2], bytes: 4, parts: false },
          forward({
            cursor: `${sequence}`,
            to: 1,
            consumer: sequence,
            leases: [[1, 1]],
            runs: [[1, route]],
            ticket: 7,
          }),
          { kind: 'publish', queues: [0], bytes: 6 },
          { kind: 'part', first: true, bytes: 30 },
          fanOut([30], [1, ...route], [1, [3, [1]]]),
          { kind: 'last', queues: [0], bytes: 0 },
          { kind: 'last', queues: [0], bytes: 3 },
          { kind: 'cancel', consumer: Math.max(0, sequence - 3), returnLeases: true },
          { kind: 'purge', queue: 2 },
          { kind: 'remove', queue: 3, ifEmpty: true, ifUnused: true },
        ]
      : [
          { kind: 'changes', version: 5 + sequence, changes: [create(5 + sequence, 5 + sequence)] },
          { kind: 'suspect', node: 1, incarnation: 1, suspected: sequence % 2 === 0 },
          { kind: 'route', json: '{"first":0,"letters":[[[2,[7]]]]}' },
          { kind: 'done', target: 2, row: 1 },
        ];
  const settles =
    origin.kind === OriginKind.node
      ? [settle('discard', Math.max(0, sequence - 1), 1, 2), settle('requeue', 1, 1, 9)]
      : [];
  return encode({ origin, sequence, acknowledged: Math.max(0, sequence - 2), settles, commands });
}

/** Changes up to three bytes from `first` on, or cuts the end, or changes nothing. */
function spoil(payload: Buffer, first: number, random: (bound: number) => number): Buffer {
  const bytes = Buffer.from(payload);
  for (let count = random(4); count > 0; count--) {
    const at = first + random(bytes.length - first);
    bytes[at] = random(3) === 0 ? random(256) : bytes[at]! ^ (1 << random(8));
  }
  return random(20) === 0 ? bytes.subarray(0, random(bytes.length + 1)) : bytes;
}

describe('damaged entries', () => {
  it.each([1, since.shovels, since.notifications])(
    'have the same effect on all replicas of a shard of version %i',
    (machineVersion) => {
      const random = randomFrom(testSeed);
      const replicas = [new ShardMachine(3), new ShardMachine(3)];
      const origins = [nodeOrigin(1), nodeOrigin(2), metadataOrigin];
      let index = 0;
      const apply = (payload: Buffer) => {
        index++;
        const stamp = random(4) === 0 ? random(1_000_000) : index;
        for (const machine of replicas) machine.apply({ index, term: 1, stamp, machineVersion, payload });
      };
      const further = { 'x-dead-letter-exchange': 'dlx', 'x-message-ttl': 50 };
      const changes = [create(1, 1), create(2, 2, false, further), create(3, 3, true)];
      apply(
        encode({
          origin: metadataOrigin,
          sequence: 1,
          acknowledged: 0,
          settles: [],
          commands: [{ kind: 'changes', version: 3, changes }],
        }),
      );
      for (let round = 0; round < rounds; round++) {
        const origin = origins[random(origins.length)]!;
        // Sequence by the machine's state: unrecognisable batches are sent again, and some come too early.
        const last =
          origin.kind === OriginKind.node ? replicas[0]!.lastSequence({ node: origin.id, incarnation: 1 }) : round;
        const sequence = random(30) === 0 ? last + 2 : last + 1;
        apply(spoil(shardBatch(origin, sequence), firstSpoiled(round), random));
        if (round % 500 === 0) for (const machine of replicas) machine.validate();
      }
      for (const machine of replicas) machine.validate();
      expect(replicas[0]!.refusals.malformed, `seed ${testSeed}`).toBeGreaterThan(rounds / 20);
      expect(replicas[0]!.stateHash(), `seed ${testSeed}`).toBe(replicas[1]!.stateHash());
    },
  );

  it('have the same effect on all replicas of the metadata', () => {
    const random = randomFrom(testSeed);
    const options = { shards: 4, initial: formedOf(3) };
    const replicas = [new MetadataMachine(options), new MetadataMachine(options)];
    const builder = new BatchBuilder(1024);
    let [index, incarnation, admitted] = [0, 1, 0];
    const commands = (round: number): MetadataCommand[] => [
      openNode(incarnation, 1 + random(3)),
      declareQueue(`q${round % 50}`, { autoDelete: round % 2 === 0, arguments: { 'x-expires': round } }),
      declareExchange(`x${round % 20}`, round % 2 === 0 ? 'topic' : 'headers'),
      { kind: 'bind', ...binding(`x${random(20)}`, `q${random(50)}`, 'a.#.b', { 'x-match': 'any', k: round }) },
      { kind: 'bind', ...binding(`x${random(20)}`, `>x${random(20)}`) },
      { kind: 'unbind', ...binding(`x${random(20)}`, `q${random(50)}`, 'a.#.b') },
      { kind: 'deleteQueue', uid: random(200) },
      { kind: 'deleteExchange', vhost: '/', name: `x${random(20)}`, ifUnused: round % 3 === 0 },
      { kind: 'shardApplied', shard: 1 + random(4), version: index },
      setVhost(`v${random(3)}`, { description: 'd', tags: ['t'], metadata: { [`m${round}`]: [round, null] } }),
      { kind: 'deleteVhost', uid: random(50) },
      setUser(`u${random(3)}`, { password: { hash: 'h', algorithm: 'a', scram: null }, accessKeys: [] }),
      setPermission(`u${random(3)}`, `v${random(3)}`),
      setPolicy(`p${random(3)}`, { priority: round }),
      {
        kind: 'applyPolicies',
        vhost: 1,
        version: index,
        isLast: true,
        queues: [[random(200), 'p1', null]],
        exchanges: [],
      },
      { kind: 'setParameter', vhost: '/', component: 'c', name: 'n', value: { round } },
    ];
    for (let round = 0; round < rounds; round++) {
      for (const command of commands(round)) if (random(3) === 0) builder.addMetadata(JSON.stringify(command));
      const pipe = { node: 1, incarnation };
      const last = replicas[0]!.lastSequence(pipe);
      const payload = spoil(builder.seal(nodeOrigin(1, incarnation), last + 1, 0, last), firstSpoiled(round), random);
      index++;
      const machineVersion = since.tenants;
      for (const machine of replicas) machine.apply({ index, term: 1, stamp: index, machineVersion, payload });
      if (replicas[0]!.lastSequence(pipe) > last) admitted++;
      // The damaged batch may have fenced its own incarnation, by one changed digit.
      if (replicas[0]!.isFenced(pipe)) incarnation++;
    }
    expect(admitted, `seed ${testSeed}`).toBeGreaterThan(rounds / 4);
    expect(replicas[0]!.stateHash(), `seed ${testSeed}`).toBe(replicas[1]!.stateHash());
  });
});
