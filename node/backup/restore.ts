// Restores a backup, or one topic or queue of it.
//
//   check every piece → check the cluster → definitions → streams → bridges, paused → their queues → other queues → delayed messages
//
// The cluster counts what it has taken of each queue and stream, so the same command continues after an interruption. Streams come before queues,
// because a stream refuses dead letters until it is open.
//
// Invariant: nothing changes before all that is needed was read once, and found sound.

import { setTimeout as sleep } from 'node:timers/promises';
import { cursorsMax } from '../../cluster/index.ts';
import type { Definitions, RestoreState, RunningRestore } from '../http-answers/index.ts';
import { ageRaiser } from './ages.ts';
import { type Choice, chooseAll, chooseOne, thingsOf, topicToJoin, type Wish } from './choice.ts';
import { findDifferent } from './differences.ts';
import type { Contents, MessageRun, SavedQueue } from './manifest.ts';
import { declaredIn, type Table } from './partition.ts';
import { type Blob, readBlob } from './pieces.ts';
import { checkGroups, restoreStreams, type StreamsJob } from './restore-streams.ts';
import { BackupProblem, describe, givingUp, inParallel, otherRun, type TargetName } from './site.ts';
import type { ObjectStore } from './stores/store.ts';
import { blocksOf } from './stream-records.ts';
import { define, findOrDeclare, look, nameOf, runIsOver, seriesOf, stepsAtOnce, targetsAtOnce } from './targets.ts';
import { findDamage } from './upkeep.ts';

interface GivenJob extends Omit<StreamsJob, 'blocks'> {
  /** The id of the cluster that the backup is of. */
  readonly cluster: string;
  readonly store: ObjectStore;
  readonly key: Buffer | null;
  readonly contents: Contents;
  /** Null: everything. */
  readonly wish: Wish | null;
}

interface RestoreJob extends GivenJob {
  raiseAges(definitions: Definitions): Definitions;
}

/** `isRepeated`: the cluster had all of it already. */
export interface Restored {
  readonly streams: number;
  readonly queues: number;
  readonly messages: number;
  readonly isRepeated: boolean;
}

const shownProblemsMax = 10;
/** A bridge declares its queue when it starts. */
const bridgeLooks = 120;
const bridgeLookMilliseconds = 250;

/** A shard forgets its oldest cursors, so a run notes the queues that are this far behind. */
const queuesPerNote = cursorsMax / 4;

const isOfBridge = ({ name }: SavedQueue): boolean => /^amq\.(shovel|sns)\./.test(name);
const countOf = (messages: readonly MessageRun[]): number => messages.reduce((sum, { count }) => sum + count, 0);

export async function restore(given: GivenJob): Promise<Restored> {
  const { contents, target, wish, maxAge } = given;
  const chosen =
    wish === null
      ? chooseAll(contents, await target.user())
      : chooseOne(contents, wish, await presentTopic(given, wish));
  const job = { ...given, raiseAges: ageRaiser(chosen, maxAge, given.now()) };
  const choice = { ...chosen, definitions: job.raiseAges(chosen.definitions) };
  const isRepeated = wish === null ? await restoreAll(job, choice) : await restoreOne(job, choice, wish);
  const { streams, queues, delayed } = choice;
  const messages = countOf([...queues, ...delayed].flatMap((one) => one.messages));
  return { streams: streams.length, queues: queues.length, messages, isRepeated };
}

/** If the wish is for a partition whose topic the cluster has: what the partitions there are declared with. */
async function presentTopic({ contents, target }: GivenJob, wish: Wish): Promise<Table | null> {
  const topic = topicToJoin(contents, wish);
  if (topic === undefined || !(await target.has('topic', wish.vhost, topic))) return null;
  return declaredIn(await target.definitions(), wish.vhost, topic);
}

