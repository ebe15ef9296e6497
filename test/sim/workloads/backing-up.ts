// Backs up a queue, a compacted stream and a stream with a limit while clients use them, again and again. Each backup is restored under other names,
// and each copy must show its original at one moment of that backup (`node/docs/operations/backup.md`).

import type { Contents } from '../../../node/backup/contents.ts';
import { readContents } from '../../../node/backup/manifest.ts';
import { CutEnded } from '../../../node/backup/site.ts';
import type { ObjectStore } from '../../../node/backup/stores/store.ts';
import { prune } from '../../../node/backup/upkeep.ts';
import type { MetadataRow } from '../../../node/base/saved-metadata.ts';
import type { GroupSlot } from '../../../node/broker/consumer-groups/api.ts';
import type { Original } from '../backups/moment.ts';
import { operatorWorkload } from '../backups/operator.ts';
import { OriginalQueue } from '../backups/queue.ts';
import { ask, declare, fail, find, Interruption, remove, sleep } from '../backups/requests.ts';
import { backUp, silent } from '../backups/source.ts';
import { createMemoryStore } from '../backups/store.ts';
import { OriginalStream, readersGroup } from '../backups/stream.ts';
import { restoreFrom } from '../backups/target.ts';
import type { WorkloadContext } from '../workload.ts';

const backupsMin = 2;
const streamTerms = {
  compacted: { 'x-compact-after': 0, 'x-tombstone-age': 2_000 },
  limited: { 'x-max-length-bytes': 30_000 },
};

export const backingUp = operatorWorkload('backing-up', (context) => new Operator(context));

class Operator {
  /** The faults have ended, and the clients pause. */
  isCalm = false;
  readonly #context: WorkloadContext;
  readonly #store: ObjectStore;
  readonly #originals: Original[] = [];
  #last: Contents | null = null;
  #backups = 0;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#store = createMemoryStore(context);
  }

  async run(): Promise<void> {
    const context = this.#context;
    const slot = await ask<GroupSlot>(context, (cluster, { consumerGroups }) =>
      !context.world.hasNewFeatures(cluster.node)
        ? undefined
        : new Promise((done) =>
            consumerGroups.slotOf('/', readersGroup, (found) =>
              done(found === null || found === 'no-room' ? undefined : found),
            ),
          ),
    );
    this.#originals.push(new OriginalQueue(context, await declare(context, `${context.name}-q`, {})));
    for (const [name, terms] of Object.entries(streamTerms)) {
      const record = await declare(context, `${context.name}-${name}`, { 'x-queue-type': 'stream', ...terms });
      this.#originals.push(new OriginalStream(context, record, slot));
    }
    context.repeat(
      () => (this.isCalm ? null : context.between(10, 150)),
      () => context.pick(this.#originals).step(),
    );
    while (!this.isCalm || this.#backups < backupsMin) {
      await sleep(context, context.between(200, 2_000));
      await this.#round();
    }
    for (const { record } of this.#originals) await remove(context, record);
  }

  async #round(): Promise<void> {
    const context = this.#context;
    const { clock, trace } = context.world;
    const checks = await Promise.all(this.#originals.map((original) => original.observe()));
    const [began, mayFail] = [clock.now(), !this.isCalm];
    const manifest = await backUp(context, this.#store, this.#ownRows).catch((error: Error) => {
      const isNamed = error instanceof Interruption || error instanceof CutEnded;
      if (!isNamed || !mayFail) throw error;
      trace.line(context.name, `a backup fails: ${error.message}`);
    });
    if (manifest === undefined) return;
    const period = { began, ended: clock.now() };
    this.#backups++;
    trace.line(context.name, `backup ${manifest.id} is complete, in ${manifest.objects.length} objects`);
    if (context.oneIn(2)) await prune(this.#store, { keep: 1, since: Infinity, now: clock.wall(), isDryRun: false });
    const contents = await readContents(this.#store, null, manifest);
    this.#checkIncrement(contents);
    const checkCopy = async ({ record: { name } }: Original, at: number) => {
      const as = `${name}-copy${this.#backups}`;
      await restoreFrom(context, this.#store, contents, { vhost: '/', queue: name, as }, { ...silent, note: fail });
      const copy = await find(context, as);
      const problem = await checks[at]!(copy, period);
      if (problem !== null) fail(`${as}, restored from ${manifest.id}: ${problem}`);
      trace.line(context.name, `${as} is as its original was`);
      await remove(context, copy);
    };
    await Promise.all(this.#originals.map(checkCopy));
  }

  /** Leaves out the queues of other workloads, and the limits of streams, so that a copy stays as it was restored. */
  readonly #ownRows = (rows: MetadataRow[]): MetadataRow[] =>
    rows.flatMap((row) => {
      if (row.kind !== 'queue' || !this.#originals.some(({ record }) => record.uid === row.uid)) return [];
      return { ...row, arguments: row.topic === undefined ? {} : { 'x-queue-type': 'stream' } } as MetadataRow;
    });

  /** A backup does not copy published records that the last one has. */
  #checkIncrement(contents: Contents): void {
    for (const { uid, name, records } of contents.streams) {
      const known = this.#last?.streams.find((stream) => stream.uid === uid)?.next ?? 0;
      for (const { first, clean, blob } of records)
        if (clean === undefined && first < known && blob.some(([object]) => object.startsWith(contents.id)))
          fail(`backup ${contents.id} has copied record ${first} of ${name} again`);
    }
    this.#last = contents;
  }
}
