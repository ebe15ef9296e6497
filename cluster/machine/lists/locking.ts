// Carries out and answers the operations on locks. Since machine version 24. PURE, without state.

import { ListNote, type LockOperation, lockLength, ProlongFlag } from './command.ts';
import type { ListHost, Run } from './host.ts';
import type { Key } from './keys.ts';
import type { Lock } from './locks.ts';

/** Characters in one answer to `lockNames`, and the work of sorting one name. Rules of state-machine version 36. */
const [namesLengthMax, nameWork] = [32 * 1024, 64];

export const isLocked = (store: ListHost, key: Key): boolean => store.lists.locks.find(key, store.now) !== undefined;

export function carryOutOnLock(run: Run, [kind, [place], milliseconds, number, token]: LockOperation): void {
  const { store, client, keys, queues } = run;
  const { answers } = client;
  const key = keys[place!]!;
  if (kind === 'lockNames') return tellNames(run, key);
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
  if (kind === 'unlock' && number === 1 && store.bounds.flushesLocks) {
    if (lock !== undefined) replaceLock(store, key, null);
    return answers.note(ListNote.number, 1);
  }
  if (lock === undefined && length > 0) return answers.note(ListNote.isList);
  if (kind === 'token') return lock === undefined ? answers.note(ListNote.empty) : tellToken(run, lock.token);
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

function tellNames(run: Run, after: Key): void {
  const { store } = run;
  const { locks } = store.lists;
  const page: string[] = [];
  let length = 0;
  for (const name of locks.namesAfter(after)) {
    if (!isLocked(store, { vhost: after.vhost, name })) continue;
    if ((length += name.length + 1) > namesLengthMax) break;
    page.push(name);
  }
  // Any page may have to sort the names, for example on a replica that has just loaded a snapshot.
  store.lists.spend(nameWork * locks.countIn(after.vhost));
  tellToken(run, Buffer.from(page.join('\n')).toString('latin1'));
}

function tellToken({ store, client: { answers } }: Run, token: string): void {
  const { length } = token;
  const bytes = Buffer.from(`${token}\0\0\0`, 'latin1');
  answers.note(ListNote.token, length);
  for (let at = 0; at < length; at += 4) answers.note(ListNote.number, bytes.readUInt32LE(at));
  store.lists.spend(4 * length);
}
