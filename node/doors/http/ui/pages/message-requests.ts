// Requests messages with shortened payloads for display, and a whole payload for a download.

import type { Message, SearchStep } from '../../../../http-answers/index.ts';
import { bytesOf } from './payload.ts';
import { ask as get } from './requests.ts';

const shownBytes = 65_536;

/** The request that returned each message, and the message's position in the answer. */
const origins = new WeakMap<Message, { readonly url: string; readonly position: number }>();

type Answer = readonly Message[] | SearchStep;
const messagesIn = (answer: Answer) => ('matches' in answer ? answer.matches : answer) as readonly Message[];

/** `url` must have a query. */
export async function getMessages<T extends Answer>(url: string): Promise<T> {
  const answer: T = await get(`${url}&truncate=${shownBytes}`);
  for (const [position, message] of messagesIn(answer).entries()) origins.set(message, { url, position });
  return answer;
}

/** Rejects if the payload was shortened and the message is no longer in its place. */
export async function getPayload(message: Message): Promise<Uint8Array> {
  const shown = bytesOf(message);
  if (shown.length >= message.payload_bytes) return shown;
  const { url, position } = origins.get(message)!;
  const again = messagesIn(await get(url))[position];
  const bytes = again === undefined ? new Uint8Array() : bytesOf(again);
  const isSame =
    bytes.length === message.payload_bytes &&
    JSON.stringify(again?.properties) === JSON.stringify(message.properties) &&
    shown.every((byte, at) => byte === bytes[at]);
  if (!isSame)
    throw new Error(
      'Cannot download the message: the message is no longer at this position in the queue. Refresh the list and try again.',
    );
  return bytes;
}
