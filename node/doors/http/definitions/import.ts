// Imports definitions: creates what is missing, overwrites users, permissions, policies and parameters, and leaves existing queues, exchanges and
// bindings unchanged.
//
//   read and check everything (`import-plan.ts`) ──► anything wrong: 400 with the list, and nothing has changed ──► change, many things at a time
//
// Unsupported items (exchange types of plugins, shovels of AMQP 1.0, …) are errors too, unless `?skip=unsupported` skips them. Otherwise users would notice missing items only
// later, after they have lost messages.
//
// After the check, only a lost majority or simultaneous changes can interrupt an import. The error says how far the import came, and repeating it
// completes the import.

import { type TenantCommand, topicBounds } from '../../../../cluster/index.ts';
import type { Author } from '../../../access/changes.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { RequestClient } from '../../../broker/client.ts';
import type { TopicChange, TopicChanged } from '../../../broker/topics/api.ts';
import type { Imported } from '../../../http-answers/index.ts';
import type { Document } from '../../http-kit/body.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { badRequest } from '../../http-kit/values.ts';
import type { Context } from '../api/context.ts';
import type { Item } from './definitions.ts';
import { bindingStages, earlySettings, policyVhostOf, withPoliciesTogether } from './import-order.ts';
import { ImportPlan } from './import-plan.ts';
import { NotesImport } from './sqs-notes.ts';

/** Changes in flight: those of one turn share an entry of the log, which every node works on in one turn, too. */
const changesAtOnce = 100;
const lengthAtOnce = 128 * 1024;

/** What a partition of a topic counts towards `lengthAtOnce`. */
const partitionLength = 128;
const partitionsIn = (wanted: object): number =>
  'partitions' in wanted && typeof wanted.partitions === 'number' ? wanted.partitions : 0;

interface Step {
  readonly what: string;
  /** Length as JSON. */
  readonly length: number;
  /** Consecutive steps with the same name of a set are never divided among batches. */
  readonly set?: string | undefined;
  run(): Promise<unknown>;
}

export async function importDefinitions(
  context: Context,
  request: ApiRequest<{ readonly skip?: 'unsupported' | undefined }>,
  document: Document,
  vhost: string | null,
): Promise<Imported> {
  const skips = request.query.skip !== undefined;
  const plan = await ImportPlan.read(context, [{ prefix: '', document }], vhost, request.principal);
  const refusal = plan.refusal(skips);
  if (refusal !== null) {
    const hint = !skips && plan.isValid ? '; use ?skip=unsupported to skip these items and import the rest' : '';
    throw badRequest(`${refusal}${hint}`);
  }
  await carryOut(context, request, plan);
  const { warnings } = plan;
  return {
    imported: plan.counts,
    skipped: [...plan.unsupported, ...plan.leftOut],
    ...(warnings.length > 0 && { warnings }),
  };
}

