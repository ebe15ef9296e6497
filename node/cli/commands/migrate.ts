// `warren migrate`: moves everything from a running RabbitMQ to this cluster. It imports the definitions first. Then it moves the ready messages of
// all queues, again and again until the last client has disconnected from RabbitMQ.
//
// Messages that have arrived are deleted from RabbitMQ, so the command can be stopped and started again at any time.
// Invariant: it ends with 0 only after it found every queue empty and all definitions here. It names all that it leaves.

import { setMaxListeners } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { CommandExit } from '../../base/exit-codes.ts';
import type { Whoami } from '../../http-answers/index.ts';
import { Absences } from '../../migration/absences.ts';
import type { SourceAddress } from '../../migration/amqp-source.ts';
import {
  type Definitions,
  differentDefinitions,
  hasItems,
  missingDefinitions,
  warningsOf,
  withImportedSessions,
  withNewRoutes,
  without,
  withoutVanished,
  withRivalsPaused,
} from '../../migration/definitions.ts';
import { hasExpiry, isMqttSession, labelOf, type QueueRow } from '../../migration/queue-rules.ts';
import { compareSessions, unsubscribedAmong } from '../../migration/sessions.ts';
import { type Api, pathOf } from '../api.ts';
import type { Call, Programs } from '../command.ts';
import { CommandError, isTransient, usageError } from '../errors.ts';
import { counted, countOf } from '../format.ts';
import { createLimitCheck } from '../migrate/limits.ts';
import { openOther } from '../migrate/other-broker.ts';
import { withoutEndangering } from '../migrate/policies.ts';
import { QueueMoves } from '../migrate/queue-moves.ts';
import { type Survey, surveyExchanges, surveyQueues } from '../migrate/queue-survey.ts';
import { RetainedCopies } from '../migrate/retained.ts';
import { MigrateTarget } from '../migrate/target.ts';
import { importDefinitions, printImported } from './definitions.ts';

/** The pause after a round, as a share of the age of statistics. */
const pauseShares = { idle: 1 / 8, moving: 1 / 50 };
/** The shortest pause between two imports of new bindings. After a slow import, the pause is `factor` times its duration. */
const routesPause = { milliseconds: 500, factor: 4 };
const progressMilliseconds = 2_000;
/** Signals within this time count as one, because a parent process may pass on the Ctrl-C that the terminal sent to both. */
const sameSignalMilliseconds = 1_000;
/** An unchanged line of progress is repeated after this time. */
const silenceMilliseconds = 60_000;

interface ConnectionRow {
  readonly name: string;
  /** Missing until the client has named it. */
  readonly vhost?: string | null;
  readonly client_properties?: { readonly connection_name?: string; readonly client_id?: string };
}

export const migrate: Programs = {
  '': async (call) => {
    const { given, printer, words } = call;
    if (given.has('check')) return (await import('../migrate/check.ts')).checkMigration(call);
    if (words.length > 1)
      throw usageError(`migrate: unexpected argument "${words[1]}": files are accepted only with --check`);
    const ageMilliseconds = 1000 * given.whole('statistics-age', 15, 1, 3600, 'seconds');
    const here = await call.api();
    const { api: there, nodes, address, isWarren } = await openOther(words[0]!, given, here);
    const [stopping, aborting] = [new AbortController(), new AbortController()];
    // Each queue that is kept alive listens, and each connection.
    setMaxListeners(0, aborting.signal);
    const abort = () => {
      aborting.abort();
      for (const api of [here, there, ...nodes]) api.close();
    };
    let stoppedAt = Number.POSITIVE_INFINITY;
    const stop = () => {
      if (performance.now() - stoppedAt > sameSignalMilliseconds) abort();
      if (stopping.signal.aborted) return;
      stoppedAt = performance.now();
      stopping.abort();
      printer.note(
        'stopping once Warren has stored the messages in flight. Press Ctrl-C again to stop now and requeue those messages on the source broker',
      );
      setTimeout(abort, address.timeoutMilliseconds).unref();
    };
    for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, stop);
    try {
      const options = {
        address,
        nodes,
        isWarren,
        ageMilliseconds,
        stopping: stopping.signal,
        aborting: aborting.signal,
      };
      await new Migration(call, here, there, options).run();
      return CommandExit.done;
    } catch (error) {
      if (!stopping.signal.aborted) throw error;
      printer.note('stopped: run the same command again to resume');
      return CommandExit.no;
    } finally {
      for (const signal of ['SIGINT', 'SIGTERM'] as const) process.off(signal, stop);
      abort();
    }
  },
};

