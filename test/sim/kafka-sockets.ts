// The connections of a simulated client of Kafka. A request without an answer throws `Lost`.

import type { Connection, Net } from '../../cluster/ports.ts';
import { type KafkaSpeaker, speakerInMemory } from '../support/kafka-world.ts';
import { hostOf } from './actor.ts';
import type { WorkloadContext } from './workload.ts';

export const kafkaPort = 9092;
const patienceMilliseconds = 4_000;

export class Lost extends Error {}

/** For `catch`: lets other errors pass. */
export function ifLost(error: unknown): null {
  if (error instanceof Lost) return null;
  throw error;
}

export class KafkaSockets {
  readonly #context: WorkloadContext;
  readonly #name: string;
  readonly #net: Net;
  readonly #speakers: KafkaSpeaker[] = [];

  constructor(context: WorkloadContext, role: string) {
    this.#context = context;
    this.#name = `${context.name}-${role}`;
    this.#net = context.world.clientNet(this.#name);
  }

  connect(node: number): KafkaSpeaker {
    const { clock, trace } = this.#context.world;
    const early: Buffer[] = [];
    let socket: Connection | null = null;
    const { speaker, receive } = speakerInMemory(
      (bytes) => (socket === null ? early.push(bytes) : socket.write([bytes])),
      () => socket?.close(),
    );
    this.#net.connect({ host: hostOf(node), port: kafkaPort }, (_, opened) => {
      if (opened === null) return receive(null);
      socket = Object.assign(opened, { onData: receive, onClose: () => receive(null) });
      if (early.length > 0) opened.write(early);
    });
    const ask = speaker.ask.bind(speaker);
    speaker.ask = async (api, version, request) => {
      this.#context.operations++;
      const timer = clock.after(patienceMilliseconds, () => speaker.end());
      const answer = await ask(api, version, request);
      timer.cancel();
      trace.line(this.#name, `operation ${api.key} at ${hostOf(node)}: ${JSON.stringify(answer, shown)}`);
      if (answer === null) throw new Lost();
      return answer;
    };
    this.#speakers.push(speaker);
    return speaker;
  }

  closeAll(): void {
    for (const speaker of this.#speakers.splice(0)) speaker.end();
  }
}

const shown = (name: string, value: unknown) =>
  name === 'records' ? undefined : typeof value === 'bigint' ? `${value}` : value;
