// A source that does not read hears no heartbeats. So a second connection asks whether its queue still has a consumer, before that queue expires.
//
// State owned: that connection.

import type { Timer } from '../../../cluster/index.ts';
import type { Connection } from '../remote/connection.ts';
import { Peer } from '../remote/peer.ts';
import { countReady } from '../remote/topology.ts';
import type { Remote } from '../remote/uris.ts';
import type { BareRun } from '../work.ts';

const nothing = () => {};

/** Begins after a while, since most pauses are short. Returns a function that ends it. */
export function checkConsumer(run: BareRun, remote: Remote, queue: string, hasNone: () => void): () => void {
  let timer: Timer | undefined;
  let isOver = false;
  const later = (task: () => void) => {
    timer?.cancel();
    timer = run.after(run.node.options.patienceMilliseconds, task);
  };
  const ask = (connection: Connection) =>
    countReady(connection, queue, (_ready, consumers) => {
      if (isOver) return;
      later(() => ask(connection));
      if (consumers === 0) hasNone();
    });
  const peer = new Peer(run, remote, {
    opened: ask,
    keeps: () => false,
    message: nothing,
    read: nothing,
    closed: nothing,
  });
  later(() => peer.start());
  return () => {
    isOver = true;
    timer?.cancel();
    peer.stop(nothing);
  };
}
