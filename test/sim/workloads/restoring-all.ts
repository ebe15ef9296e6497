// Backs up the entire cluster while messages move between its shards, deletes everything, and restores it, again and again. It must run alone.
//
//   publisher → first → (dead letter) → second → (dead letter) → inbox → (a client) → done
//
// A backup must have each message that was confirmed before it began: once, unless the client has begun to move it. A backup of the restored cluster
// must have the same messages and the same metadata.

import { isDeepStrictEqual } from 'node:util';
import { framesIn, type MetadataCommand, messageOf, type QueueRecord, ResultCode } from '../../../cluster/index.ts';
import type { Contents } from '../../../node/backup/contents.ts';
import { readContents } from '../../../node/backup/manifest.ts';
import { readBlob } from '../../../node/backup/pieces.ts';
import { CutEnded } from '../../../node/backup/site.ts';
import type { ObjectStore } from '../../../node/backup/stores/store.ts';
import type { LeasedMessage } from '../../../node/broker/api.ts';
import { newMessage } from '../../support/new-message.ts';
import { operatorWorkload } from '../backups/operator.ts';
import { inSession, numberOf } from '../backups/queue.ts';
import { ask, askOnce, declare, fail, find, Interruption, sleep } from '../backups/requests.ts';
import { backUp, silent } from '../backups/source.ts';
import { createMemoryStore } from '../backups/store.ts';
import { restoreFrom } from '../backups/target.ts';
import { bodyOf, messageId } from '../bodies.ts';
import type { WorkloadContext } from '../workload.ts';

const passingTo = (queue: string) => ({
  'x-message-ttl': 20,
  'x-dead-letter-exchange': '',
  'x-dead-letter-routing-key': queue,
});
const queues = { first: passingTo('second'), second: passingTo('inbox'), inbox: {}, done: { tag: { bytes: 'AAE=' } } };
const leaseTerms = { count: 4, bytesMax: 1e6, waitMilliseconds: 0, leaseMilliseconds: 10_000 };

export const restoringAll = operatorWorkload('restoring-all', (context) => new Operator(context));