/** The cluster is checked before the pieces too, because those can take hours. */
async function restoreAll(given: RestoreJob, choice: Choice): Promise<false> {
  const { contents, target } = given;
  const seen = await checkEmpty(given, choice);
  await checkPieces(given, choice);
  if (seen !== null && (await target.running())?.began !== seen.began) throw runIsOver();
  const began = (await checkEmpty(given, choice))?.began ?? given.now();
  const running = await target.setRunning({ backup: contents.id, began, hasDefinitions: false });
  if (running === null) throw runIsOver();
  if (running.backup !== contents.id) throw new BackupProblem(otherRun(running));
  const job = { ...given, id: `${given.id} ${running.began}`, run: running.began };
  if (!running.hasDefinitions) {
    await checkAlone(job);
    await defineAll(job, choice).catch(async (error: unknown) => {
      // The cluster has refused the definitions, so the same command would not get further.
      if (Object(error).status < 500) await target.endRunning();
      throw error;
    });
    await target.setRunning({ ...running, hasDefinitions: true });
  } else await defineAgain(job, choice);
  await fillStreams(job, choice);
  await define(job, choice.bridges);
  const continuePulls = () => inParallel(contents.pulls, stepsAtOnce, (pull) => target.continuePull(pull));
  await continuePulls();
  if (!running.queuesDone) await restoreOwnQueues(job, choice.queues.filter(isOfBridge));
  await fillQueues(job, choice, running);
  // The cursors of very many queues have displaced those of the shovels.
  if (choice.queues.length > queuesPerNote) await continuePulls();
  for (const { vhost, messages } of choice.delayed)
    await loadMessages(job, { vhost, series: seriesOf(job.id, vhost) }, messages);
  await define(job, choice.late);
  await target.endRunning(contents.id);
  const expiring = choice.queues.filter((queue) => 'x-expires' in queue.arguments).length;
  if (expiring > 0) job.reporter.note(`queues with messages that expire unless their clients come soon: ${expiring}`);
  return false;
}

/** True: the cluster had all of it already. */
async function restoreOne(job: RestoreJob, choice: Choice, wish: Wish): Promise<boolean> {
  const joined = topicToJoin(job.contents, wish);
  const read = choice.streams.map((stream) => ({ ...stream, topic: joined ?? stream.topic }));
  if (!(await checkTargets(job, choice, wish))) await checkGroups(job, read);
  await checkPieces(job, choice);
  const isWhole = await checkTargets(job, choice, wish);
  // A partition may have joined already, and an import takes none for a plain topic.
  const isThere = joined !== undefined && (await job.target.has('queue', wish.vhost, wish.name));
  const isDeclared = isThere && (await presentTopic(job, wish)) !== null;
  if (!isWhole && !isDeclared) await define(job, choice.definitions);
  const bind = async () => define(job, await withPresentEnds(job, choice.late));
  // A single partition must follow its topic's limits from the moment when it opens.
  const join = () => bind().then(() => checkGroups(job, isWhole ? [] : read));
  await fillStreams(job, choice, joined === undefined ? undefined : join);
  await restoreOwnQueues(job, choice.queues.filter(isOfBridge));
  await fillQueues(job, choice, null);
  if (joined === undefined) await bind();
  for (const queue of choice.queues) await job.target.step(nameOf(job.id, queue), { kind: 'release' });
  return isWhole;
}

async function checkPieces({ store, contents, reporter }: RestoreJob, choice: Choice): Promise<void> {
  const problems = await findDamage(store, thingsOf(choice), reporter);
  if (problems.length === 0) return;
  const more = problems.length > shownProblemsMax ? `; and ${problems.length - shownProblemsMax} more` : '';
  throw new BackupProblem(
    `backup ${contents.id} is damaged, and nothing was changed: ${problems.slice(0, shownProblemsMax).join('; ')}${more}. Choose another backup with --backup, or sound parts with --topic or --queue`,
  );
}

function fillStreams(job: RestoreJob, { streams }: Choice, whenClaimed?: () => Promise<void>): Promise<void> {
  const read = (blob: Blob) => readBlob(job.store, job.key, blob);
  return restoreStreams(
    { ...job, blocks: (stream, position) => blocksOf(stream, position, read) },
    streams,
    whenClaimed,
  );
}

/** Queues with dead letters come last, so that those do not overtake the messages of their targets. */
async function fillQueues(job: RestoreJob, choice: Choice, run: RunningRestore | null): Promise<void> {
  const all = choice.queues.filter((queue) => !isOfBridge(queue));
  const stages = [false, true].map((isLate) =>
    all.filter((one) => 'x-dead-letter-exchange' in one.arguments === isLate),
  );
  const [queues, late] = [stages.flat(), stages[0]!.length];
  let done = run?.queuesDone ?? 0;
  const fill = async (queue: SavedQueue) => {
    await restoreQueue(job, queue, choice);
    job.reporter.progress('queues', ++done, queues.length);
  };
  while (done < queues.length) {
    const end = Math.min(done + queuesPerNote, done < late ? late : queues.length);
    await inParallel(queues.slice(done, end), targetsAtOnce, fill);
    if (run === null || done <= queuesPerNote) continue;
    const noted = await job.target.setRunning({ ...run, hasDefinitions: true, queuesDone: done - queuesPerNote });
    if (noted?.began !== run.began) throw runIsOver();
    done = Math.max(done, noted.queuesDone ?? 0);
  }
}

const rivalRestore = (saved: SavedQueue, backup: string) =>
  new BackupProblem(
    `another restore into ${describe(saved.topic === undefined ? 'queue' : 'stream', saved)} has not ended: --backup ${backup || 'with its id'} continues it, unless that was a whole restore. To start over, delete it`,
  );

