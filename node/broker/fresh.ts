// Operations on the metadata wait until this node's copy is fresh.

import type { Reply } from './api.ts';
import type { SessionContext } from './context.ts';
import { mayBeApplied, metadataUnavailable, nothingChanged } from './unavailable.ts';

/** Runs an operation now, or when the copy of the metadata is fresh again. If that takes too long, `reply` gets an error. */
export function whenFresh<T>(session: SessionContext, reply: Reply<T>, run: () => void): void {
  if (!session.gate.isShut) return run();
  session.hold({
    run,
    refuse: () => {
      reply({ ok: false, error: metadataUnavailable(nothingChanged) });
      return true;
    },
  });
}

/** Returns a reply that waits until every routing node has this node's metadata: the client may use the queue through any node. */
export function onceVisible<T>({ broker }: SessionContext, reply: Reply<T>): Reply<T> {
  let isKnown: boolean | null = null;
  let tell: (() => void) | null = null;
  broker.cluster.whenVisible((isVisible) => {
    isKnown = isVisible;
    tell?.();
  });
  return (outcome) => {
    tell = () => reply(isKnown === true ? outcome : { ok: false, error: metadataUnavailable(mayBeApplied) });
    if (isKnown !== null) tell();
  };
}
