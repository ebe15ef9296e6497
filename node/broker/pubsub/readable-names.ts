// Sorts names of channels by whether a user may read them. There can be so many that this takes seconds. No state.

import type { KeyFilter } from '../../access/principal.ts';
import type { SessionContext } from '../context.ts';
import type { Pacer } from '../pacer.ts';
import { weightOf } from '../rights.ts';

export type Sorted = Readonly<Record<'allowed' | 'refused', readonly string[]>>;

/** The result holds for the filter that `reader` has when `done` is called. That call never comes if the session ends. */
export function sortNames(
  session: SessionContext,
  pacer: Pacer,
  reader: { readonly readable: KeyFilter | null },
  names: readonly string[],
  done: (sorted: Sorted) => void,
): void {
  let sorted: Record<keyof Sorted, string[]>;
  function* steps(): Generator<number> {
    let filter: KeyFilter | null;
    do {
      filter = reader.readable;
      sorted = { allowed: [], refused: [] };
      for (const name of names) {
        if (!session.isOpen || filter !== reader.readable) break;
        sorted[filter?.matches(name) === false ? 'refused' : 'allowed'].push(name);
        yield filter === null ? 0 : weightOf(filter);
      }
    } while (filter !== reader.readable);
  }
  pacer.run(steps(), () => session.isOpen && session.attempt(() => done(sorted)));
}
