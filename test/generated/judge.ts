// Says what a request has done to a node: ended it, caused an internal error, held its event loop, or taken too much memory.
//
// State owned: how much of each node's log has been read.

import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { type Launch, type LocalNode, packageFolder } from '../../chaos/local-cluster.ts';
import type { Reading } from './probe.ts';

const heldMillisecondsMax = 500;
const grownBytesMax = 200e6;

export const withProbe: Launch = {
  flags: ['--import', pathToFileURL(join(packageFolder(), 'dist', 'test', 'generated', 'probe.js')).href],
  environment: {},
};

/** Returns the figures since the last call. Null: the process has ended. */
export function askProbe({ child }: LocalNode): Promise<Reading | null> {
  return new Promise((resolve) => {
    if (child === null) return resolve(null);
    const finish = (reading: Reading | null) => {
      child.off('message', onMessage).off('exit', onExit);
      resolve(reading);
    };
    const onExit = () => finish(null);
    const onMessage = (message: unknown) => Object(message).kind === 'probe reading' && finish(message as Reading);
    child.on('message', onMessage).on('exit', onExit);
    child.send({ kind: 'probe question' }, () => {});
  });
}

export class Judge {
  readonly #logBytes = new Map<LocalNode, number>();

  /** Returns the faults of a node since the last call. `requestBytes` may be taken on top of the limit of memory. */
  async faultsOf(node: LocalNode, requestBytes: number): Promise<string[]> {
    const reading = await askProbe(node);
    if (reading === null) return [node.ended().message];
    const faults = this.#readLog(node).filter((line) => line.includes('"msg":"internal error"'));
    if (reading.heldMilliseconds >= heldMillisecondsMax)
      faults.push(`one turn took ${Math.round(reading.heldMilliseconds)} ms of processor time`);
    if (reading.grownBytes > grownBytesMax + requestBytes)
      faults.push(`memory grew by ${Math.round(reading.grownBytes / 1e6)} MB`);
    return faults.map((fault) => `${node.name}: ${fault}`);
  }

  /** Returns the whole lines that are new. */
  #readLog(node: LocalNode): string[] {
    const file = openSync(`${node.folder}.log`, 'r');
    const from = this.#logBytes.get(node) ?? 0;
    const bytes = Buffer.alloc(fstatSync(file).size - from);
    readSync(file, bytes, 0, bytes.length, from);
    closeSync(file);
    const end = bytes.lastIndexOf('\n') + 1;
    this.#logBytes.set(node, from + end);
    return bytes.toString('utf8', 0, end).split('\n');
  }
}
