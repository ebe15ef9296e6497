// Messages that a shard publishes for connections that have ended, also with their node: MQTT's wills. They wait beside the last values of their virtual
// host, so that one entry can retain a will and send it on its way. Since machine version 22. PURE.
//
//   held by its connection ──► due, after its delay ──► a last value, if it is retained, and a letter that the leader routes
//              └─ dropped: by its connection, or while it is delayed by a successor that resumes the session
//
// State owned: a row for each name of a client; the times of those that are due.
//
// Invariant: rows never change, so a list of them is an image.

import type { ByteReader, Steps } from '../bytes.ts';
import { ListImage, type Sections } from '../images.ts';
import type { LiveCounts } from '../messages/live.ts';
import { Deadlines } from './sorted-keys.ts';

export interface Will {
  /** The hash of the client's name. */
  readonly name: string;
  readonly index: number;
  readonly ordinal: number;
  /** Bytes of the body. */
  readonly bytes: number;
  readonly node: number;
  /** Tells the connection from others of its node. */
  readonly connection: number;
  /** When the connection began, by the clock of its node. */
  readonly since: number;
  /** Milliseconds between the end of the connection and the message. */
  readonly delay: number;
  /** The stamp at which it is published; 0: its connection lasts. */
  readonly due: number;
  /** As in `Extras`; 0: it is not retained. */
  readonly lastValuesMax: number;
  /** The routing key of a retained will. */
  readonly key: string;
  /** Milliseconds for which it stays a last value; 0: for ever. */
  readonly lifetime: number;
  /** Identifies the will's user for the broker's permission checks. The state machine does not interpret the text. Since version 36. */
  readonly author?: string;
}

export class Wills {
  readonly #rows = new Map<string, Will>();
  readonly #deadlines = new Deadlines();

  get size(): number {
    return this.#rows.size;
  }

  /** Infinity: no will is due. */
  get due(): number {
    return this.#deadlines.time;
  }

  /** The will that is due next. There must be one. */
  get first(): Will {
    return this.#rows.get(this.#deadlines.key)!;
  }

  get(name: string): Will | undefined {
    return this.#rows.get(name);
  }

  set(will: Will): void {
    this.delete(will.name);
    this.#rows.set(will.name, will);
    if (will.due > 0) this.#deadlines.add(will.due, will.name);
  }

  delete(name: string): void {
    const due = this.#rows.get(name)?.due ?? 0;
    this.#rows.delete(name);
    if (due > 0) this.#deadlines.delete(due, name);
  }

  /** In the order of their last changes. */
  rows(): Will[] {
    return [...this.#rows.values()];
  }

  capture(sections: Sections): void {
    sections.bytes.u32(this.size);
    const image = new ListImage(this.rows(), (writer, will) => {
      writer.reference(will.index, will.ordinal, will.bytes);
      // Names are base64 and contain no space. So the author can follow the name, and wills without one keep the format of earlier versions.
      writer.text(will.author === undefined ? will.name : `${will.name} ${will.author}`);
      writer.text(will.key);
      for (const number of [
        will.node,
        will.connection,
        will.since,
        will.delay,
        will.due,
        will.lastValuesMax,
        will.lifetime,
      ])
        writer.u64(number);
    });
    sections.add(image);
  }

  captureReferences(sections: Sections): void {
    sections.add(new ListImage(this.rows(), (writer, will) => writer.reference(will.index, will.ordinal, will.bytes)));
  }

  /** Restores into an empty object, and counts each message as live. */
  *restore(reader: ByteReader, live: LiveCounts): Steps {
    for (let left = reader.u32(); left > 0; left--) {
      if (reader.isTired) yield;
      reader.reference();
      const { index, ordinal, bytes } = reader;
      const [named, key, node, connection, since] = [
        reader.text(),
        reader.text(),
        reader.u64(),
        reader.u64(),
        reader.u64(),
      ];
      const [delay, due, lastValuesMax, lifetime] = [reader.u64(), reader.u64(), reader.u64(), reader.u64()];
      const space = named.indexOf(' ');
      const names = space < 0 ? { name: named } : { name: named.slice(0, space), author: named.slice(space + 1) };
      this.set({ ...names, index, ordinal, bytes, node, connection, since, delay, due, lastValuesMax, key, lifetime });
      live.add(index);
    }
  }
}
