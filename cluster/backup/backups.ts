// Serves backups on any node: it finds a node with a replica for each cut, passes on its pages, and reads the records of streams.
//
// State owned: none; `cuts.ts` has the cuts of this node.

import type { Background } from '../background/background.ts';
import { metadataGroup } from '../machine/groups.ts';
import type { MetadataView } from '../machine/metadata-types.ts';
import type { ClusterLimits } from '../options.ts';
import type { Clock } from '../ports.ts';
import type { Questions } from '../questions/questions.ts';
import type { StreamAnswer, Streams } from '../streams/api.ts';
import { BlockWriter } from '../streams/segment-format.ts';
import { BackupError, type Backups, type CutHandle, type CutRequest, type RecordsRead } from './api.ts';
import type { Cuts, CutsContext } from './cuts.ts';

export interface BackupsContext extends Pick<Backups, 'rescuedLogs'>, Pick<CutsContext, 'upToDate'> {
  readonly node: number;
  readonly limits: ClusterLimits;
  readonly clock: Clock;
  readonly background: Background;
  readonly metadata: MetadataView;
  readonly cuts: Cuts;
  readonly questions: Pick<Questions, 'ask' | 'answer'>;
  readonly streams: Pick<Streams, 'readStream'>;
}

type Told<T> = { readonly value: T } | Pick<BackupError, 'code' | 'message'>;

const cutQuestion = 'backup.cut';
const pageQuestion = 'backup.page';
const keepQuestion = 'backup.keep';
/** Bytes of records between two rests, and in one answer. */
const readBytes = 512 * 1024;
const answerBytes = 4 * 1024 * 1024;

export class BackupService implements Backups {
  readonly rescuedLogs: Backups['rescuedLogs'];
  readonly #context: BackupsContext;

  constructor(context: BackupsContext) {
    this.#context = context;
    this.rescuedLogs = context.rescuedLogs;
    const { questions, cuts } = context;
    questions.answer(cutQuestion, (request) => told(cuts.take(request as CutRequest)));
    questions.answer(pageQuestion, (body) =>
      told(cuts.page(...(body as [string, number])).then((page) => page.toString('base64'))),
    );
    questions.answer(keepQuestion, (body) => cuts.keep(...(body as [string, boolean])) ?? null);
  }

  async catchUp(): Promise<void> {
    if ((await this.#context.upToDate(metadataGroup)) === undefined)
      throw new BackupError('unavailable', 'the metadata of this node is not up to date');
  }

  async cut(request: CutRequest): Promise<CutHandle | null> {
    const { node: self, metadata } = this.#context;
    const { group } = request;
    const problems: string[] = [];
    if (metadata.placement(group) === undefined) await this.catchUp();
    if (metadata.placement(group) === undefined) return null;
    // A rescued node also gives a replica that was moving to it, or away from it.
    const holders = this.rescuedLogs?.has(group) ? [self] : metadata.replicas(group);
    // The pages of a cut here need no way through the network.
    for (const node of holders.toSorted((a, b) => Number(b === self) - Number(a === self))) {
      try {
        return await this.#ask<CutHandle>(node, cutQuestion, request);
      } catch (error) {
        if (!(error instanceof BackupError) || error.code === 'invalid') throw error;
        problems.push(error.message);
      }
    }
    throw new BackupError('unavailable', `group ${group} cannot be read: ${problems.join('; ')}`);
  }

  async page({ node, cut }: Omit<CutHandle, 'time'>, page: number): Promise<Buffer> {
    if (node !== this.#context.node)
      return Buffer.from(await this.#ask<string>(node, pageQuestion, [cut, page]), 'base64');
    return this.#valueOf(node, await told(this.#context.cuts.page(cut, page)));
  }

  async keep(backup: string, isKept: boolean): Promise<void> {
    const { questions, limits } = this.#context;
    await questions.ask(keepQuestion, [backup, isKept], { milliseconds: limits.feed.queryMilliseconds });
  }

  async records(stream: number, from: number, end: number): Promise<RecordsRead | null> {
    const work = this.#context.background.begin();
    // The command may have heard of the stream from another node.
    if (this.#context.metadata.queueByUid(stream) === undefined) await this.catchUp();
    const blocks = new BlockWriter(0, answerBytes / 2);
    let next = from;
    while (next < end && blocks.bytes < answerBytes) {
      const answer = await this.#read(stream, next);
      if (answer === null) return null;
      if (answer.lostFrom !== undefined) {
        if (next > from) break;
        return { blocks: [], next: Math.min(end, answer.next), isLost: true };
      }
      for (const { offset, time, message } of answer.records) {
        if (offset >= end) break;
        blocks.follow(offset, time);
        blocks.add(message, time);
      }
      answer.giveBack?.();
      // The replica that has answered may be behind the one that made the cut.
      if (answer.next <= next) throw new BackupError('unavailable', `a replica lacks record ${next} of a stream`);
      next = Math.min(end, answer.next);
      await work.rest();
    }
    blocks.endBlock();
    return { blocks: blocks.take(), next, isLost: false };
  }

  #read(uid: number, from: number): Promise<StreamAnswer> {
    const { metadata, streams, clock, limits } = this.#context;
    const group = metadata.queueByUid(uid)?.shard;
    if (group === undefined) return Promise.resolve(null);
    return new Promise((resolve, reject) => {
      let isWanted = true;
      const timer = clock.after(limits.backup.idleMilliseconds / 2, () => {
        isWanted = false;
        reject(new BackupError('unavailable', `no replica of group ${group} gives the records of a stream`));
      });
      const done = (answer: StreamAnswer) => {
        timer.cancel();
        resolve(answer);
      };
      streams.readStream(group, uid, from, readBytes, () => isWanted, done, { isolation: 'all', borrows: true });
    });
  }

  async #ask<T>(node: number, question: string, body: unknown): Promise<T> {
    const { questions, limits } = this.#context;
    const { answers, missing } = await questions.ask(question, body, {
      nodes: [node],
      milliseconds: limits.backup.idleMilliseconds / 2,
    });
    const silence = missing[0]?.reason === 'older' ? 'it runs a release without backups' : 'it does not answer';
    return this.#valueOf(node, (answers[0]?.value as Told<T> | undefined) ?? { code: 'unavailable', message: silence });
  }

  #valueOf<T>(node: number, answer: Told<T>): T {
    if ('value' in answer) return answer.value;
    throw new BackupError(answer.code, `node ${this.#context.metadata.member(node)?.name ?? node}: ${answer.message}`);
  }
}

const told = <T>(work: Promise<T>): Promise<Told<T>> =>
  work.then(
    (value) => ({ value }),
    (error: unknown) => {
      if (!(error instanceof BackupError)) throw error;
      return { code: error.code, message: error.message };
    },
  );
