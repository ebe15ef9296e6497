// Keys at the terminal of `warren start`: inject a fault into the cluster and watch it recover.
//
//   k: kill -9 the node that leads most    p: cut it off from the other nodes    r: heal    q, Ctrl-C: stop    h, ?: this
//
// State owned: the terminal's raw mode, and the queue of pressed keys. Faults go through the launcher, which restarts dead nodes as always.
// Invariants: after `end`, and when the process exits, the terminal is restored. Keys are handled one after the other, each by the nodes' state at
// that time; the keys that stop the cluster act at once.

import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { NodeConfig } from '../config/config.ts';
import { askNode } from '../supervisor/ask.ts';

/** A terminal; `process.stdin` where it is one. */
export type KeyInput = NodeJS.ReadableStream & { setRawMode(on: boolean): unknown };

/** A node whose process runs. */
export interface KeyNode {
  readonly config: NodeConfig;
  /** A key has cut the node off from the other nodes. */
  readonly isolated: boolean;
}

/** The operations behind the keys. */
export interface KeyTarget {
  /** Number of nodes of the cluster, running or not. */
  readonly nodesCount: number;
  running(): readonly KeyNode[];
  kill(node: KeyNode): void;
  isolate(node: KeyNode, on: boolean): void;
  stop(): void;
  print(line: string): void;
}

export const keysHelp = 'keys: k kill the leader  p cut the leader off  r reconnect it  q quit';

/** What a terminal in raw mode sends for Ctrl-C. */
const ctrlC = '\u0003';

export class LaunchKeys {
  readonly #input: KeyInput;
  readonly #target: KeyTarget;
  readonly #onData = (chunk: Buffer | string) => this.#handleKey(chunk.toString());
  readonly #onExit = () => this.end();
  #working: Promise<void> = Promise.resolve();
  #ended = false;

  /** Starts to read keys. */
  constructor(input: KeyInput, target: KeyTarget) {
    this.#input = input;
    this.#target = target;
    input.setRawMode(true);
    input.on('data', this.#onData);
    input.resume();
    process.on('exit', this.#onExit);
  }

  end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#input.off('data', this.#onData);
    this.#input.pause();
    this.#input.setRawMode(false);
    process.off('exit', this.#onExit);
  }

  #handleKey(text: string): void {
    for (const key of text) {
      if (this.#ended) return;
      switch (key) {
        case ctrlC:
        case 'q':
          this.#target.stop();
          break;
        case 'h':
        case '?':
          this.#target.print(keysHelp);
          break;
        case 'k':
          this.#runTask(() => this.#kill());
          break;
        case 'p':
          this.#runTask(() => this.#partition());
          break;
        case 'r':
          this.#runTask(async () => this.#heal());
          break;
        default:
      }
    }
  }

  #runTask(task: () => Promise<void>): void {
    this.#working = this.#working.then(() => (this.#ended ? undefined : task()));
  }

  async #kill(): Promise<void> {
    const leader = await findLeader(this.#target.running());
    if (this.#ended) return;
    if (leader === null) return this.#target.print('k: cannot kill the leader: no node is a leader right now');
    this.#target.print(`k: kill -9 ${describe(leader)}`);
    this.#target.kill(leader.node);
  }

  async #partition(): Promise<void> {
    const { nodesCount } = this.#target;
    if (nodesCount === 1) return this.#target.print('p: cannot disconnect the leader: the cluster has only one node');
    const reachable = this.#target.running().filter(({ isolated }) => !isolated);
    const leader = await findLeader(reachable);
    if (this.#ended) return;
    if (leader === null) return this.#target.print('p: cannot disconnect the leader: no node is a leader right now');
    const left = reachable.length - 1;
    const quorum =
      2 * left > nodesCount
        ? ''
        : ` That leaves only ${left} of ${nodesCount} nodes running and connected, which is not a quorum, so no node can confirm publishes.`;
    this.#target.print(
      `p: ${describe(leader)}, is cut off from the other nodes, but not from its clients.${quorum} Press r to reconnect it`,
    );
    this.#target.isolate(leader.node, true);
  }

  #heal(): void {
    const isolated = this.#target.running().filter((node) => node.isolated);
    const names = isolated.map(({ config }) => config.name).join(', ');
    this.#target.print(
      names === ''
        ? 'r: there is nothing to reconnect: no node has been disconnected with the p key'
        : `r: ${names} can reach the other nodes again`,
    );
    for (const node of isolated) this.#target.isolate(node, false);
  }
}

interface Leader {
  readonly node: KeyNode;
  readonly leads: number;
  readonly of: number;
}

const describe = ({ node, leads, of }: Leader): string =>
  `${node.config.name}, which leads ${leads} of ${of} Raft groups`;

/**
 * Finds the node that leads most groups, by what each node reports. A node that was cut off may still report old leaderships, but with lower terms.
 */
async function findLeader(nodes: readonly KeyNode[]): Promise<Leader | null> {
  const answers = await Promise.all(nodes.map(({ config }) => askNode(config.settings, '/cluster')));
  const leaders = new Map<number, { readonly node: KeyNode; readonly term: number }>();
  const groups = new Set<number>();
  for (const [at, node] of nodes.entries())
    for (const { group, role, term, halted } of groupsIn(answers[at]?.value)) {
      groups.add(group);
      if (role === 'leader' && halted === null && term > (leaders.get(group)?.term ?? -1))
        leaders.set(group, { node, term });
    }
  const counts = nodes.map((node) => ({
    node,
    leads: [...leaders.values()].filter((leader) => leader.node === node).length,
    of: groups.size,
  }));
  const most = counts.reduce<Leader | null>((a, b) => (a === null || b.leads > a.leads ? b : a), null);
  return most === null || most.leads === 0 ? null : most;
}

interface GroupSaid {
  readonly group: number;
  readonly role: string;
  readonly term: number;
  readonly halted: string | null;
}

function groupsIn(value: unknown): readonly GroupSaid[] {
  const { groups } = Object(value) as { groups?: unknown };
  return Array.isArray(groups) ? groups : [];
}

/** Returns the terminal if this process may read keys: the system would stop a background process that tries. */
export function terminalInput(): KeyInput | null {
  return process.stdin.isTTY === true && isInForeground() ? process.stdin : null;
}

/** Whether this process group is in the terminal's foreground; false where the system does not report it. */
function isInForeground(): boolean {
  const [own, terminals] = processGroups();
  return own !== undefined && own > 0 && own === terminals;
}

function processGroups(): readonly (number | undefined)[] {
  try {
    // Format: pid (name, in parentheses, with any characters) state ppid pgrp session tty tpgid …
    const fields = readFileSync('/proc/self/stat', 'utf8')
      .replace(/^.*\) /s, '')
      .split(' ');
    return [Number(fields[2]), Number(fields[5])];
  } catch {
    const { stdout } = spawnSync('ps', ['-o', 'pgid=,tpgid=', '-p', String(process.pid)], { encoding: 'utf8' });
    return (stdout ?? '').trim().split(/\s+/).map(Number);
  }
}
