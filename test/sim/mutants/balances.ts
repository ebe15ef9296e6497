// Bugs in the message balance. The simulation of the whole cluster finds them by its invariant `balance`.

import type { Mutant } from '../museum/mutant.ts';

type Row = Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>;

const rows: readonly Row[] = [
  {
    name: 'trim-is-not-counted',
    mistake: 'the elements that LTRIM removes count under no reason',
    file: 'cluster/machine/lists/operations.ts',
    find: 'store.ledger.remove(queue, Removal.removed_by_client, part.length);',
    replace: '',
    workloads: ['lists'],
  },
  {
    name: 'waiting-dead-letter-is-not-present',
    mistake: 'dead letters that wait for their target are missing from the balance of their queue',
    file: 'cluster/machine/queue/ledger.ts',
    find: ' + letters.waitingIn(uid)',
    replace: '',
    workloads: ['held-letters'],
  },
  {
    name: 'snapshot-forgets-the-balance',
    mistake: 'a shard that is restored from a snapshot counts its received messages from 0',
    file: 'cluster/machine/queue/ledger.ts',
    find: 'this.#received = reader.u64();',
    replace: 'reader.u64();',
  },
];

export const balanceMutants: readonly Mutant[] = rows.map((row) => ({
  ...row,
  pitfall: 'balances',
  simulation: 'cluster',
  nodes: 3,
  seedsMax: 300,
}));