/** `change`: changes the metadata; by default as a request of the API does. */
export async function carryOut(
  context: Context,
  request: Author,
  plan: ImportPlan,
  change: (command: TenantCommand) => Promise<void> = (command) => context.admin.change(request, command),
): Promise<void> {
  const notes = new NotesImport(context.admin, plan.warnings);
  // Steps are made when they are due: all at once would take a long turn.
  function* stepsOf<T extends object>(
    items: readonly Item<T>[],
    declare: (client: RequestClient, wanted: T, vhost: string) => Promise<unknown>,
  ) {
    for (const { vhost, what, wanted } of items) {
      const run = () => context.admin.as(request, vhost, (client) => declare(client, wanted, vhost), true);
      yield { what, length: JSON.stringify(wanted).length + partitionsIn(wanted) * partitionLength, run };
    }
  }
  function* changesOf(changes: ImportPlan['changes']) {
    for (const one of withPoliciesTogether(changes)) {
      const { what, command } = one;
      const run = async () => {
        const own = notes.command(one);
        if (own !== null) await change(own);
      };
      yield { what, length: JSON.stringify(command).length, set: policyVhostOf(one), run };
    }
  }
  function* bridges() {
    for (const one of plan.bridges.items)
      yield { what: one.what, length: JSON.stringify(one).length, run: () => plan.bridges.store(request, one) };
  }
  const changeTopic = (client: RequestClient, wanted: TopicChange, vhost: string) =>
    applyTopic(client, wanted, () => context.admin.metadata.topics.inPartitions(vhost, wanted.name) !== undefined);
  const stages = await bindingStages(context.admin.metadata, plan, context.turns);
  const bindings = (items: ImportPlan['bindings']) =>
    stepsOf(items, (client, wanted) => client.ask<unknown>((channel, reply) => channel.bind(wanted, reply)));
  function* together(lists: readonly ImportPlan['bindings'][]) {
    for (const [list, items] of lists.entries())
      for (let at = 0; at < items.length; at += topicBounds.partitions)
        for (const step of bindings(items.slice(at, at + topicBounds.partitions)))
          yield { ...step, set: `${list} ${at}` };
  }
  const staged = new Set(plan.partitions.joining.map(({ item }) => item));
  const early = await earlySettings(context.admin.metadata, plan, context.turns);
  /** Groups of steps in the order in which they run, because each group needs the ones before it. */
  const groups: readonly Iterable<Step>[] = [
    stepsOf(early, changeTopic),
    changesOf(plan.changes),
    stepsOf(plan.topics, changeTopic),
    stepsOf(plan.exchanges, (client, wanted) =>
      client.ask<unknown>((channel, reply) => channel.declareExchange(wanted, reply)),
    ),
    stepsOf(plan.queues, async (client, wanted, vhost) => {
      const own = notes.declaration(vhost, wanted);
      await client.ask<unknown>((channel, reply) => channel.declareQueue(own, reply));
    }),
    bindings(stages.founding),
    together(stages.early),
    bindings(plan.bindings.filter((one) => !staged.has(one))),
    stepsOf(plan.settings, changeTopic),
    together(stages.late),
    changesOf(plan.late),
    bridges(),
  ];
  const all = [plan.changes, plan.topics, plan.exchanges, plan.queues, plan.bindings, plan.settings, plan.late];
  const total = all.reduce((sum, { length }) => sum + length, early.length + plan.bridges.items.length);
  let done = 0;
  for (const steps of groups)
    for (const some of batchesOf(steps)) {
      if (context.turns.isOver) await context.turns.next();
      const problems = await runTogether(some);
      done += some.length - problems.length;
      if (problems.length > 0) throw interrupted(problems[0]!, done, total);
    }
}

/** A declaration also gives its settings to a topic that exists, which a client may have made since the import began. */
async function applyTopic(client: RequestClient, wanted: TopicChange, isThere: () => boolean): Promise<void> {
  const ask = (change: TopicChange) => client.ask<TopicChanged>((channel, reply) => channel.changeTopic(change, reply));
  const { isNew } = await ask(wanted).catch((error: unknown) => {
    if (wanted.kind !== 'declare' || !(error instanceof BrokerError) || !isThere()) throw error;
    // An existing topic keeps its arguments.
    const { arguments: _, ...rest } = wanted;
    return ask(rest);
  });
  if (wanted.kind === 'declare' && !isNew && Object.keys(wanted.settings).length > 0)
    await ask({ kind: 'configure', name: wanted.name, changes: wanted.settings });
}

function* batchesOf(steps: Iterable<Step>): Generator<readonly Step[]> {
  let batch: Step[] = [];
  let length = 0;
  for (const step of steps) {
    const isFull = batch.length >= changesAtOnce || (batch.length > 0 && length + step.length > lengthAtOnce);
    if (isFull && (step.set === undefined || step.set !== batch.at(-1)!.set)) {
      yield batch;
      [batch, length] = [[], 0];
    }
    batch.push(step);
    length += step.length;
  }
  if (batch.length > 0) yield batch;
}

interface Problem {
  readonly what: string;
  readonly error: BrokerError;
}

/** Starts all steps in one turn. The metadata is changed in their order. */
async function runTogether(steps: readonly Step[]): Promise<Problem[]> {
  const outcomes = await Promise.all(
    steps.map(async ({ what, run }): Promise<Problem | null> => {
      try {
        await run();
        return null;
      } catch (error) {
        if (!(error instanceof BrokerError)) throw error;
        return { what, error };
      }
    }),
  );
  return outcomes.filter((outcome) => outcome !== null);
}

const interrupted = ({ what, error }: Problem, done: number, total: number): BrokerError =>
  new BrokerError(
    error.code,
    `the import was interrupted after ${done} of ${total} changes. ${what}: ${error.detail}. ${error.code === 'unavailable' ? 'Import' : 'Correct this problem, then import'} the same definitions again to complete the import`,
  );
