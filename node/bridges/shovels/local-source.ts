// A shovel's source in this cluster. If its first message is held up, it gives all messages back, and *parks*: it waits with what it knows of that one.
//
// State owned: the present intake, and whether another consumer is the active one.

import { isStream } from '../../../cluster/index.ts';
import { Skips } from '../skips.ts';
import type { Obstacle } from '../status.ts';
import type { Run } from '../work.ts';
import { Cursor } from './cursor.ts';
import { bindOwnQueue, ownBinding } from './declarations.ts';
import type { ShovelTerms } from './definition.ts';
import { type Course, type Hindrance, isLarge, type Source } from './ends.ts';
import { LocalIntake } from './intake.ts';
import { missingExchange } from './needs.ts';

/** A parked shovel reads its first message again after so many looks, because that may have expired; a large one less often. */
const parkedLooksMax = 60;

const crowded: Hindrance = {
  ...{
    state: 'blocked',
    until: 'time',
    reason:
      'there is not enough memory for the next message, because large messages in other shovels have used up the memory for forwarding',
  },
  hint: 'forwarding resumes automatically; bridges.bytes.max sets the memory limit',
};
const standingBy: Obstacle = {
  state: 'blocked',
  reason: 'another consumer is the single active consumer of the source queue',
  hint: 'forwarding starts when that consumer stops',
};

export class LocalSource implements Source {
  readonly cursor: Cursor;
  intake: LocalIntake | null = null;
  readonly #run: Run;
  readonly #terms: ShovelTerms;
  readonly #course: Course;
  readonly #skips: Skips | null;
  #isBinding = true;
  #isStandingBy = false;
  #hasBegun = false;
  #isOver = false;

  constructor(run: Run, terms: ShovelTerms, course: Course) {
    const { uid, shard } = run.queue;
    const isOfStream = isStream(run.node.cluster.metadata, shard);
    this.#run = run;
    this.#terms = terms;
    this.#course = course;
    this.#skips = isOfStream ? new Skips(run) : null;
    this.cursor = new Cursor(run, uid, isOfStream, shard);
  }

  get obstacle(): Obstacle | null | undefined {
    if (!this.#hasBegun) return undefined;
    const { source, binding } = this.#terms;
    const { metadata } = this.#run.node.cluster;
    return missingExchange(metadata, source.vhost, binding?.exchange) ?? (this.#isStandingBy ? standingBy : null);
  }

  prepare(done: () => void): void {
    this.#isBinding = true;
    bindOwnQueue(this.#run, this.#terms, () => {
      this.#isBinding = false;
      if (!this.#isOver) done();
    });
  }

  start(): void {
    this.#open((intake) => intake.start(0));
  }

  review(): void {
    const { metadata } = this.#run.node.cluster;
    const binding = ownBinding(this.#terms);
    // The exchange may have been deleted and declared again.
    const canBind = binding !== null && metadata.exchange(binding.vhost, binding.source) !== undefined;
    if (!this.#isBinding && canBind && !metadata.isBound(binding)) this.prepare(() => {});
  }

  stop(done: () => void): void {
    done();
  }

  abort(): void {
    this.#isOver = true;
    if (this.cursor.isOfStream && this.#run.session.isOpen) this.#run.node.cluster.sendStreamPlaces();
  }

  finish(): void {
    this.#isOver = true;
    this.intake!.close();
  }

  rewind(): void {
    this.intake!.close();
    this.#run.after(this.#run.node.options.reviewMilliseconds, () => this.start());
  }

  park(): void {
    const { clock, options } = this.#run.node;
    const { pending, sent, parkedAt } = this.intake!;
    const [first] = pending;
    if (first === undefined || sent > 0) return;
    const looks = parkedLooksMax * Math.max(1, first.bytes / options.windowBytes);
    if (parkedAt === null) this.#open((intake) => intake.park(first));
    else if (clock.now() > parkedAt + looks * options.patienceMilliseconds) this.start();
  }

  unpark(): Hindrance | null {
    const first = this.intake!.pending[0]!;
    if (isLarge(first) && !this.#run.budget.large.hasRoom) return crowded;
    this.#open((intake) => intake.start(isLarge(first) ? first.bytes : 0));
    return null;
  }

  /** Other consumers may have taken the messages. */
  lookIdle(): void {
    if (this.cursor.isOfStream) return;
    const { node, queue, compartment } = this.#run;
    node.cluster.queueStatus(queue.shard, queue.uid, (status) =>
      compartment.run(() => {
        const { active, ready, unsettled } = status ?? {};
        this.#isStandingBy =
          active !== undefined && (active.node !== node.cluster.node || active.consumer !== this.intake!.consumer);
        if (active === undefined) this.#course.tell();
        else this.#course.changed();
        if (this.#terms.limit === 'queue-length' && ready === 0 && unsettled === 0) this.#course.finish();
      }),
    );
  }

  /** Begins again at the cursor. */
  #open(begin: (intake: LocalIntake) => void): void {
    if (this.#isOver || !this.#run.session.isOpen) return;
    this.intake?.close();
    this.intake = new LocalIntake(this.#run, this.#terms, this.cursor, this.#skips, () => {
      this.#hasBegun = true;
      this.#isStandingBy = false;
      this.#course.wake();
    });
    if (!this.#isOver) begin(this.intake);
  }
}
