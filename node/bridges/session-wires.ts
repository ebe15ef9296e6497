// The wires of one session of a bridge. Their events run in its compartment, and they end with it, also after a bug.
//
// State owned: the open wires.

import type { Compartment } from '../base/bulkhead.ts';
import type { Wire, WireEvents, WirePlace, Wires } from './ports.ts';

export class SessionWires {
  readonly #wires: Wires;
  readonly #vhost: string;
  readonly #compartment: Compartment;
  readonly #open = new Set<Wire>();

  constructor(wires: Wires, vhost: string, compartment: Compartment) {
    this.#wires = wires;
    this.#vhost = vhost;
    this.#compartment = compartment;
  }

  /** The caller closes the wire also after its event `closed`. */
  readonly dial = (place: WirePlace, events: WireEvents): Wire => {
    const wire = this.#wires.open(place, this.#vhost, {
      data: (chunk) => this.#compartment.run(() => events.data(chunk)),
      closed: (reason, isForbidden) => this.#compartment.run(() => events.closed(reason, isForbidden)),
    });
    this.#open.add(wire);
    return {
      get isOwn() {
        return wire.isOwn === true;
      },
      get unsentBytes() {
        return wire.unsentBytes;
      },
      write: (pieces) => wire.write(pieces),
      pause: (isPaused) => wire.pause(isPaused),
      close: () => this.#open.delete(wire) && wire.close(),
    };
  };

  close(): void {
    for (const wire of this.#open) wire.close();
    this.#open.clear();
  }
}
