// The options of all kinds of targets, and facts that all of them report.

import { readFileSync } from 'node:fs';
import os from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { packageFolder } from '../local-cluster.ts';
import type { Protocol } from '../options.ts';
import { abilityWords } from '../report/words.ts';
import type { Ability } from '../types.ts';
import type { Feature } from '../workload.ts';

export interface TargetOptions {
  /** Number of nodes of a cluster that the target starts. */
  readonly nodes?: number;
  /** Settings of all nodes, by key. */
  readonly settings?: Readonly<Record<string, string>>;
  /** The Toxiproxy to use: `embedded`, `path`, a file, or the URL of a running one; null: the best available. A compose project has its own. */
  readonly toxiproxy?: string | null;
  /** What the load speaks. Nodes serve Kafka's and MQTT's clients only if these are named. */
  readonly protocols?: readonly Protocol[];
  /** With `broadcasts`, nodes serve MQTT and STOMP clients. */
  readonly features?: readonly Feature[];
  /** Keeps the nodes' data and output in their temporary folder. */
  readonly keep?: boolean;
}

/** Version of this package. */
export function warrenVersion(): string {
  const { version } = JSON.parse(readFileSync(join(packageFolder(), 'package.json'), 'utf8')) as { version: string };
  return version;
}

export const thisMachine = (): { readonly node: string; readonly platform: string } => ({
  node: process.version,
  platform: `${os.platform()} ${os.release()} ${os.arch()}`,
});

/** Rejects with the error for a missing ability. */
export async function missing(target: string, ability: Ability): Promise<never> {
  throw new Error(`cannot ${abilityWords[ability]} when the target is ${target}`);
}
