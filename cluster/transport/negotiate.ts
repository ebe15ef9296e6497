// Runs a handshake over a connection, with a timeout. State owned: the connection, until the outcome is reported or `cancel` is called.
// A certificate that the other side has shown must be for the node that it claims to be; further processes of a node have the node's.
// Invariant: the outcome is reported once; after a failure the connection is closed.

import type { Clock, Connection } from '../ports.ts';
import type { Handshake, HandshakeStep, Identity } from './handshake.ts';
import { refuse } from './handshake.ts';
import type { Lane } from './types.ts';

export type Outcome =
  | { readonly kind: 'open'; readonly peer: Identity; readonly lane: Lane }
  /**
   * `reason` null: the connection broke or came too early, which needs no report. `isByCertificate`: this node refuses the certificate of the other side.
   */
  | {
      readonly kind: 'failed';
      readonly reason: string | null;
      readonly isGone?: boolean;
      readonly isByCertificate?: boolean;
    };

export interface Negotiation {
  /** Closes the connection. No outcome is reported. */
  cancel(): void;
}

/** Sets the connection's handlers. The receiver of `open` must set its own within that call. */
export function negotiate(
  connection: Connection,
  handshake: Handshake,
  clock: Clock,
  milliseconds: number,
  done: (outcome: Outcome) => void,
): Negotiation {
  let isOver = false;
  let isByCertificate = false;
  // Nothing is sent then: the other side may have opened the lane, and would take the text for a frame.
  const timer = clock.after(milliseconds, () => take({ ...refuse('the handshake timed out'), bytes: null }));

  function end(): void {
    isOver = true;
    timer.cancel();
    connection.onData = () => {};
    connection.onClose = () => {};
  }

  function refuseCertificate(reason: string): void {
    isByCertificate = true;
    take(refuse(reason));
  }

  function take(step: HandshakeStep): void {
    if (step.kind === 'wait') return;
    const misnamed = step.kind === 'done' ? nameProblem(connection, step.peer) : null;
    if (misnamed !== null) return refuseCertificate(misnamed);
    if (step.bytes !== null) connection.write([step.bytes]);
    if (step.kind === 'send') return;
    end();
    if (step.kind === 'done') return done({ kind: 'open', peer: step.peer, lane: step.lane });
    connection.close();
    done({ kind: 'failed', reason: step.reason, isGone: step.isGone === true, isByCertificate });
  }

  const { proof } = connection;
  const problem = proof && 'problem' in proof ? proof.problem : null;
  connection.onData = (chunk) => (problem === null ? take(handshake.receive(chunk)) : refuseCertificate(problem));
  connection.onClose = () => {
    end();
    done({ kind: 'failed', reason: null });
  };
  const opening = handshake.start();
  if (opening !== null) connection.write([opening]);
  return {
    cancel() {
      if (isOver) return;
      end();
      connection.close();
    },
  };
}

function nameProblem({ proof }: Connection, { name }: Identity): string | null {
  if (!proof || 'problem' in proof || proof.isFor(name.replace(/\/\d+$/, ''))) return null;
  return `the certificate of ${proof.subject} is not valid for node ${name}`;
}
