// Serves backups on any node. The node that gets the request for a cut coordinates it: it chooses a replica of each group, finds an instant
// (`instant.ts`), and has the replicas copied (`copies.ts`). Any node can then pass on what a copy contains (`readers.ts`).
//
// State owned: for each cut, what the readers on this node need to know of the other groups.

import { metadataGroup } from '../machine/groups.ts';
import type { MetadataMachine } from '../machine/metadata.ts';
import type { MetadataView } from '../machine/metadata-types.ts';
import type { Random } from '../ports.ts';
import type { Replica } from '../replica/replica.ts';
import { isStream } from '../streams/stream-service.ts';
import { BackupError, type Backups, type Cut, type GroupCut, type RecordsRead, type Scope } from './api.ts';
import { type Call, defineCall } from './calls.ts';
import { type Kept, takenOf } from './copies.ts';
import type { Handoffs } from './handoffs.ts';
import { type InstantContext, Instants } from './instant.ts';
import { Readers, type ReadersContext, type Surroundings } from './readers.ts';

export interface BackupsContext extends Pick<Backups, 'rescuedLogs'>, Omit<InstantContext, 'found'>, ReadersContext {
  readonly metadata: MetadataView;
  readonly random: Random;
  /** 0: not known. */
  leaderOf(group: number): number;
  /** False while a replica of a group of streams lacks segments. */
  hasAllRecords(replica: Replica): boolean;
}

interface Reserve {
  readonly cut: string;
  readonly backup: string;
  readonly coordinator: number;
  readonly groups: readonly number[];
}

type Slice = readonly [cut: string, start: number];
type RecordsRequest = Parameters<Backups['records']>;

/** The time for which leaders wait for the coordinator, by attempt. It grows because the coordinator may be overloaded. */
const waitsMilliseconds = [250, 250, 250, 500, 500, 1_000, 2_000];
const retryMilliseconds = 50;
const keepQuestion = 'backup.keep';

export class BackupService implements Backups {
  readonly rescuedLogs: Backups['rescuedLogs'];
  readonly #context: BackupsContext;
  readonly #instants: Instants;
  readonly #readers: Readers;
  /** On the coordinator: `Surroundings` as bytes. */
  readonly #encoded = new WeakMap<Kept, Buffer>();
  readonly #surroundings = new WeakMap<Kept, Promise<Surroundings>>();
  readonly #reserve: Call<Reserve, void>;
  readonly #handoffs: Call<string, Handoffs[]>;
  /** These return bytes in base64. */
  readonly #slice: Call<Slice, string>;
  readonly #page: Call<Parameters<Backups['page']>, string>;
  readonly #records: Call<RecordsRequest, Omit<RecordsRead, 'blocks'> & { readonly blocks: string }>;