const wholeRestoreRuns = () =>
  new BackupProblem(
    `a whole restore into this cluster has not ended, and would bring the messages again: run its command again first. To give it up, ${givingUp}`,
  );

const notEmpty = (occupied: string) =>
  new BackupProblem(
    `${occupied} has messages, or is being restored, and a whole restore needs a cluster without any: restore into a new cluster, or one topic or queue with --topic or --queue`,
  );

/** A whole restore and that of one queue each set a mark, and then look for the other's. So at least one of them gives way. */
async function checkAlone({ target, run }: RestoreJob): Promise<void> {
  const { occupied } = await target.describe();
  if (occupied === null) return;
  const running = await target.running();
  if (running === null || running.began !== run) throw runIsOver();
  // The messages are those of another command of this run.
  if (running.hasDefinitions) return;
  await target.endRunning();
  throw notEmpty(occupied);
}

/** Returns the restore of this backup that the cluster has begun, or null. */
async function checkEmpty(job: RestoreJob, choice: Choice): Promise<RunningRestore | null> {
  const { target, contents, cluster, isForced } = job;
  const running = await target.running();
  if (running?.backup === contents.id) return running;
  if (running !== null) throw new BackupProblem(otherRun(running));
  const { occupied, consumed, restored, cluster_id: own } = await target.describe();
  if (occupied !== null) throw notEmpty(occupied);
  const sign = [
    own === cluster && 'this is the cluster that the backup is of',
    restored === contents.id && 'this cluster has got all of this backup already',
    consumed !== null && `${consumed} has a consumer`,
  ].find(Boolean);
  if (sign && !isForced)
    throw new BackupProblem(
      `${sign}. A whole restore would bring old messages, users and passwords back: check --http, or add --force`,
    );
  await checkSettings(job, choice, 'delete it first');
  return null;
}

async function checkSettings({ target, raiseAges }: RestoreJob, choice: Choice, way: string): Promise<void> {
  const what = findDifferent(choice, raiseAges(await target.definitions()));
  if (what !== null)
    throw new BackupProblem(`${what} exists with other settings than in the backup, which could drop messages: ${way}`);
}

/** True: the cluster has all of this topic or queue. */
async function checkTargets(job: RestoreJob, choice: Choice, wish: Wish): Promise<boolean> {
  const [{ target, id }, { streams, queues }] = [job, choice];
  const way = `restore under another name with --as, or delete the ${wish.kind} first`;
  const states: RestoreState['state'][] = [];
  // A queue that was empty is only in the definitions.
  const empty = { uid: 0, group: 0, vhost: wish.vhost, name: wish.as, auto_delete: false, arguments: {}, messages: [] };
  const targets = streams.length + queues.length > 0 ? [...streams, ...queues] : [empty];
  await inParallel<SavedQueue>(targets, stepsAtOnce, async (saved) => {
    const { state, position, stream, rival, run } = await target.step(nameOf(id, saved), look);
    if (run !== null) throw wholeRestoreRuns();
    if (rival !== null) throw rivalRestore(saved, rival);
    const what = describe(stream ? 'stream' : 'queue', saved);
    if (state !== 'absent' && saved !== empty && stream !== (saved.topic !== undefined))
      throw new BackupProblem(`${what} exists, and is of another kind: ${way}`);
    if (state === 'taken')
      throw new BackupProblem(
        `${what} ${stream ? 'has had records' : 'has messages'}, and a restore needs an empty one: ${way}`,
      );
    states.push(state === 'restoring' && !stream && position === countOf(saved.messages) ? 'open' : state);
  });
  const isNew = states.every((state) => state === 'absent');
  if (isNew && wish.kind === 'topic' && (await target.has('topic', wish.vhost, wish.as)))
    throw new BackupProblem(
      `topic '${wish.as}' exists with other partitions: restore under another name with --as, or delete it first`,
    );
  if (states.some((state) => state === 'restoring' || state === 'open'))
    return states.every((state) => state === 'open');
  if (!isNew) await checkSettings(job, choice, way);
  return false;
}

async function defineAll(job: RestoreJob, { definitions }: Choice): Promise<void> {
  const { target, contents, reporter } = job;
  await define(job, definitions);
  const users = new Set(contents.definitions.users?.map(({ name }) => name));
  const user = await target.user();
  if (users.has(user)) reporter.note(`user '${user}' keeps the password and the tags that it has in this cluster`);
  else reporter.note(`user '${user}' is not in the backup, and stays: delete it if the old cluster had done so`);
  let unusable = 0;
  for (const key of contents.accessKeys) if (users.has(key.user) && !(await target.addKey(key))) unusable++;
  if (unusable > 0)
    reporter.note(
      `access keys that work only once the nodes have the old cluster.secret as cluster.secret.previous: ${unusable}`,
    );
}

