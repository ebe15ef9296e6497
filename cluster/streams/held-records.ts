// Gathers the records of one read so that they keep little memory alive beside their own bytes. A reader holds them for as long as its client takes.
//
// A record is a view of its entry, or of a piece of a log file. Those of a quiet stream lie among the records of busy ones, and would keep megabytes alive.

import type { StreamRecord } from './api.ts';

/** Records may keep this many times their bytes alive, and those of one read `slackBytes` more. */
const aliveFactorMax = 2;
/** A usual entry, so that a reader at the end of a stream has nothing copied. */
const slackBytes = 256 * 1024;

export class HeldRecords {
  readonly records: StreamRecord[] = [];
  #slackLeft = slackBytes;

  /** Copies the records if too much of their memory is other bytes. */
  add(records: readonly StreamRecord[]): this {
    let [bytes, alive] = [0, 0];
    let memory: ArrayBufferLike | null = null;
    for (const { message } of records) {
      bytes += message.bodyEnd - message.keyStart;
      if (message.payload.buffer === memory) continue;
      memory = message.payload.buffer;
      alive += memory.byteLength;
    }
    const excess = Math.max(0, alive - aliveFactorMax * bytes);
    const fits = excess <= this.#slackLeft;
    if (fits) this.#slackLeft -= excess;
    for (const record of fits ? records : copiesOf(records, bytes)) this.records.push(record);
    return this;
  }
}

function copiesOf(records: readonly StreamRecord[], bytes: number): StreamRecord[] {
  const payload = Buffer.allocUnsafeSlow(bytes);
  let end = 0;
  return records.map(({ offset, time, message }) => {
    const { flags, keyStart, propertiesStart, bodyStart, bodyEnd, before } = message;
    const shift = end - keyStart;
    end += message.payload.copy(payload, end, keyStart, bodyEnd);
    const copy = {
      payload,
      flags,
      keyStart: keyStart + shift,
      propertiesStart: propertiesStart + shift,
      bodyStart: bodyStart + shift,
      bodyEnd: end,
      before,
    };
    return { offset, time, message: copy };
  });
}
