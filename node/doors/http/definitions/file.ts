// Imports the file in the setting `definitions.file`, or all files in that folder: into a new cluster, when a node starts, and when the files change. Files
// that a node of the cluster has imported are skipped until they change, so changes by users stay until then. A global parameter has the hash of the last import.
//
//   new cluster ──► imports everything, or the node does not start, so that the user corrects the file
//   cluster with data ──► imports all valid items, and logs the others. The node serves clients in any case
//
// A node looks at its own file only, so nodes with different files do not undo each other's definitions in turns.
//
// State owned: sizes and times of the files when they were last read.

import { createHash } from 'node:crypto';
import { readdirSync, statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { type Clock, isInForce } from '../../../../cluster/index.ts';
import type { Author } from '../../../access/changes.ts';
import { BrokerError } from '../../../base/errors.ts';
import { RefusedStart } from '../../../base/exit-codes.ts';
import type { Log } from '../../../base/logger.ts';
import { parseDocument } from '../../http-kit/body.ts';
import type { Context } from '../api/context.ts';
import { importedFileParameter } from './definitions.ts';
import { carryOut } from './import.ts';
import { ImportPlan, type Source } from './import-plan.ts';

const retryMilliseconds = 500;
const shortMilliseconds = 100;
const lookMilliseconds = 10_000;
/** Wait after a change, because the files may still be written. */
const settleMilliseconds = 1_000;
/** Nodes whose files change at the same time import them one after the other, this far apart. The later ones then find the import done. */
const turnMilliseconds = 2_000;

/** Imports as if an administrator had sent the file. */
const request: Author = {
  principal: { user: 'definitions.file', uid: null, tags: ['administrator'] },
  remoteAddress: 'this node',
};

interface Files {
  readonly hash: string;
  /** `name`: of the file in the folder; null: the setting names a single file. */
  readonly all: readonly { readonly name: string | null; readonly bytes: Buffer }[];
}

const reasonOf = (error: Error): string => (error instanceof BrokerError ? error.detail : error.message);

export interface DefinitionsFileOptions {
  readonly path: string;
  readonly clock: Clock;
  readonly log: Pick<Log, 'info' | 'warn'>;
  /** Creates the user from the settings, unless the cluster has users. */
  proposeFirstUser(): void;
}

export class DefinitionsFile {
  readonly #context: Context;
  readonly #options: DefinitionsFileOptions;
  #seen = '';
  /** The present file was not imported. */
  isRefused = false;
  /** True if the last import failed because the cluster could not change its metadata. The next look tries again. */
  #isPending = false;
  #isStopped = false;

  constructor(context: Context, options: DefinitionsFileOptions) {
    this.#context = context;
    this.#options = options;
  }

  /** Resolves when clients may be served. Rejects with a `RefusedStart` if a new cluster cannot take the file. */
  async start(): Promise<void> {
    this.#seen = this.#look();
    while (this.#isNewCluster && !this.#hasTenants && !this.#isStopped) await this.#wait(retryMilliseconds);
    await this.#waitForOthers();
    if (this.#isNewCluster) await this.#takeFirst();
    else {
      this.#options.proposeFirstUser();
      await this.#takeChanged();
    }
    void this.#watch();
  }

  stop(): void {
    this.#isStopped = true;
  }

  get #isNewCluster(): boolean {
    const { metadata } = this.#context.admin;
    return !metadata.access.hadUsers && metadata.queues()[Symbol.iterator]().next().done === true;
  }

  get #hasTenants(): boolean {
    return isInForce('tenants', this.#context.admin.metadata.machineVersion);
  }

  /** Waits for this node's turn. Nodes that start together mostly have the same file, and the first one imports it. */
  async #waitForOthers(): Promise<void> {
    const { clock } = this.#options;
    const files = await this.#read().catch(() => null);
    const end = clock.now() + this.#rank() * turnMilliseconds;
    while (files !== null && !this.#isTaken(files) && clock.now() < end && !this.#isStopped)
      await this.#wait(shortMilliseconds);
  }

  #isTaken({ hash }: Files): boolean {
    return this.#context.admin.metadata.parameters.parameter(null, '', importedFileParameter)?.value === hash;
  }

  async #takeFirst(): Promise<void> {
    const { proposeFirstUser } = this.#options;
    const refuse = (error: Error) => this.#refuse(reasonOf(error));
    const files = await this.#read().catch(refuse);
    const plan = await this.#planOf(files).catch(refuse);
    const refusal = plan.refusal(false);
    if (refusal !== null) return this.#refuse(plan.isValid ? `${refusal}. Remove these items from the file` : refusal);
    // Without an administrator who can log in, nobody could ever manage the cluster.
    const { bringsAdministrator } = plan;
    if (!bringsAdministrator) proposeFirstUser();
    while (!this.#isStopped) {
      try {
        await this.#carryOut(files, plan, bringsAdministrator);
        break;
      } catch (error) {
        if (!(error instanceof BrokerError) || error.code !== 'unavailable') this.#refuse(reasonOf(error as Error));
      }
      await this.#wait(retryMilliseconds);
    }
    if (bringsAdministrator) proposeFirstUser();
  }

  #refuse(reason: string): never {
    throw new RefusedStart(`definitions.file = ${JSON.stringify(this.#options.path)}: ${reason}`);
  }

  /** Never rejects: the cluster has data to serve. */
  async #takeChanged(): Promise<void> {
    const { path, log } = this.#options;
    const keep = (problem: string) => {
      this.isRefused = true;
      log.warn({ path, problem }, 'definitions.file was not imported: the cluster keeps its current definitions');
    };
    this.isRefused = false;
    this.#isPending = !this.#hasTenants;
    if (this.#isPending) return;
    try {
      const files = await this.#read();
      if (this.#isTaken(files)) return;
      const plan = await this.#planOf(files);
      const refusal = plan.refusal(true);
      if (refusal !== null) return keep(refusal);
      await this.#carryOut(files, plan, false);
    } catch (error) {
      this.#isPending = error instanceof BrokerError && error.code === 'unavailable';
      keep(reasonOf(error as Error));
    }
  }

  /** `isFirst`: the definitions bring the first users. */
  async #carryOut({ hash }: Files, plan: ImportPlan, isFirst: boolean): Promise<void> {
    const context = this.#context;
    const { path, log } = this.#options;
    if (isFirst) await carryOut(context, request, plan, (command) => context.admin.changeAtOnce(request, command));
    else await carryOut(context, request, plan);
    const parameter = { vhost: null, component: '', name: importedFileParameter, value: hash };
    await context.admin.change(request, { kind: 'setParameter', ...parameter });
    log.info({ path, imported: plan.counts }, 'definitions were imported');
    const leftOut = [...plan.unsupported, ...plan.leftOut];
    if (leftOut.length > 0) log.warn({ path, leftOut }, 'definitions.file was imported, but some items were skipped');
    const { warnings } = plan;
    if (warnings.length > 0) log.warn({ path, warnings }, 'definitions.file was imported with warnings');
  }

  async #watch(): Promise<void> {
    for (;;) {
      await this.#wait(lookMilliseconds);
      if (this.#isStopped) return;
      if (this.#look() === this.#seen && !this.#isPending) continue;
      await this.#wait(settleMilliseconds + this.#rank() * turnMilliseconds);
      if (this.#isStopped) return;
      this.#seen = this.#look();
      await this.#takeChanged();
    }
  }

  /** Returns this node's position among the running nodes. */
  #rank(): number {
    const { admin } = this.#context;
    const { nodes, node: own } = admin.status();
    return nodes.filter(({ node, up }) => up && node < own).length;
  }

  #files(): string[] {
    const { path } = this.#options;
    if (statSync(path, { throwIfNoEntry: false })?.isDirectory() !== true) return [path];
    // A folder mounted by Kubernetes has hidden folders in it.
    const names = readdirSync(path).filter((name) => !name.startsWith('.'));
    return names
      .sort()
      .map((name) => join(path, name))
      .filter((file) => statSync(file, { throwIfNoEntry: false })?.isFile() === true);
  }

  /** Returns a text that changes with the files. */
  #look(): string {
    try {
      const stateOf = (file: string) => {
        const { ino, mtimeMs, size } = statSync(file);
        return [file, ino, mtimeMs, size];
      };
      return JSON.stringify(this.#files().map(stateOf));
    } catch {
      return '';
    }
  }

  async #read(): Promise<Files> {
    const hash = createHash('sha256');
    const all: Files['all'][number][] = [];
    const paths = this.#files();
    if (paths.length === 0) throw new Error('the directory contains no files');
    for (const path of paths) {
      const name = path === this.#options.path ? null : basename(path);
      const bytes = await readFile(path).catch((error: NodeJS.ErrnoException) => {
        throw new Error(`${name === null ? '' : `${name} `}cannot be read (${error.code ?? error.message})`);
      });
      if (name !== null) hash.update(`${name}\0${bytes.length}\0`);
      hash.update(bytes);
      all.push({ name, bytes });
    }
    return { hash: hash.digest('hex'), all };
  }

  async #planOf({ all }: Files): Promise<ImportPlan> {
    const { turns, options } = this.#context;
    const sources: Source[] = [];
    for (const { name, bytes } of all) {
      // The operator's own file may be larger than a request.
      const limits = { ...options, valuesMax: Number.POSITIVE_INFINITY };
      const document = await parseDocument(bytes, name ?? 'the file', limits, turns);
      sources.push({ prefix: name === null ? '' : `${name}: `, document });
    }
    return ImportPlan.read(this.#context, sources, null, request.principal);
  }

  #wait(milliseconds: number): Promise<void> {
    return new Promise((resolve) => this.#options.clock.after(milliseconds, resolve));
  }
}