  constructor(context: BackupsContext) {
    const { copies, questions } = context;
    this.#context = context;
    this.rescuedLogs = context.rescuedLogs;
    this.#instants = new Instants({ ...context, found: (cut, indexes) => copies.begin(cut, indexes) });
    this.#readers = new Readers(context, (cut) => this.#surroundingsOf(cut));
    this.#reserve = defineCall(context, 'backup.reserve', ({ cut, backup, coordinator, groups }: Reserve) =>
      copies.reserve(cut, backup, coordinator, groups),
    );
    this.#handoffs = defineCall(context, 'backup.handoffs', (cut: string) => copies.handoffs(cut));
    this.#slice = defineCall(context, 'backup.slice', ([cut, start]: Slice) =>
      this.#encodedOf(cut).toString('base64', start, start + context.limits.questions.answerBytesMax / 2),
    );
    this.#page = defineCall(context, 'backup.frames', async (request: Parameters<Backups['page']>) =>
      (await this.#readers.page(...request)).toString('base64'),
    );
    this.#records = defineCall(context, 'backup.records', async (request: RecordsRequest) => {
      const read = await this.#readers.records(...request);
      return { ...read, blocks: Buffer.concat(read.blocks).toString('base64') };
    });
    questions.answer(keepQuestion, (body) => copies.keep(...(body as [string, boolean])) ?? null);
  }

  async catchUp(): Promise<void> {
    if ((await this.#context.upToDate(metadataGroup)) === undefined)
      throw new BackupError('unavailable', 'this node may be missing recent changes to the cluster: try again');
  }

  async cut(backup: string, scope: Scope | null): Promise<Cut> {
    const { clock, random, questions, limits } = this.#context;
    const deadline = clock.now() + this.#milliseconds;
    for (let attempt = 0; ; attempt++) {
      const cut = random.bytes(12).toString('hex');
      try {
        return await this.#attempt(cut, backup, scope, waitsMilliseconds[attempt]!);
      } catch (error) {
        void questions.ask(keepQuestion, [backup, false, cut], { milliseconds: limits.feed.queryMilliseconds });
        if (!(error instanceof BackupError)) throw error;
        if (attempt === waitsMilliseconds.length - 1 || clock.now() > deadline)
          throw new BackupError('unavailable', `the cluster cannot be backed up at the moment: ${error.message}`);
      }
      await new Promise<void>((resolve) => clock.after(retryMilliseconds * (1 + attempt), resolve));
    }
  }

  async #attempt(cut: string, backup: string, scope: Scope | null, waitMilliseconds: number): Promise<Cut> {
    const { node: self, metadata, groups: replicas, copies, leaderOf, hasAllRecords } = this.#context;
    await this.catchUp();
    const groups = this.#groupsIn(metadata);
    const leaderless = groups.find((group) => leaderOf(group) === 0);
    if (leaderless !== undefined) throw new BackupError('unavailable', `Raft group ${leaderless} has no leader`);
    // Reading a copy on this node needs no way through the network.
    const isUsable = (replica: Replica | undefined) =>
      replica?.isReadable && replica.hasCaughtUp && hasAllRecords(replica);
    const holderOf = (group: number) =>
      group === metadataGroup || isUsable(replicas.get(group)) ? self : leaderOf(group);
    const parts = groups.map((group) => ({ cut, group, node: holderOf(group) }));
    const leaders = Map.groupBy(groups, leaderOf);
    const holders = [...Map.groupBy(parts, ({ node }) => node)];
    await Promise.all(
      holders.map(([node, own]) =>
        this.#reserve(
          node,
          { cut, backup, coordinator: self, groups: own.map(({ group }) => group) },
          this.#milliseconds,
        ),
      ),
    );
    // A leader that keeps a copy learns the index from its own report.
    if (parts.some(({ group, node }) => node !== self && !leaders.get(node)?.includes(group)))
      throw new BackupError('unavailable', 'a leader change is in progress');
    await this.#instants.find(cut, leaders, waitMilliseconds);
    const time = replicas.get(metadataGroup)!.stamp();
    const found = (await Promise.all(holders.map(([node]) => this.#handoffs(node, cut, this.#milliseconds)))).flat();
    // Several rescued nodes can disagree about what has happened, so each message is saved where one of them has it.
    const handoffs = this.rescuedLogs === null ? found : [];
    if (handoffs.some(({ isMidTransaction }) => isMidTransaction))
      throw new BackupError(
        'unavailable',
        'a large Redis transaction (MULTI/EXEC) is still writing to streams. Try again when it has finished',
      );
    const kept = copies.use(cut);
    const copy = kept.copies.get(metadataGroup)!;
    const head = Buffer.from(`${JSON.stringify({ handoffs, scope })}\n`);
    this.#encoded.set(kept, Buffer.concat([head, ...(await takenOf(copy)).pieces.splice(0)]));
    copy.keptTo = 0;
    const { metadata: saved } = await this.#surroundingsOf(cut);
    const added = this.#groupsIn(saved).find((group) => !groups.includes(group));
    if (added !== undefined) throw new BackupError('unavailable', `Raft group ${added} is being created`);
    const others = parts.filter(({ group }) => group !== metadataGroup);
    return {
      time,
      metadata: { cut, group: metadataGroup, node: self },
      shards: others.filter(({ group }) => !isStream(saved, group)),
      streams: others.filter(({ group }) => isStream(saved, group)),
    };
  }

  #groupsIn(metadata: MetadataView): number[] {
    const isWorking = (group: number) => this.rescuedLogs!.has(group) && this.#context.groups.get(group)?.isReadable;
    const placed = [...metadata.placements()].filter(([group, { state }]) =>
      this.rescuedLogs === null ? state !== 'new' : isWorking(group),
    );
    return [metadataGroup, ...placed.map(([group]) => group)];
  }

  async metadata({ cut, node }: GroupCut): Promise<MetadataView> {
    const isHere = node === this.#context.node;
    return (await (isHere ? this.#surroundingsOf(cut) : this.#fetchSurroundings(cut, node))).metadata;
  }

  async page(part: GroupCut, page: number): Promise<Buffer> {
    if (part.node === this.#context.node) return this.#readers.page(part, page);
    return Buffer.from(await this.#page(part.node, [part, page], this.#milliseconds), 'base64');
  }

  async records(...request: RecordsRequest): Promise<RecordsRead> {
    const [{ node }] = request;
    if (node === this.#context.node) return this.#readers.records(...request);
    const read = await this.#records(node, request, this.#milliseconds);
    return { ...read, blocks: [Buffer.from(read.blocks, 'base64')] };
  }

  async keep(backup: string, isKept: boolean): Promise<void> {
    const { questions, limits } = this.#context;
    await questions.ask(keepQuestion, [backup, isKept], { milliseconds: limits.feed.queryMilliseconds });
  }

  get #milliseconds(): number {
    return this.#context.limits.backup.idleMilliseconds / 2;
  }

  #encodedOf(cut: string): Buffer {
    const encoded = this.#encoded.get(this.#context.copies.use(cut));
    if (encoded === undefined)
      throw new BackupError(
        'invalid',
        'cannot back up the cluster metadata: its snapshot was not found. Start a new backup',
      );
    return encoded;
  }

  async #surroundingsOf(cut: string): Promise<Surroundings> {
    const kept = this.#context.copies.use(cut);
    return this.#surroundings
      .getOrInsertComputed(kept, () => this.#fetchSurroundings(cut, kept.coordinator))
      .catch((error: unknown) => {
        this.#surroundings.delete(kept);
        throw error;
      });
  }

  async #fetchSurroundings(cut: string, coordinator: number): Promise<Surroundings> {
    const { node, copies } = this.#context;
    const bytes = coordinator === node ? this.#encodedOf(cut) : await this.#fetchEncoded(cut, coordinator);
    const headEnd = bytes.indexOf('\n');
    const metadata = (await copies.spareOf(metadataGroup, [bytes.subarray(headEnd + 1)])) as MetadataMachine;
    return { ...JSON.parse(bytes.toString('utf8', 0, headEnd)), metadata };
  }

  async #fetchEncoded(cut: string, coordinator: number): Promise<Buffer> {
    const slices: Buffer[] = [];
    for (let start = 0; slices.at(-1)?.length !== 0; start += slices.at(-1)!.length)
      slices.push(Buffer.from(await this.#slice(coordinator, [cut, start], this.#milliseconds), 'base64'));
    return Buffer.concat(slices);
  }
}
