// XDEL and XACKDEL. No state.

import type { EntryId } from '../../../../cluster/index.ts';
import type { EntryRequest, EntryStream, PlannedRequest, Steps } from '../../../broker/entries/api.ts';
import { Refusal, syntaxError } from '../errors.ts';
import type { Call, Client, Command } from '../service.ts';
import { integerOf, keyOf, nameOf, optionOf, type Words } from '../words.ts';
import { chunksOf, existingIds, loneCall, promptCall, type Write } from './calls.ts';
import { idOf } from './ids.ts';

type References = EntryRequest<'acknowledgeAndDelete'>['references'];

const referencesNames = new Map<string, References>([
  ['KEEPREF', 'keep'],
  ['DELREF', 'delete'],
  ['ACKED', 'wait'],
]);

const plannedOf = (key: string, requests: readonly EntryRequest[]): PlannedRequest[] =>
  requests.map((request) => ({ key, use: 'remove', request }));

function deleteEntries([word, ...words]: Words, client: Client): Call {
  const [key, ids] = [keyOf(word, client), words.map((id) => idOf(id))];
  const { entries } = client.login;
  // The state machine does not know the times of older records, so the node checks that each id belongs to the record at its offset.
  const findRequests = async (stream: EntryStream | null): Promise<EntryRequest<'delete'>[]> => {
    if (stream === null) return [];
    const found = chunksOf(await existingIds(stream, ids), client.service.options.pendingReplyMax);
    return Array.from(found, (some) => ({ kind: 'delete', stream: stream.uid, ids: some }));
  };
  let planned: EntryRequest<'delete'>[] | undefined;
  const plan = async () =>
    plannedOf(key, (planned = await findRequests(await entries.open(key, 'remove', false, null))));
  return loneCall(client, { keys: [key], uses: ['remove'], plan }, async (steps) => {
    const stream = await entries.open(key, 'remove', false, steps);
    let count = 0;
    for (const request of planned ?? (await findRequests(stream))) count += (await stream?.ask(request)) ?? 0;
    return (writer) => writer.value(count);
  });
}

function readOptions(words: Words): { references: References; ids: EntryId[] } {
  let [references, ids]: [References | undefined, Words | undefined] = [undefined, undefined];
  for (let at = 0; at < words.length; at++) {
    const option = optionOf(words[at]);
    if (references === undefined && referencesNames.has(option)) references = referencesNames.get(option);
    else if (option === 'IDS' && at + 1 < words.length) {
      const count = integerOf(words[++at], 'Number of IDs must be a positive integer', 1);
      if (at + count >= words.length)
        throw new Refusal('ERR The `numids` parameter must match the number of arguments');
      ids = words.slice(at + 1, at + 1 + count);
      at += count;
    } else throw syntaxError();
  }
  if (ids === undefined) throw syntaxError();
  return { references: references ?? 'keep', ids: ids.map((id) => idOf(id)) };
}

function acknowledgeAndDelete([word, name, ...words]: Words, client: Client): Call {
  const [key, group, { references, ids }] = [keyOf(word, client), nameOf(name, 'group'), readOptions(words)];
  const { entries } = client.login;
  const { pendingReplyMax, idsInAllGroupsMax } = client.service.options;
  const requests = Array.from(
    chunksOf(ids, references === 'keep' ? pendingReplyMax : idsInAllGroupsMax),
    (some): EntryRequest<'acknowledgeAndDelete'> => ({ kind: 'acknowledgeAndDelete', group, references, ids: some }),
  );
  const uses = { keys: [key], uses: ['read', 'remove'] as const, plan: () => plannedOf(key, requests) };
  const run = async (steps: Steps | null): Promise<Write> => {
    const refused = entries.refusal(key, 'read');
    if (refused !== null) throw refused;
    const ask = async (request: (typeof requests)[number]) =>
      (await entries.ask(key, 'remove', request, steps)) ?? request.ids.map(() => -1);
    const results: (readonly number[])[] = [];
    if (references === 'keep') results.push(...(await Promise.all(requests.map(ask))));
    else for (const request of requests) results.push(await ask(request));
    return (writer) => writer.value(results.flat());
  };
  return references === 'keep' ? promptCall(client, 'XACKDEL', uses, run) : loneCall(client, uses, run);
}

export const deleteCommands: Readonly<Record<string, Command>> = {
  XDEL: { arity: -3, call: deleteEntries },
  XACKDEL: { arity: -6, call: acknowledgeAndDelete },
};
