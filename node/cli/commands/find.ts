// `warren find` and `warren replay`.

import { printable } from '../../base/text.ts';
import type { FoundMessage, SearchStep } from '../../http-answers/index.ts';
import { type Api, pathOf } from '../api.ts';
import type { Call, Programs } from '../command.ts';
import { ApiRefusal } from '../errors.ts';
import { counted, countOf, fitted } from '../format.ts';
import { noteOpenTransaction } from '../open-transactions.ts';

type Progress = Omit<SearchStep, 'matches'>;

const matchesPerStepMax = 1000;
/** Each message takes two entries of the log, one after the other. */
const replayMilliseconds = 600_000;
/** As shells report a command that Ctrl-C has ended. */
const interrupted = 130;
const clearLine = '\r\x1b[K';

export const find: Programs = {
  '': async (call) => {
    const { given, printer, isJson } = call;
    const wanted = given.whole('count', 20, 1, 1_000_000_000);
    const api = await call.api();
    const showsProgress = printer.isTerminal && !isJson;
    let stop = () => {};
    const stopped = new Promise<null>((resolve) => {
      stop = () => resolve(null);
    });
    let progress = null as Progress | null;
    let found = 0;
    process.once('SIGINT', stop);
    try {
      const ask = stepsOf(call, api);
      while (progress?.cursor !== null && found < wanted && !printer.isReaderGone) {
        const step: SearchStep | null = await Promise.race([
          stopped,
          ask(progress?.cursor ?? '', Math.min(wanted - found, matchesPerStepMax)),
        ]);
        if (step === null) return interrupted;
        const { matches, ...rest } = step;
        progress = rest;
        found += matches.length;
        const lines = matches.map(
          (match) => `${isJson ? JSON.stringify(match) : fitted(lineOf(match), printer.width)}\n`,
        );
        const status = showsProgress ? fitted(summaryOf(rest, found), printer.width - 1) : '';
        await printer.write((showsProgress ? clearLine : '') + lines.join('') + status);
      }
      return found > 0 ? 0 : 1;
    } finally {
      process.off('SIGINT', stop);
      if (showsProgress) await printer.write(clearLine);
      const hint = found === wanted && progress?.cursor ? ' Increase --count to find more.' : '';
      if (progress !== null && isJson) printer.line(JSON.stringify({ found, ...progress }));
      else if (progress !== null) printer.note(summaryOf(progress, found) + hint);
      if (progress?.cursor === null) await noteOpenTransaction(call);
    }
  },
};

/** Returns the function that asks for a step. The name is that of a topic, or else of a queue. */
function stepsOf({ given, vhost, words: [name = '', text] }: Call, api: Api) {
  const criteria = Object.fromEntries(['key', 'header', 'since', 'until'].map((flag) => [flag, given.text(flag)]));
  let kind = given.has('queue') ? 'queues' : 'topics';
  const ask = (cursor: string, count: number): Promise<SearchStep> =>
    api.read<SearchStep>(pathOf(kind, vhost, name, 'find'), { ...criteria, text, cursor, count }).catch((error) => {
      if (kind === 'queues' || cursor !== '' || !(error instanceof ApiRefusal) || error.status !== 404) throw error;
      kind = 'queues';
      return ask(cursor, count);
    });
  return ask;
}

/** Never says that there is no match, unless the search has reached its end. */
function summaryOf({ cursor, searched, total, not_searched: left }: Progress, matches: number): string {
  const found = `${matches === 0 ? 'No' : counted(matches)} ${matches > 1 ? 'matches' : 'match'}`;
  const all = `${counted(total)} ${total === 1 ? 'message' : 'messages'}`;
  const omitted = [
    left.leased > 0 && `${counted(left.leased)} unacked`,
    left.delayed > 0 && `${counted(left.delayed)} delayed`,
    left.unreadable > 0 && `${counted(left.unreadable)} unreadable`,
  ].filter(Boolean);
  const extent = cursor === null ? `${found} in ${all}.` : `${found} so far: ${counted(searched)} of ${all} searched.`;
  return omitted.length === 0 ? extent : `${extent} Not searched: ${omitted.join(', ')}.`;
}

function lineOf(match: FoundMessage): string {
  const { id, partition, offset, time, payload } = match;
  const key = match.properties.headers?.['x-kafka-key'] ?? match.routing_key;
  const body =
    match.payload_encoding === 'base64' ? `(${countOf(match.payload_bytes, 'byte')} of binary data)` : payload;
  const when = (time !== null && new Date(time).toJSON()) || '-';
  return printable(
    [
      id ?? `partition ${partition} offset ${offset}`,
      when,
      typeof key === 'string' ? key : JSON.stringify(key),
      body,
    ].join('  '),
  );
}

export const replay: Programs = {
  '': async ({ api, given, vhost, printer, isJson, words: [queue = '', ...ids] }) => {
    const body = { ids, to: given.text('to') ?? null };
    const { value } = await (await api()).ask(pathOf('queues', vhost, queue, 'replay'), {
      method: 'POST',
      body,
      milliseconds: replayMilliseconds,
    });
    const { moved, not_moved: left } = value as { moved: string[]; not_moved: { id: string; reason: string }[] };
    if (isJson) printer.json(value);
    else {
      printer.line(`${countOf(moved.length, 'message')} replayed`);
      for (const { id, reason } of left) printer.line(`${id} was not moved: ${reason}`);
    }
    return left.length === 0 ? 0 : 1;
  },
};
