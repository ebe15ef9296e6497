// The history in a dead letter's headers, and the queues that it must not enter again. PURE.
//
// A dead letter is routed and stored with its new headers, which tell of its death, and by its CC and BCC keys.
//
// A dead letter that returns to a queue that it died in, without a rejection in between, would go round for ever. It is dropped there, as in
// RabbitMQ. Only deaths noted by brokers count (`notedDeathsHeader`, which is hidden from consumers): a client may publish a message again with all
// its old headers, `x-death` included.

import { PublishFlag } from '../machine/commands.ts';
import type { MessageView } from '../machine/message-view.ts';
import type { Arguments, ArgumentValue } from '../machine/metadata-types.ts';

/** A list of the queues that a message died in since it was last rejected. Present in the headers of messages with `PublishFlag.notedDeaths`. */
export const notedDeathsHeader = 'x-warren-deaths';

/** The keys that a message had before it was moved (`earlier-keys.ts`). */
export const earlierKeysHeader = 'x-warren-keys';

const ofKeys = ['BCC', earlierKeysHeader];
const ofDeaths = [notedDeathsHeader];
const ofBoth = [...ofKeys, ...ofDeaths];
const noNames: readonly string[] = [];

/** The headers that are hidden from consumers, for a message with these flags. */
export function hiddenHeaders(flags: number): readonly string[] {
  const [hasKeys, hasDeaths] = [(flags & PublishFlag.hiddenKeys) !== 0, (flags & PublishFlag.notedDeaths) !== 0];
  if (hasKeys && hasDeaths) return ofBoth;
  return hasKeys ? ofKeys : hasDeaths ? ofDeaths : noNames;
}

/** A header that replaces the earlier one of the same name; without texts it is left out. */
export interface Note {
  readonly header: string;
  readonly texts: readonly (string | readonly string[])[];
}

/** How a message died, for the headers of its dead letter. */
export interface Death {
  readonly queue: string;
  readonly reason: string;
  readonly exchange: string;
  readonly routingKeys: readonly string[];
  /** Seconds since 1970. */
  readonly time: number;
  /** The dead letter gets another routing key, so the further keys of the message (CC and BCC) no longer apply. */
  readonly isRekeyed: boolean;
  readonly noted: Note;
  /** The header with earlier keys, if this death changes it. */
  readonly earlierKeys?: Note | undefined;
}

/** The queues that a message died in since it was last rejected. `isLetter`: it arrived as a dead letter. */
export function earlierDeaths({ flags }: MessageView, isLetter: boolean, headers: Arguments): readonly string[] {
  if ((flags & PublishFlag.notedDeaths) !== 0) return textsOf(headers[notedDeathsHeader]);
  if (!isLetter) return [];
  // The sending node was too old to note deaths.
  const names: string[] = [];
  for (const death of tablesOf(headers['x-death'])) {
    if (death.reason === 'rejected') break;
    if (typeof death.queue === 'string') names.push(death.queue);
  }
  return names;
}

/** Adds a death in `queue` to the queues that a message died in since it was last rejected. The dead letter must not enter any of these. */
export const deathsWith = (earlier: readonly string[], queue: string, reason: string): readonly string[] =>
  reason === 'rejected' ? [] : [...new Set([...earlier, queue])];

/** The header that holds these deaths. */
export const noteOf = (deaths: readonly string[]): Note => ({ header: notedDeathsHeader, texts: deaths });

/** The queue in which a dead letter died last; null: it never died. */
export function lastDeathOf(headers: Arguments): string | null {
  const queue = headers['x-last-death-queue'] ?? tablesOf(headers['x-death'])[0]?.queue;
  return typeof queue === 'string' ? queue : null;
}

/** The message's CC keys. */
export const furtherKeys = (headers: Arguments): string[] => textsOf(headers.CC);
/** The message's BCC keys, which are hidden from consumers. */
export const hiddenKeys = ({ flags }: MessageView, headers: Arguments): string[] =>
  (flags & PublishFlag.hiddenKeys) === 0 ? [] : textsOf(headers.BCC);

export const listOf = (value: ArgumentValue | undefined): readonly ArgumentValue[] =>
  Array.isArray(value) ? value : [];

export const textsOf = (value: ArgumentValue | undefined): string[] =>
  listOf(value).filter((item) => typeof item === 'string');

export const tablesOf = (value: ArgumentValue | undefined): Arguments[] =>
  listOf(value).flatMap((item) => (typeof item === 'object' && item !== null && 'table' in item ? [item.table] : []));