interface MigrationOptions {
  readonly address: SourceAddress;
  /** The management APIs of `--from-nodes`. */
  readonly nodes: readonly Api[];
  readonly isWarren: boolean;
  /** How long the management API may take to list a new connection or count. */
  readonly ageMilliseconds: number;
  readonly stopping: AbortSignal;
  readonly aborting: AbortSignal;
}

class Migration {
  readonly #call: Call;
  readonly #here: Api;
  readonly #there: Api;
  readonly #options: MigrationOptions;
  readonly #target: MigrateTarget;
  readonly #moves: QueueMoves;
  /** Null if the other broker is Warren, whose retained messages move with a backup. */
  readonly #retained: RetainedCopies | null;
  readonly #noted = new Set<string>();
  /** The definitions there at the last import. */
  #imported: Definitions = {};
  #importedAt = 0;
  #importing: Promise<unknown> = Promise.resolve();
  /** When a message last moved or, without --once, a client was last connected. */
  #activeAt = 0;
  /** When messages could last be in flight without being listed: at the start, and at a failed move. */
  #unsureAt = 0;
  /** The number of moved messages at the end of the last round. */
  #movedBefore = 0;
  readonly #absences: Absences;
  /** The labels of the queues with `expires` that are gone there, and had messages. */
  readonly #expired = new Set<string>();
  #told = '';
  #toldAt = 0;

