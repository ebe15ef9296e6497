// Carries out and answers the operations on locks. Since machine version 24. PURE, without state.

import { ListNote, type LockOperation, lockLength, ProlongFlag } from './command.ts';
import type { ListHost, Run } from './host.ts';
import type { Key } from './keys.ts';
import type { Lock } from './locks.ts';

export const isLocked = (store: ListHost, key: Key): boolean => store.lists.locks.find(key, store.now) !== undefined;

export function carryOutOnLock(run: Run, [kind, [place], milliseconds, number, token]: LockOperation): void {
  const { store, client, keys, queues } = run;
  const { answers } = client;
  const key = keys[place!]!;
  const lock = store.lists.locks.find(key, store.now);
  const queue = queues[place!];
  const length = queue === undefined ? 0 : queue.ready + queue.reserved;
  if (kind === 'type') return answers.note(ListNote.number, lock === undefined ? length : lockLength);
  if (kind === 'lock') {
    if (lock !== undefined || length > 0) return answers.note(ListNote.empty);
    if (!store.lists.locks.hasRoom(key.vhost, number, store.now)) return answers.note(ListNote.crowded);
    replaceLock(store, key, { ...key, token, until: milliseconds && store.now + milliseconds });
    return answers.note(ListNote.number, 1);
  }
  if (lock === undefined && length > 0) return answers.note(ListNote.isList);
  if (kind === 'token') return tellToken(run, lock);
  const isOwn = lock?.token === token && (kind === 'unlock' || lock.until > 0 || (number & ProlongFlag.ifTimed) === 0);
  answers.note(ListNote.number, isOwn ? 1 : 0);
  if (!isOwn) return;
  const until = Math.min(
    ((number & ProlongFlag.adds) === 0 ? store.now : lock.until) + milliseconds,
    Number.MAX_SAFE_INTEGER,
  );
  if (kind === 'prolong' && until > store.now) replaceLock(store, key, { ...lock, until });
  else if (kind === 'unlock' || (number & ProlongFlag.neverEnds) === 0) replaceLock(store, key, null);
}

export function replaceLock(store: ListHost, key: Key, lock: Lock | null): void {
  if (lock === null) store.lists.locks.delete(key);
  else store.lists.locks.set(lock);
  store.lists.clients.disturb(key);
  store.fold(lock?.until ?? 1);
}

function tellToken({ store, client: { answers } }: Run, lock: Lock | undefined): void {
  if (lock === undefined) return answers.note(ListNote.empty);
  const { length } = lock.token;
  const bytes = Buffer.from(`${lock.token}\0\0\0`, 'latin1');
  answers.note(ListNote.token, length);
  for (let at = 0; at < length; at += 4) answers.note(ListNote.number, bytes.readUInt32LE(at));
  store.lists.spend(4 * length);
}
