// Damages durable bytes of one node, never of more than one in a run (`FaultContext.mayDamage`). The damage is found at once, much later by a read,
// or never.
//
// Two places are spared, because their damage cannot be detected. Only one of the manifest's two copies is hit, always the same: without both a node
// cannot know its data, and must be replaced. The end of the log is never hit: a cut or changed end looks like the effect of a crash.

import { streamsFolder } from '../../../cluster/node-log.ts';
import { copyFiles, damageFile, liveDamages, restDamages } from '../../support/disk/damage.ts';
import type { MemoryDisk } from '../../support/memory-disk.ts';
import type { Details, FaultContext, FaultKind } from './target.ts';

/** The last log files: the one that is written to, the one prepared after it, and the one before, which may just have been sealed. */
const newestFiles = 3;
const manifests = ['manifest', 'manifest.copy'] as const;

/** By disk: the copy of the manifest that may be hit. */
const exposed = new WeakMap<MemoryDisk, string>();

const isLogFile = (path: string) => /^log\/\d+\.log$/.test(path);
const sequenceOf = (path: string) => Number.parseInt(path.slice(path.lastIndexOf('/') + 1), 10);

/** Whether a file may be damaged, given all present files. */
function mayHit(disk: MemoryDisk, { oneIn }: FaultContext): (path: string) => boolean {
  const manifest = exposed.get(disk) ?? manifests[oneIn(2) ? 0 : 1]!;
  exposed.set(disk, manifest);
  const logs = disk.paths().filter(({ path }) => isLogFile(path));
  const sequences = logs.map(({ path }) => sequenceOf(path)).sort((a, b) => b - a);
  const newest = sequences[newestFiles - 1] ?? 0;
  const isOfStreams = (path: string) =>
    path.startsWith(`${streamsFolder}/`) && isLogFile(path.slice(streamsFolder.length + 1));
  const ofStreams = new Set(disk.paths().flatMap(({ path }) => (isOfStreams(path) ? [sequenceOf(path)] : [])));
  return (path) => {
    if (isLogFile(path)) return sequenceOf(path) < newest;
    if (path === manifest || /^(log\/\d+\.kept|snapshots\/[\w-]+)$/.test(path)) return true;
    // Of streams: their segments, and the log files that only these keep.
    const linked = /^streams\/ranges\/[\d-]+\.\d+\.(\d+)-\d+\.log$/.exec(path)?.[1];
    if (linked !== undefined) return !ofStreams.has(Number(linked));
    return /^streams\/ranges\/[\d-]+\.(range|\d+\.packed)$/.test(path);
  };
}

function damageable(disk: MemoryDisk, context: FaultContext): string[] {
  const fits = mayHit(disk, context);
  return disk
    .paths()
    .filter(({ path, bytes }) => bytes > 0 && fits(path))
    .map(({ path }) => path);
}

/** The damaged node of this run, or one that may still be damaged. */
function pickVictim({ target, pick, mayDamage }: FaultContext): number | null {
  const node = pick(target.nodes());
  if (mayDamage(node)) return node;
  return target.nodes().find(mayDamage) ?? null;
}

const rot: FaultKind = {
  kind: 'damage',
  profiles: ['disk'],
  everyMilliseconds: 7_000,
  begin(context) {
    const { target, pick, random } = context;
    const node = pickVictim(context);
    if (node === null) return null;
    const paths = damageable(target.disk(node), context);
    if (paths.length === 0) return null;
    const path = pick(paths);
    const damage = pick(liveDamages);
    const done = damageFile(target.disk(node), path, damage, random);
    return done === null ? null : { details: { node, path, damage, ...done }, milliseconds: 0 };
  },
};

/** The machine loses power, and some of its files are damaged when it returns. */
const atRest: FaultKind = {
  kind: 'damage-at-rest',
  profiles: ['disk'],
  everyMilliseconds: 9_000,
  begin(context) {
    const { target, pick, random, oneIn, between, keepDown, mayStop } = context;
    const node = pickVictim(context);
    if (node === null || !mayStop()) return null;
    const disk = target.disk(node);
    target.crash(node);
    keepDown(node, between(0, 1_000));
    const done: string[] = [];
    for (let count = oneIn(3) ? between(2, 4) : 1; count > 0; count--) {
      const paths = damageable(disk, context);
      if (paths.length === 0) break;
      const path = pick(paths);
      const damage = oneIn(2) ? pick(restDamages) : pick(liveDamages);
      if (damageFile(disk, path, damage, random) !== null) done.push(`${damage} ${path}`);
    }
    return { details: { node, done }, milliseconds: 0 };
  },
};

/** Recent versions of files return, as from a backup: changed and deleted ones. */
const stale: FaultKind = {
  kind: 'stale-files',
  profiles: ['disk'],
  everyMilliseconds: 8_000,
  begin(context) {
    const { target, pick, oneIn, between, keepDown, mayStop, report } = context;
    const node = pickVictim(context);
    if (node === null) return null;
    const disk = target.disk(node);
    const copies = copyFiles(disk);
    const milliseconds = between(200, 8_000);
    let isOver = false;
    target.clock.after(milliseconds, () => {
      if (isOver || !target.nodes().includes(node) || !mayStop()) return;
      const fits = mayHit(disk, context);
      const changed = [...copies.keys()].filter((path) => fits(path) && differs(disk, path, copies.get(path)!));
      if (changed.length === 0) return;
      target.crash(node);
      keepDown(node, between(0, 1_000));
      const done: string[] = [];
      for (let count = oneIn(3) ? 2 : 1; count > 0; count--) {
        const path = pick(changed);
        disk.put(path, copies.get(path)!);
        done.push(path);
      }
      const details: Details = { node, done };
      report('put-back', details);
    });
    return {
      details: { node, files: copies.size, milliseconds },
      milliseconds: milliseconds + 1,
      end: () => {
        isOver = true;
      },
    };
  },
};

/**
 * The machine loses power, and returns without the log of its streams and their segments, as if they were on a disk of their own. Meanwhile another replica
 * was behind, and the one that has everything stays away: the two must not form a majority.
 */
export const lostStreams: FaultKind = {
  kind: 'lost-streams',
  profiles: ['disk'],
  separateSeeds: 6,
  everyMilliseconds: 9_000,
  begin(context) {
    const { target, pick, between, keepDown, report } = context;
    const node = pickVictim(context);
    if (node === null || target.nodes().some((other) => target.state(other) !== 'up')) return null;
    const streams = () =>
      target
        .disk(node)
        .paths()
        .filter(({ path }) => path.startsWith(`${streamsFolder}/`));
    if (streams().length === 0) return null;
    const behind = pick(target.nodes().filter((other) => other !== node));
    const milliseconds = between(200, 2_000);
    target.kill(behind);
    keepDown(behind, milliseconds);
    let isOver = false;
    target.clock.after(milliseconds, () => {
      if (isOver || !target.nodes().includes(node)) return;
      for (const other of target.nodes()) {
        if (other === behind) continue;
        target.crash(other);
        keepDown(other, other === node ? 0 : between(2_000, 6_000));
      }
      const lost = streams();
      for (const { path } of lost) target.disk(node).put(path, null);
      report('streams-lost', { node, files: lost.length });
    });
    return {
      details: { node, behind, milliseconds },
      milliseconds: milliseconds + 1,
      end: () => {
        isOver = true;
      },
    };
  },
};

function differs(disk: MemoryDisk, path: string, copy: Buffer): boolean {
  return !disk.paths().some((file) => file.path === path) || !disk.contents(path).equals(copy);
}

export const damageKinds: readonly FaultKind[] = [rot, atRest, stale];
