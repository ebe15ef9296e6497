// Keeps `guest` on this machine while its stored password is the one that all know, however it logs in.
//
// State owned: the hash that was looked at last, and the result.

import type { AccessView } from '../../cluster/index.ts';
import type { LoopbackUsers } from './logins.ts';
import { isPasswordSync } from './passwords.ts';

const guest = 'guest';

export function wellKnownGuest(access: () => AccessView): LoopbackUsers {
  let last = { hash: '', isWellKnown: false };
  return {
    includes(user) {
      const stored = user === guest ? (access().user(guest)?.password ?? null) : null;
      if (stored === null) return false;
      // A login needs the answer at once. This takes one hash after a start, and one after each change of that password.
      if (stored.hash !== last.hash) last = { hash: stored.hash, isWellKnown: isPasswordSync(guest, stored) };
      return last.isWellKnown;
    },
  };
}