/** Brings back what was deleted to start over. */
function defineAgain(job: RestoreJob, { definitions }: Choice): Promise<void> {
  const { topics = [], exchanges = [], queues = [], bindings = [], parameters = [] } = definitions;
  const ofSqs = parameters.filter(({ component }) => component === 'sqs');
  return define(job, { topics, exchanges, queues, bindings, parameters: ofSqs });
}

/** Leaves out the bindings of which the cluster lacks an end. */
async function withPresentEnds({ target, reporter }: RestoreJob, { bindings = [] }: Definitions): Promise<Definitions> {
  const kept = [];
  for (const binding of bindings) {
    const { vhost = '/', source, destination, destination_type: kind } = binding;
    if ((await target.has('exchange', vhost, source)) && (await target.has(kind, vhost, destination)))
      kept.push(binding);
    else
      reporter.note(
        `the binding from '${source}' to '${destination}' is left out, because this cluster lacks one of them`,
      );
  }
  return { bindings: kept };
}

async function loadMessages(
  { store, key, target, reporter }: RestoreJob,
  name: TargetName,
  runs: readonly MessageRun[],
  known?: number,
): Promise<void> {
  const position = known ?? (await target.step(name, look)).position;
  let after = 0;
  for (const { count, blob } of runs) {
    if (after + count > position) {
      const bytes = await readBlob(store, key, blob);
      await target.load(name, after, bytes);
      reporter.moved(bytes.length);
    }
    after += count;
  }
}

async function restoreQueue(job: RestoreJob, queue: SavedQueue, choice?: Choice): Promise<void> {
  const { position, held } = await findOrDeclare(job, queue, choice?.definitions.bindings);
  if (held < position && !queue.name.startsWith('amq.'))
    job.reporter.note(
      `${describe('queue', queue)} got ${position} of these messages before, and has ${held} now. Those do not come again, unless you delete it first`,
    );
  const name = nameOf(job.id, queue);
  // During a whole restore the cluster holds all queues.
  if (job.wish === null || position === countOf(queue.messages))
    return loadMessages(job, name, queue.messages, position);
  const { state, rival, run } = await job.target.step(name, { kind: 'hold', backup: job.contents.id });
  if (run !== null) {
    if (position === 0) await job.target.step(name, { kind: 'release' });
    throw wholeRestoreRuns();
  }
  if (rival !== null) throw rivalRestore(queue, rival);
  if (state === 'taken')
    throw new BackupProblem(
      `${describe('queue', queue)} has got other messages, and a restore needs an empty one: stop its publishers and empty it, or restore under another name with --as`,
    );
  await loadMessages(job, name, queue.messages, position);
  const after = await job.target.step(name, look);
  if (after.held > after.position)
    job.reporter.note(
      `${describe('queue', queue)} has got other messages meanwhile, which lie among the restored ones`,
    );
}

/** Fills the queues that bridges have for themselves, which have other names in each cluster. Messages without a bridge get an ordinary queue. */
async function restoreOwnQueues(job: RestoreJob, queues: readonly SavedQueue[]): Promise<void> {
  const { target, id, contents, reporter } = job;
  if (queues.length === 0 && (job.wish !== null || contents.ownQueues.length === 0)) return;
  const wanted = new Set(contents.ownQueues.flatMap(({ bridge, ready }) => (ready ? bridge : [])));
  let present = await target.ownQueues();
  // Empty ones count too: they must get the messages that are routed from now on.
  for (
    let looks = 0;
    looks < bridgeLooks && present.some(({ bridge, ready }) => wanted.has(bridge) && !ready);
    looks++
  ) {
    await sleep(bridgeLookMilliseconds);
    present = await target.ownQueues();
  }
  await inParallel(queues, targetsAtOnce, async (queue) => {
    const owner = contents.ownQueues.find(({ vhost, name }) => vhost === queue.vhost && name === queue.name)?.bridge;
    const own = present.find(({ bridge, ready }) => bridge === owner && ready);
    const spare = { ...queue, name: queue.name.replace(/^amq/, 'old'), arguments: {} };
    if (own !== undefined && (await target.step(nameOf(id, spare), look)).state === 'absent')
      return loadMessages(job, nameOf(id, { ...queue, vhost: own.vhost, name: own.name }), queue.messages);
    reporter.note(`no bridge takes the messages of ${describe('queue', queue)}, so they are in '${spare.name}'`);
    await restoreQueue(job, spare);
  });
}
