// Lets the bytes of a WebSocket wait among its listener's handshakes until the login. `ws` parses each chunk at once, and one chunk can hold ten
// thousand pings that no protocol sees. It has no hook before that, so the socket's events are held back.
//
// State owned: the bytes so far, and the number of events that wait. Invariant: they keep their order.

import type { Socket } from 'node:net';
import type { Handshakes } from '../listener/handshakes.ts';

/** A byte of pings, with their pongs, takes as long as this many of another handshake. */
const pingWeight = 8;

export class EarlyEvents {
  isLoggedIn = false;
  /** The socket must be paused while events wait. */
  waiting = 0;

  /** `changed`: `waiting` has changed. */
  constructor(socket: Socket, handshakes: Handshakes, changed: () => void) {
    const emit = socket.emit.bind(socket);
    // All bytes so far count, because TLS makes a chunk of each small record.
    let bytes = 0;
    socket.emit = (event: string, ...given: unknown[]) => {
      if (event !== 'data' && event !== 'end' && event !== 'close') return emit(event, ...given);
      // At the close `ws` parses all that a paused socket has buffered.
      bytes += pingWeight * (event === 'data' ? (given[0] as Buffer).length : socket.readableLength);
      if (this.waiting === 0 && (this.isLoggedIn || handshakes.admit(bytes))) return emit(event, ...given);
      this.waiting++;
      changed();
      handshakes.wait(bytes, () => {
        this.waiting--;
        emit(event, ...given);
        changed();
      });
      return true;
    };
  }
}
