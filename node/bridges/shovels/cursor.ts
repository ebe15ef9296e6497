// Where a shovel began, how far it has come, and where `src-delete-after` ends it: for a queue in messages, for a stream in offsets. A shard keeps these numbers
// (`cluster/machine/shard/forwards.ts`).
//
// State owned: the end, once it is known.

import { createHash } from 'node:crypto';
import { isStream, type MetadataView, type ParameterRecord, ResultCode } from '../../../cluster/index.ts';
import { shardUnavailable } from '../../broker/unavailable.ts';
import type { BareRun } from '../work.ts';

/** `source`: tells it from the shovel's other sources. Without a `group`, or for one of streams, which keeps no cursors, it is in one of the first shards. */
export function locateCursor(
  metadata: MetadataView,
  { vhost, name }: ParameterRecord,
  source: unknown,
  group?: number,
) {
  const digest = createHash('sha256')
    .update(JSON.stringify([vhost, name, source]))
    .digest();
  const isElsewhere = group === undefined || isStream(metadata, group);
  return {
    name: digest.toString('base64', 0, 15),
    shard: isElsewhere ? 1 + (digest.readUInt32BE() % metadata.firstShards) : group,
  };
}

/** Names the number with the time at which a shovel first read a stream of another broker. */
export const startedName = 'started';

/** Returns the name of a further number that is stored beside a cursor. */
export const besideCursor = (cursor: string, name: string): string => `${cursor} ${name}`;

export class Cursor {
  readonly name: string;
  readonly shard: number;
  readonly isOfStream: boolean;
  end = Number.POSITIVE_INFINITY;
  readonly #run: BareRun;
  #wanted = 0;
  #repeated = 0;

  /** `source`, `group`: as in `locateCursor`. */
  constructor(run: BareRun, source: unknown, isOfStream: boolean, group: number | undefined) {
    ({ name: this.name, shard: this.shard } = locateCursor(run.node.cluster.metadata, run.parameter, source, group));
    this.#run = run;
    this.isOfStream = isOfStream;
  }

  read(done: (position: number) => void): void {
    this.#set(this.name, 0, 0, done);
  }

  /** For messages that have gone to another broker, and so by no forward. A former runner may have moved the cursor meanwhile. */
  advance(from: number, to: number): void {
    this.#wanted = to;
    this.#set(this.name, from, to, (value) => {
      // Later changes fail as this one has, so one repeat stands for all.
      if (value < to && to > this.#repeated) this.advance(value, (this.#repeated = this.#wanted));
    });
  }

  /** Sets `end`. The first runner of the definition with this serial decides it. */
  proposeEnd(serial: string, end: number, done: () => void): void {
    // One more is stored, because 0 means none.
    this.setOnce(serial, Math.min(end + 1, Number.MAX_SAFE_INTEGER), (stored) => {
      this.end = stored - 1;
      done();
    });
  }

  /** Gives a further number of the shovel this value if it has none, and tells what it has then. */
  setOnce(name: string, to: number, done: (value: number) => void): void {
    this.#set(besideCursor(this.name, name), 0, to, done);
  }

  #set(cursor: string, from: number, to: number, done: (value: number) => void): void {
    const tell = orUnavailable(this.#run, this.shard, done);
    const command = { cursor, from, to, consumer: 0, leases: [], runs: [], ticket: 0 };
    this.#run.node.cluster.pipe(this.shard).forward(this, command, [], (result) => {
      if (result?.code === ResultCode.ok) tell(to);
      else tell(result?.code === ResultCode.outOfOrder ? result.value : undefined);
    });
  }
}

/** Returns a callback for a shard's answer. Without one the work fails. */
export const orUnavailable =
  ({ compartment, fail }: BareRun, shard: number, done: (value: number) => void) =>
  (value: number | undefined): void =>
    compartment.run(() => (value === undefined ? fail(shardUnavailable(shard)) : done(value)));
