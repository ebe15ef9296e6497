// Sends any bytes as a request of Kafka, each on a connection of its own, and says how the node has answered.

import { setTimeout as sleep } from 'node:timers/promises';
import type { Api } from '../../../node/doors/kafka/schemas/api.ts';
import { apiVersions, saslAuthenticate, saslHandshake } from '../../../node/doors/kafka/schemas/connecting.ts';
import { MessageReader } from '../../../node/doors/kafka/wire/reader.ts';
import { KafkaSpeaker } from '../../support/kafka-world.ts';
import { guest, rightless } from '../bench.ts';

/** `anonymous`: without a login, which counts as `guest`. `unfinished`: the client has begun a login. */
export type Caller = 'anonymous' | 'guest' | 'rightless' | 'unfinished';
export type Outcome = 'accepted' | 'refused' | 'ended' | 'abandoned';

export interface Call {
  readonly api: Api;
  readonly version: number;
  readonly bytes: Buffer;
  /** The request may rightly get no answer for long, so the client leaves after this time. */
  readonly patienceMilliseconds?: number | undefined;
  /** Damage may have changed the operation or its version. */
  readonly isDamaged?: boolean;
}

export async function connect(port: number, caller: Caller): Promise<KafkaSpeaker> {
  const speaker = new KafkaSpeaker(port);
  if (caller !== 'anonymous') await speaker.ask(saslHandshake, 1, { mechanism: 'PLAIN' });
  if (caller === 'anonymous' || caller === 'unfinished') return speaker;
  const { user, password } = caller === 'guest' ? guest : rightless;
  await speaker.ask(saslAuthenticate, 1, { authBytes: Buffer.from(`\0${user}\0${password}`) });
  return speaker;
}

/** Ends the connection afterwards. */
export async function call(speaker: KafkaSpeaker, request: Call): Promise<Outcome> {
  try {
    const answer = speaker.frame();
    speaker.send(request.bytes);
    const { patienceMilliseconds: patience } = request;
    const frame = await (patience === undefined ? answer : Promise.race([answer, sleep(patience)]));
    if (frame === null || frame === undefined) return frame === null ? 'ended' : 'abandoned';
    return request.isDamaged === true || hasError(decode(request, frame)) ? 'refused' : 'accepted';
  } finally {
    speaker.end();
  }
}

/** Throws if no client could read the answer. */
function decode({ api, version }: Call, frame: Buffer): unknown {
  const reader = new MessageReader(frame, 4, version);
  reader.isFlexible = version >= api.flexibleSince;
  if (api.key !== apiVersions.key) reader.tags();
  const answer = api.answer.read(reader);
  if (reader.at !== frame.length) throw new Error(`${frame.length - reader.at} bytes after the answer`);
  return answer;
}

const hasError = (value: unknown): boolean =>
  typeof value === 'object' &&
  value !== null &&
  !Buffer.isBuffer(value) &&
  (Boolean(Object(value).errorCode ?? Object(value).partitionErrorCode) || Object.values(value).some(hasError));