class Operator {
  isCalm = false;
  readonly #context: WorkloadContext;
  readonly #store: ObjectStore;
  /** The numbers of the messages that the cluster must have. */
  #confirmed = new Set<number>();
  /** The messages that the client has begun to move. */
  readonly #moved = new Set<number>();
  #sent = 0;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#store = createMemoryStore(context);
  }

  async run(): Promise<void> {
    for (const [name, table] of Object.entries(queues).reverse()) await declare(this.#context, name, table);
    // The uids of the virtual hosts have a gap.
    for (const name of ['gone', 'tenant']) await this.#change({ kind: 'setVhost', name, description: name });
    await this.#deleteVhost('gone');
    do await this.#round();
    while (!this.isCalm);
    await this.#destroy();
  }

  async #round(): Promise<void> {
    const context = this.#context;
    let isBusy = true;
    const [first, done] = [await find(context, 'first'), await find(context, 'done')];
    const repeat = async (act: () => Promise<unknown>) => {
      while (isBusy) await act().then(() => sleep(context, context.between(1, 30)));
    };
    const clients = [() => this.#publishNew(first), () => this.#publishNew(first), () => this.#move(done)].map(repeat);
    await sleep(context, context.between(200, 1_000));
    const due = [...this.#confirmed];
    const saved = await this.#backUp();
    isBusy = false;
    await Promise.all(clients);
    const numbers = await this.#numbersIn(saved);
    const lacking = due.find((number) => !numbers.includes(number));
    if (lacking !== undefined) fail(`backup ${saved.id} lacks message ${lacking}`);
    const twice = numbers.find((number, at) => numbers[at - 1] === number && !this.#moved.has(number));
    if (twice !== undefined) fail(`backup ${saved.id} has message ${twice} twice`);
    await this.#destroy();
    await restoreFrom(context, this.#store, saved, null, silent);
    const restored = await this.#backUp();
    if (!isDeepStrictEqual(await this.#numbersIn(restored), numbers))
      fail(`the restore of ${saved.id} has other messages`);
    if (!isDeepStrictEqual(comparable(restored), comparable(saved)))
      fail(`the restore of ${saved.id} has other metadata`);
    context.world.trace.line(context.name, `${saved.id} is restored, with ${numbers.length} messages`);
    this.#confirmed = new Set(numbers);
  }

  async #backUp(): Promise<Contents> {
    for (;;) {
      const mayFail = !this.isCalm;
      try {
        return await readContents(this.#store, null, await backUp(this.#context, this.#store));
      } catch (error) {
        if (!mayFail || !(error instanceof Interruption || error instanceof CutEnded)) throw error;
      }
    }
  }

  /** Ascending. */
  async #numbersIn({ queues: saved }: Contents): Promise<number[]> {
    const numbers: number[] = [];
    for (const { blob } of saved.flatMap(({ messages }) => messages))
      for (const frame of framesIn(await readBlob(this.#store, null, blob))) {
        const payload = Buffer.concat(messageOf(frame)!.body);
        numbers.push(numberOf({ payload, bodyStart: 0, bodyEnd: payload.length, before: [] }));
      }
    return numbers.sort((a, b) => a - b);
  }

  async #publishNew(queue: QueueRecord): Promise<void> {
    const number = this.#sent++;
    if (await this.#publish(queue, number)) this.#confirmed.add(number);
  }

  /** True if the message is confirmed. */
  #publish({ shard, uid }: QueueRecord, number: number): Promise<boolean | undefined> {
    return askOnce<boolean>(this.#context, (cluster) => {
      const pipe = cluster.pipe(shard);
      if (pipe.isStalled || pipe.isCongestedFor()) return false;
      const message = newMessage(bodyOf(messageId('moving', number, 60)));
      return new Promise((done) =>
        pipe.publish(
          this,
          [uid],
          message,
          { confirmed: (_first, _last, isStored) => done(isStored), unroutable() {} },
          0,
        ),
      );
    });
  }

  async #move(target: QueueRecord): Promise<void> {
    const receive = inSession<readonly LeasedMessage[]>((session, reply) =>
      session.receive({ queue: 'inbox', ...leaseTerms }, reply),
    );
    const leased = (await askOnce(this.#context, receive)) ?? [];
    await Promise.all(
      leased.map(async ({ handle, message }) => {
        this.#moved.add(numberOf(message));
        if (await this.#publish(target, numberOf(message)))
          await askOnce(
            this.#context,
            inSession<string>((session, reply) => session.settleLease({ queue: 'inbox', handle }, 'accept', reply)),
          );
      }),
    );
  }

  /** Replaces the virtual host, so that no dead letter on its way reaches a restored queue by its name. */
  async #destroy(): Promise<void> {
    for (const name of ['/', 'tenant']) await this.#deleteVhost(name);
    await this.#change({ kind: 'setVhost', name: '/' });
  }

  async #deleteVhost(name: string): Promise<void> {
    const uid = await ask(this.#context, async ({ backups, metadata }) =>
      backups.catchUp().then(() => metadata.vhost(name)!.uid),
    );
    await this.#change({ kind: 'deleteVhost', uid });
  }

  #change(command: MetadataCommand): Promise<unknown> {
    return ask(
      this.#context,
      (cluster) =>
        new Promise((done) =>
          cluster.changeMetadata(command, (result) => done(result?.code === ResultCode.ok || undefined)),
        ),
    );
  }
}

/** The metadata without what this cluster assigns itself: the uids of queues and of '/', and the shards. */
const comparable = ({ metadata }: Contents) =>
  new Set(
    metadata.flatMap((row): object[] => {
      if (row.kind === 'queue') return [{ ...row, uid: 0, group: 0, shardOffset: 0 }];
      return row.kind === 'uids' || (row.kind === 'vhost' && row.name === '/') ? [] : [row];
    }),
  );
