// Bugs in lists and their transactions. The simulation of the whole cluster hunts them, in the runs with clients of Redis.

import type { Mutant } from '../museum/mutant.ts';

type Row = Omit<Mutant, 'simulation' | 'seedsMax' | 'pitfall'>;

const rows: readonly Row[] = [
  {
    name: 'pop-prefers-the-last-list',
    mistake: 'a pop from several lists takes from the last one that has elements',
    file: 'cluster/machine/lists/operations.ts',
    find: 'keys.findIndex(',
    replace: 'keys.findLastIndex(',
  },
  {
    name: 'pop-names-the-first-list',
    mistake: 'a pop from several lists names the first one, wherever its element was',
    file: 'cluster/machine/lists/operations.ts',
    find: 'note(ListNote.popped, place)',
    replace: 'note(ListNote.popped, 0)',
  },
  {
    name: 'served-pop-goes-on-waiting',
    mistake: 'a pop that one list has served takes from the next one too',
    file: 'cluster/machine/lists/lists.ts',
    find: 'this.clients.endWait(client); carryOut(run, operation);',
    replace: 'carryOut(run, operation);',
  },
  {
    name: 'move-takes-the-wrong-end',
    mistake: 'LMOVE takes from the end at which it should put',
    file: 'cluster/machine/lists/operations.ts',
    find: 'take(source, from)',
    replace: 'take(source, to)',
  },
  {
    name: 'move-is-returned-like-a-pop',
    mistake: 'an element returns to the source of its LMOVE if the client has left',
    file: 'cluster/machine/lists/operations.ts',
    find: 'copy(run, element); if (source === target)',
    replace:
      'store.messages.retain(element.index, element.ordinal); source.unsettled++; source.bytes += element.bytes; client.answers.popped({ ...element }, source.uid, from); if (source === target)',
  },
  {
    name: 'waiter-is-served-within-exec',
    mistake: 'a waiting client takes an element between two commands of a transaction',
    file: 'cluster/machine/lists/lists.ts',
    find: 'of operations) carryOut(run, operation);',
    replace: 'of operations) { carryOut(run, operation); store.assignment.assign(); }',
  },
  {
    name: 'exec-is-sent-in-pieces',
    mistake: 'each command of a transaction is carried out by itself',
    file: 'node/doors/redis/connection.ts',
    find: '.push(transaction);',
    replace: '.push(...transaction.requests.map((request) => ({ ...transaction, requests: [request] })));',
  },
  {
    name: 'watch-compares-only-lengths',
    mistake: 'WATCH misses a change that leaves the list as long as it was',
    file: 'cluster/machine/lists/ends.ts',
    find: 'store.lists.clients.disturb(queue);',
    replace: '',
  },
  {
    name: 'watch-ends-with-the-next-command',
    mistake: 'a command between WATCH and EXEC ends the watch',
    file: 'cluster/machine/lists/lists.ts',
    find: 'if (!command.watches)',
    replace: 'if (command.waits || !command.watches)',
  },
  {
    name: 'unsent-element-does-not-return',
    mistake: 'the element of a client that has hung up is dropped',
    file: 'cluster/machine/lists/lists.ts',
    find: 'Number.POSITIVE_INFINITY, false',
    replace: 'Number.POSITIVE_INFINITY, true',
  },
  {
    name: 'ended-node-keeps-its-elements',
    mistake: 'elements that were popped for a dead node do not return',
    file: 'cluster/machine/queue/store.ts',
    find: 'this.lists.end(client);',
    replace: '{ this.lists.settle(client, Infinity, true); this.lists.end(client); }',
  },
  {
    name: 'sent-element-returns',
    mistake: 'an element that its client has got returns when the connection ends',
    file: 'node/broker/lists/link.ts',
    find: 'this.#unsent.shift();',
    replace: '',
  },
];

export const listMutants: readonly Mutant[] = rows.map((row) => ({
  ...row,
  pitfall: 'lists',
  simulation: 'cluster',
  nodes: 3,
  workloads: ['lists'],
  seedsMax: 300,
}));
