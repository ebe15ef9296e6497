// Kafka's producer for Java, for the transactions of `kafka.ts`. `Transactions.java` measures.
//
// State owned: its process.

import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { root } from '../support/root.ts';
import { classPath } from './kafka-brokers.ts';

export type TransactionWork = 'serial' | 'plain' | 'periodic' | 'coordinator';

const errorLengthMax = 4_000;

export class JavaProducer {
  readonly #process = spawn('java', ['-Xmx512m', ...classPath, join(root, 'test/bench/Transactions.java')]);
  readonly #lines = createInterface(this.#process.stdout)[Symbol.asyncIterator]();
  #errors = '';

  constructor() {
    const keep = (text: unknown) => {
      this.#errors = `${this.#errors}${text}`.slice(-errorLengthMax);
    };
    this.#process.stderr.on('data', keep);
    this.#process.stdin.on('error', keep);
  }

  /** The topic must have three partitions. `coordinator` kills one of `pids`. */
  async measure(
    work: TransactionWork,
    { servers, pids }: { servers: readonly string[]; pids: readonly number[] },
    topic: string,
    seconds: number,
  ): Promise<number> {
    this.#process.stdin.write(`${work} ${servers} ${topic} ${seconds} ${pids}\n`);
    for (let line = await this.#lines.next(); !line.done; line = await this.#lines.next())
      if (line.value.startsWith('result ')) return Number(line.value.split(' ')[1]);
    throw new Error(`the producer has failed in the work '${work}': ${this.#errors}`);
  }

  stop(): void {
    this.#process.kill('SIGKILL');
  }
}
