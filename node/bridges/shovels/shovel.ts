// Passes messages from a source to an outlet, tells why none moves, and deletes a shovel that has finished.
//
//   here: `local-source.ts`                ──►   here: `forwarder.ts`
//   another broker: `remote-source.ts`     ──►   another broker: `publisher.ts`
//
// State owned: the time of the next look, and how far a stop has come.

import { ResultCode, type Timer } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { metadataUnavailable } from '../../broker/unavailable.ts';
import type { BareRun, Work } from '../work.ts';
import type { ShovelTerms } from './definition.ts';
import type { Course, Outlet, Presence, Source } from './ends.ts';
import { Forwarder } from './forwarder.ts';
import { findLack } from './needs.ts';
import { Publisher } from './publisher.ts';

export class Shovel implements Work, Course {
  readonly #run: BareRun;
  readonly #terms: ShovelTerms;
  readonly #source: Source;
  readonly #outlet: Outlet;
  #watch: Timer | null = null;
  #deadline: Timer | null = null;
  #accessVersion = -1;
  #state: 'running' | 'finished' | 'stopping' | 'stopped' = 'running';
  #stopped = () => {};

  constructor(run: BareRun, terms: ShovelTerms, createSource: (course: Course) => Source) {
    this.#run = run;
    this.#terms = terms;
    this.#source = createSource(this);
    this.#outlet = new (terms.to === null ? Forwarder : Publisher)(run, terms, this.#source, this);
  }

  get presence(): Presence {
    return this.#outlet.presence ?? 'present';
  }

  start(): void {
    this.#source.prepare(() => this.#outlet.start(() => this.#state === 'running' && this.#source.start()));
  }

  review(): void {
    if (!this.#mayGoOn()) return;
    this.#source.review();
    this.#outlet.review();
    this.tell();
  }

  /** The source stops last, so that it settles what was on its way. */
  stop(done: () => void): void {
    this.#stopped = done;
    const { node, after } = this.#run;
    this.#state = 'stopping';
    this.#watch?.cancel();
    this.#deadline = after(node.options.stopMilliseconds, () => this.abort());
    this.#outlet.stop(() => this.#source.stop(() => this.abort()));
  }

  abort(): void {
    if (this.#state === 'stopped') return;
    this.#state = 'stopped';
    this.#deadline?.cancel();
    this.#outlet.abort();
    this.#source.abort();
    this.#run.progress.inFlight = 0;
    this.#stopped();
  }

  wake(): void {
    this.#outlet.wake();
  }

  changed(): void {
    if (!this.#mayGoOn()) return;
    this.#watch ??= this.#run.after(this.#run.node.options.patienceMilliseconds, () => this.#look());
    this.tell();
    if (this.#isIdle && this.#source.intake!.position >= this.#source.cursor.end) this.finish();
  }

  tell(): void {
    const [before, behind] = [this.#source.obstacle, this.#outlet.obstacle];
    const obstacle = behind ?? before ?? null;
    if (obstacle !== null || (before === null && behind === null)) this.#run.report(obstacle);
  }

  /** Deletes the definition, unless it has changed meanwhile. */
  finish(): void {
    if (this.#state !== 'running') return;
    this.#state = 'finished';
    this.#watch?.cancel();
    this.#source.finish();
    const { node, parameter, compartment, fail } = this.#run;
    const { vhost, component, name, value: expects } = parameter;
    node.cluster.changeMetadata({ kind: 'clearParameter', vhost, component, name, expects }, (result) => {
      if (result === null) compartment.run(() => fail(metadataUnavailable()));
      else if (result.code === ResultCode.ok)
        node.log.info({ vhost, shovel: name }, 'a shovel finished and was deleted');
    });
  }

  /** Fails the work if a right is gone. No operation would notice the loss of the right to read the exchange, or to set a user id. */
  #mayGoOn(): boolean {
    if (this.#state !== 'running') return false;
    const { node, parameter, principal, fail } = this.#run;
    const { metadata } = node.cluster;
    if (metadata.access.version === this.#accessVersion) return true;
    this.#accessVersion = metadata.access.version;
    const lack = findLack(metadata, this.#terms, principal, parameter.vhost!);
    if (lack !== null) fail(new BrokerError('access-refused', lack.reason));
    return lack === null;
  }

  get #isIdle(): boolean {
    const { intake } = this.#source;
    return this.#outlet.isIdle && intake?.isOpen === true && intake.pending.length === 0;
  }

  /** An idle shovel without an end needs no further look. */
  #look(): void {
    this.#watch = null;
    this.#outlet.look();
    if (this.#state !== 'running') return;
    if (this.#isIdle) this.#source.lookIdle();
    if (this.#isIdle && this.#terms.limit === 'never') this.tell();
    else this.changed();
  }
}