  constructor(call: Call, here: Api, there: Api, options: MigrationOptions) {
    this.#call = call;
    this.#here = here;
    this.#there = there;
    this.#options = options;
    this.#absences = new Absences(options.ageMilliseconds);
    const note = this.#noteOnce;
    this.#target = new MigrateTarget(here, options.aborting, note, () => this.#import('needed'));
    const ignoresDeliveryLimits = call.given.has('ignore-delivery-limits');
    this.#moves = new QueueMoves({
      ...options,
      target: this.#target,
      ignoresDeliveryLimits,
      note,
    });
    const retained = { ...options, given: call.given, there, target: this.#target, note };
    this.#retained = options.isWarren
      ? null
      : new RetainedCopies({ ...retained, clientId: this.#moves.name, signal: options.stopping });
  }

  async run(): Promise<void> {
    try {
      await this.#runRounds();
    } finally {
      if (this.#options.stopping.aborted) {
        await Promise.all([...this.#moves.blocked.values()].map(({ ended }) => ended));
        this.#call.printer.note(`${countOf(this.#moves.moved, 'message')} moved in this run`);
      }
    }
  }

  async #runRounds(): Promise<void> {
    const { address, ageMilliseconds, stopping } = this.#options;
    await this.#target.requireRelease();
    await this.#import('missing');
    for (const line of (await this.#retained?.copy()) ?? []) this.#noteOnce(line);
    if (this.#call.isJson) this.#call.printer.json({ ready: true });
    else this.#call.printer.line('ready: clients can move to Warren now');
    this.#activeAt = this.#unsureAt = performance.now();
    void this.#followRoutes();
    for (let failingSince: number | null = null; ;) {
      const before = this.#moves.moved;
      try {
        if (await this.#runRound()) return;
        failingSince = null;
      } catch (error) {
        failingSince ??= performance.now();
        if (!isTransient(error) || performance.now() - failingSince > address.timeoutMilliseconds) throw error;
        this.#noteOnce(`${error.message}; retrying`);
        // A client may have come and gone unseen.
        this.#unsureAt = performance.now();
      }
      const share = this.#moves.moved === before ? pauseShares.idle : pauseShares.moving;
      await sleep(ageMilliseconds * share, undefined, { signal: stopping });
    }
  }

  /** A round can last minutes, and a client that has moved must not wait that long for its last bindings. The next round reports any failure. */
  async #followRoutes(): Promise<void> {
    const signal = AbortSignal.any([this.#options.stopping, this.#options.aborting]);
    for (let pause = routesPause.milliseconds; await sleep(pause, true, { signal, ref: false }).catch(() => false);) {
      const startedAt = performance.now();
      const backoff = await this.#import('routes').then(
        () => routesPause.factor * (performance.now() - startedAt),
        () => Number.POSITIVE_INFINITY,
      );
      pause = Math.max(routesPause.milliseconds, Math.min(backoff, this.#options.ageMilliseconds / 2));
    }
  }

  /** Counts all queues and moves what waits. Returns true if the migration is complete; throws if it cannot be completed. */
  async #runRound(): Promise<boolean> {
    const { address, ageMilliseconds, stopping } = this.#options;
    const { given } = this.#call;
    const isOnce = given.has('once');
    stopping.throwIfAborted();
    if (performance.now() - this.#importedAt > ageMilliseconds) await this.#tryImport('new');
    const startedAt = performance.now();
    const staleSince = isOnce ? startedAt - ageMilliseconds : Number.POSITIVE_INFINITY;
    const vhost = given.text('vhost');
    // Exchanges come first, because a message that becomes due moves from its exchange to a queue.
    const delayed = await surveyExchanges(this.#there, this.#options.nodes, vhost);
    const survey = await surveyQueues(this.#there, this.#moves, vhost, staleSince);
    const absent = this.#noticeAbsent(survey);
    survey.pending.push(...delayed, ...absent);
    const clients = await this.#clients();
    // A count that was stopped found fewer messages than there are.
    stopping.throwIfAborted();
    this.#tell(survey, clients);
    this.#unsureAt = Math.max(this.#unsureAt, this.#moves.failedAt);
    // Older statistics may lack the messages that the connection of a failed try still holds.
    if (startedAt - this.#unsureAt >= ageMilliseconds) await this.#target.resetTries(survey.idle);
    if (!isOnce && clients.length > 0) this.#activeAt = performance.now();
    const pending = [...survey.pending, ...(await this.#move(survey))];
    stopping.throwIfAborted();
    if (this.#moves.moved > this.#movedBefore) this.#activeAt = performance.now();
    this.#movedBefore = this.#moves.moved;
    const quietMilliseconds = startedAt - Math.max(this.#unsureAt, isOnce ? 0 : this.#activeAt);
    const idleMilliseconds = startedAt - this.#activeAt;
    // A round can end before a queue's turn, which says nothing about that queue.
    const wereTried = [...survey.waiting.keys()].every((queue) => this.#moves.hadTurn(queue, this.#activeAt));
    const isDue =
      pending.length === 0
        ? quietMilliseconds >= ageMilliseconds
        : wereTried && idleMilliseconds >= Math.max(ageMilliseconds, address.timeoutMilliseconds);
    if (!isDue || absent.length > 0) return false;
    const missingList =
      isOnce || clients.length > 0
        ? null
        : (this.#retained?.missingList(Date.now() - (performance.now() - this.#activeAt)) ?? null);
    if (missingList === null) await this.#finish(survey, pending, clients.length);
    else this.#noteOnce(missingList);
    return missingList === null;
  }

  /** Returns a line for each queue that the list lacks but may still exist, and names those that may have expired. */
  #noticeAbsent({ lasting }: Survey): readonly string[] {
    const { doubtful, gone } = this.#absences.update(lasting, performance.now());
    for (const queue of gone.filter(hasExpiry)) {
      this.#noteOnce(
        `${labelOf(queue)} expired or was deleted on the source broker, which now drops messages published to that queue`,
      );
      if ((queue.messages ?? 0) > 0) this.#expired.add(labelOf(queue));
    }
    // Clients that make and delete empty queues must not hold up the end.
    const missed = doubtful.filter(({ messages }) => messages !== 0 || lasting.length === 0);
    return missed.map(
      (queue) =>
        `${labelOf(queue)} has just disappeared from the source broker's queue list. Waiting to see whether the ` +
        'queue was deleted or reappears with messages',
    );
  }

  /** Returns a line for each queue that had messages to move: it is not known to be empty before its next count. */
  async #move(survey: Survey): Promise<readonly string[]> {
    const timer = setInterval(() => this.#tell(survey, null), progressMilliseconds);
    const checkLimits = createLimitCheck(this.#here, this.#there, this.#target, this.#noteOnce);
    const problems = await this.#moves
      .move([...survey.waiting.keys(), ...survey.unused.filter(this.#moves.needsTurn)], survey.hasUrgent, checkLimits)
      .finally(() => clearInterval(timer));
    if (problems.size > 0) this.#unsureAt = performance.now();
    for (const [queue, problem] of problems) this.#noteOnce(`${labelOf(queue)}: ${problem}`);
    return [...survey.waiting].map(
      ([queue, ready]) =>
        `${labelOf(queue)}: ${countOf(ready, 'message')}: ${problems.get(queue) ?? this.#moves.blocked.get(labelOf(queue))?.reason ?? 'the source broker reported these messages as ready, but did not deliver them. Check the queue on the source broker'}`,
    );
  }

  /** Returns this cluster's refusal, or null. A new item may be unsupported, or need one that was deleted here; known queues keep moving then. */
  async #tryImport(which: 'new' | 'needed'): Promise<string | null> {
    try {
      await this.#import(which);
      return null;
    } catch (error) {
      if (isTransient(error) || !(error instanceof CommandError)) throw error;
      this.#importedAt = performance.now();
      this.#noteOnce(`${error.message}. The missing definitions are imported when you restart the command`);
      return error.message;
    }
  }

  /**
   * Imports what this cluster lacks, one import at a time. `new`: only what was made there since the last import, so items that were deleted here stay so.
   * Queues and exchanges may have deleted themselves, so they come again with the next new item, or if they are `needed`.
   * `routes`: only new bindings and MQTT sessions, because policies must not change while a queue is being moved.
   */
  #import(which: 'missing' | 'new' | 'routes' | 'needed'): Promise<void> {
    const run = async () => {
      const { given, printer, isJson } = this.#call;
      const vhost = given.text('vhost');
      const all = await this.#readThere();
      const there = which === 'routes' ? withNewRoutes(this.#imported, all) : all;
      if (which === 'routes' && isDeepStrictEqual(there, this.#imported)) return;
      const here = await readWithVolatile(this.#here);
      const queues = (missingDefinitions(there, {}, vhost).queues ?? []) as QueueRow[];
      await this.#target.watchQueues(queues);
      for (const warning of warningsOf(there, here, vhost)) this.#noteOnce(warning);
      const sessions = await compareSessions(
        this.#options.isWarren ? [] : queues.filter(isMqttSession),
        there,
        here,
        this.#target.recordOf,
      );
      const missingBut = (known: Definitions) =>
        missingDefinitions(missingDefinitions(sessions.wanted, known, vhost), here, vhost);
      const missing = missingBut(which === 'missing' ? {} : withoutVanished(this.#imported, here));
      if (which === 'missing' || hasItems(which === 'needed' ? missing : missingBut(this.#imported))) {
        const safe = await withoutEndangering(withRivalsPaused(missing), this.#here, this.#target, this.#noteOnce);
        const taken = await importDefinitions(this.#here, '/api/definitions', safe, given.has('skip-unsupported'));
        if (isJson) printer.json(taken);
        else printImported(taken, printer);
        await this.#target.watchQueues(queues);
      }
      if (sessions.ended.length > 0) {
        const listed = await this.#there.read<readonly QueueRow[]>('/api/queues', { columns: 'name,vhost' });
        for (const binding of unsubscribedAmong(sessions.ended, listed)) await this.#target.unbind(binding);
      }
      await sessions.record();
      this.#imported = there;
      if (which !== 'routes') this.#importedAt = performance.now();
    };
    const importing = this.#importing.then(run, run);
    this.#importing = importing;
    return importing;
  }

  /** Returns the definitions there, without the auto-delete queues that may have a subscriber: a copy that gets no consumer would collect messages for ever. */
  async #readThere(): Promise<Definitions> {
    const there = withImportedSessions(await readDefinitions(this.#there));
    const vhost = this.#call.given.text('vhost');
    const { vhosts = [], queues = [] } = missingDefinitions(there, {}, vhost) as Record<string, QueueRow[]>;
    if (vhost !== undefined && vhosts.length === 0)
      throw new CommandError(`${this.#there.name} has no virtual host '${vhost}': check --vhost`);
    const brief = queues.filter((queue) => queue.auto_delete);
    const { counts } = await this.#moves.count(brief);
    return without(there, { queues: brief.filter((queue) => counts.get(queue)?.consumers !== 0) });
  }

  /** Returns RabbitMQ's clients in the wanted virtual hosts, without this command. */
  async #clients(): Promise<readonly string[]> {
    const columns = 'name,vhost,client_properties.connection_name,client_properties.client_id';
    const wanted = this.#call.given.text('vhost');
    const rows = await this.#there.read<readonly ConnectionRow[]>('/api/connections', { columns });
    return rows
      .filter(({ vhost }) => wanted === undefined || (vhost ?? wanted) === wanted)
      .map(({ name, client_properties: properties }) => properties?.connection_name ?? properties?.client_id ?? name)
      .filter((name) => name !== this.#moves.name);
  }

  /** Prints the progress. `clients` null: unknown. */
  #tell({ waiting, pending, left, streams, ready }: Survey, clients: readonly string[] | null): void {
    const { printer, isJson } = this.#call;
    const messages = this.#moves.moved;
    const movable = [...waiting.values()].reduce((sum, ready) => sum + ready, 0);
    const parts = [`${countOf(messages, 'message')} moved`];
    if (clients !== null) {
      if (waiting.size + pending.length + left.length === 0) parts.push('all queues are empty');
      if (movable > 0) parts.push(`${counted(movable)} waiting in ${countOf(waiting.size, 'queue')}`);
      if (pending.length > 0) parts.push(`${countOf(pending.length, 'queue')} pending (${pending[0]})`);
      if (streams.length > 0)
        parts.push(`the records of ${countOf(streams.length, 'stream')} remain on the source broker`);
      if (clients.length > 0)
        parts.push(`${countOf(clients.length, 'client')} still connected to the source broker: ${some(clients)}`);
    }
    const text = parts.join(', ');
    const now = performance.now();
    if (text === this.#told && now - this.#toldAt < silenceMilliseconds) return;
    this.#told = text;
    this.#toldAt = now;
    if (isJson)
      printer.json({ moved: messages, ...(clients === null ? {} : { waiting: ready, clients: clients.length }) });
    else printer.line(text);
  }

  readonly #noteOnce = (text: string): void => {
    if (this.#noted.has(text) || this.#options.stopping.aborted || this.#options.aborting.aborted) return;
    this.#noted.add(text);
    this.#call.printer.note(text);
  };

  /** Imports the last definitions, and names all that is left. Throws unless the user's flags accept all of that. */
  async #finish({ left, streams, ready }: Survey, pending: readonly string[], clients: number): Promise<void> {
    const { given, printer, isJson } = this.#call;
    const refusal = await this.#tryImport('needed');
    const [there, here] = await Promise.all([this.#readThere(), readWithVolatile(this.#here)]);
    const { name: login } = await this.#here.read<Whoami>('/api/whoami');
    const different = differentDefinitions(there, here, given.text('vhost'), login);
    const retained = (await this.#retained?.copy()) ?? [];
    const all = [...left, ...pending, ...streams, ...retained, ...different];
    if (isJson) printer.json({ moved: this.#moves.moved, waiting: ready, clients, left: all });
    else for (const line of all) printer.line(`not migrated: ${line}`);
    const deleted = [...this.#target.deleted];
    const reasons = [
      deleted.length > 0 &&
        `messages may be lost, because these queues were deleted on Warren after messages were moved to them: ${deleted.join(', ')}`,
      this.#expired.size > 0 &&
        `messages may be lost, because these non-empty queues expired or were deleted on the source broker: ${[...this.#expired].join(', ')}`,
      left.length + pending.length > 0 && `${countOf(left.length + pending.length, 'queue')} may still have messages`,
      streams.length > 0 &&
        !given.has('leave-streams') &&
        'stream records are not migrated: consume them from the source broker, then run the command again with --leave-streams',
      retained.length > 0 &&
        !given.has('leave-retained') &&
        'some retained MQTT messages may not have been copied: see the reasons above, or add --leave-retained to finish without those messages',
      different.length > 0 &&
        !given.has('skip-unsupported') &&
        'the definitions differ between the brokers: change the definitions to match, or add --skip-unsupported to accept the differences',
      refusal !== null && `the last import failed: ${refusal}`,
    ].filter((reason) => reason !== false);
    if (reasons.length > 0) throw new CommandError(`migration incomplete: ${reasons.join('; ')}`);
    if (!given.has('once')) await this.#retained?.end();
    if (isJson) return;
    const empty = `no messages remain on the source broker${streams.length > 0 ? ' except stream records' : ''}`;
    printer.line(
      given.has('once')
        ? `${empty}. Run this command again after the last client has moved to Warren`
        : `done: ${empty}, and no client is connected`,
    );
  }
}

const readDefinitions = (api: Api) => api.read<Definitions>('/api/definitions');

/** Warren exports only durable objects, but RabbitMQ also exports the others. */
async function readWithVolatile(here: Api): Promise<Definitions> {
  const definitions = { ...(await readDefinitions(here)) };
  const columns =
    'vhost,name,type,durable,auto_delete,internal,exclusive,arguments,source,destination,destination_type,routing_key,properties_key';
  for (const section of ['queues', 'exchanges', 'bindings']) {
    const rows = await here.read<readonly { readonly exclusive?: boolean }[]>(pathOf(section), { columns });
    definitions[section] = [...rows.filter(({ exclusive }) => !exclusive), ...(definitions[section] as object[])];
  }
  return definitions;
}

const shownMax = 5;

const some = (names: readonly string[]): string =>
  `${names.slice(0, shownMax).join(', ')}${names.length > shownMax ? ` and ${names.length - shownMax} more` : ''}`;
