// `warren topics`: streams, alone or in partitions, with Kafka's settings.

import { agesAllowed, readAge } from '../../base/quantities.ts';
import { printable } from '../../base/text.ts';
import type { ListedTopic, Queue, Retention, Topic } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Call, Given, Programs } from '../command.ts';
import { CommandError, usageError } from '../errors.ts';
import { bytesText, counted, countOf, durationText, rateText } from '../format.ts';
import { noteOpenTransaction } from '../open-transactions.ts';
import type { Column } from '../table.ts';
import { readBytes } from '../values.ts';
import { readRows, wantedBy } from './rows.ts';

/** What the API calls the columns that users sort by. */
const sorting = { name: 'name', records: 'records', bytes: 'bytes', in: 'publish_rate' } as const;

function retentionText({ milliseconds, bytes, compacted }: Retention): string {
  const limits = [
    ...(compacted ? ['the latest record for each key'] : []),
    ...(milliseconds === null ? [] : [durationText(milliseconds / 1000)]),
    ...(bytes === null ? [] : [`${bytesText(bytes)} per partition`]),
  ];
  return limits.length === 0 ? 'everything' : limits.join(', ');
}

const columnsOf = (rows: readonly ListedTopic[]): Column<ListedTopic>[] => [
  ...(rows.some(({ vhost }) => vhost !== '/') ? [{ title: 'vhost', of: (row: ListedTopic) => row.vhost }] : []),
  { title: 'topic', of: ({ name }) => name },
  { title: 'partitions', of: ({ partitions }) => counted(partitions), isNumber: true },
  { title: 'records', of: ({ records }) => counted(records ?? undefined), isNumber: true },
  { title: 'bytes', of: ({ bytes }) => bytesText(bytes ?? undefined), isNumber: true },
  { title: 'in', of: ({ publish_rate: rate }) => rateText(rate ?? undefined), isNumber: true },
  { title: 'keeps', of: ({ retention }) => retentionText(retention) },
];

const partitionColumns: readonly Column<Queue>[] = [
  { title: 'partition', of: ({ partition }) => `${partition}`, isNumber: true },
  { title: 'stream', of: ({ name }) => name },
  { title: 'records', of: ({ messages }) => counted(messages), isNumber: true },
  { title: 'bytes', of: (row) => bytesText(row.message_bytes), isNumber: true },
  { title: 'first', of: (row) => counted(row.first_offset), isNumber: true },
  { title: 'next', of: (row) => counted(row.next_offset), isNumber: true },
  { title: 'leader', of: ({ leader }) => leader ?? 'none' },
];

export const topics: Programs = {
  list: async ({ api, given, isJson, printer }) => {
    const vhost = given.text('vhost');
    const path = vhost === undefined ? '/api/topics' : pathOf('topics', vhost);
    const { rows, rest } = await readRows<ListedTopic>(await api(), path, sorting, wantedBy(given));
    if (isJson) printer.json(rows);
    else printer.table(columnsOf(rows), rows, 'no topics');
    if (rest > 0) printer.note(`${countOf(rest, 'more topic')} not shown: increase --limit`);
    return 0;
  },

  show: showTopic,

  create: async (call) => {
    const {
      api,
      words: [name = ''],
      vhost,
    } = call;
    const body = { ...changesOf(call.given), if: 'absent' };
    await (await api()).ask(pathOf('topics', vhost, name), { method: 'PUT', body });
    return report(call, 'created', true);
  },

  change: async (call) => {
    const {
      api,
      words: [name = ''],
      vhost,
    } = call;
    const changes = changesOf(call.given);
    if (changes.partitions === undefined && Object.keys(changes.settings).length === 0)
      throw usageError('topics change: specify what to change, such as --max-age 30d or --partitions 6');
    const body = { ...changes, if: 'present' };
    const { headers } = await (await api()).ask(pathOf('topics', vhost, name), { method: 'PUT', body });
    if (Number(headers['x-added-partitions']) > 0) call.printer.note(keysMoveNote);
    return report(call, 'changed', false);
  },

  delete: async ({ api, words: [name = ''], vhost, isJson, printer }) => {
    await (await api()).ask(pathOf('topics', vhost, name), { method: 'DELETE' });
    if (isJson) printer.json({ topic: name, vhost, deleted: true });
    else printer.line(`topic '${name}' and its records deleted`);
    return 0;
  },
};

export const keysMoveNote =
  'most keys now map to a different partition, so new records for a key may be consumed before its older records';

export async function showTopic(call: Call): Promise<number> {
  const { api, words, vhost, isJson, printer } = call;
  const topic = await (await api()).read<Topic>(pathOf('topics', vhost, words[0] ?? ''));
  if (isJson) {
    printer.json(topic);
    return 0;
  }
  printer.table(columnsOf([topic]), [topic], '');
  printer.line();
  printer.table(partitionColumns, topic.streams, '');
  const settings = Object.entries(topic.settings);
  if (settings.length > 0) printer.line();
  for (const [setting, value] of settings) printer.line(printable(`${setting}=${value}`));
  if (topic.held_records) await noteOpenTransaction(call);
  return 0;
}

/** Says what applies now, which a policy may have shortened. A user without the tag `management` can change a topic, and cannot look at it. */
async function report(
  { api, words: [name = ''], vhost, given, isJson, printer }: Call,
  done: string,
  isNew: boolean,
): Promise<number> {
  const { status, value } = await (await api()).answer(pathOf('topics', vhost, name));
  const {
    partitions,
    retention,
    settings,
    effective_settings: known,
  } = status === 200 ? (value as Topic) : ({} as Partial<Topic>);
  const state =
    retention === undefined ? '' : `: it has ${countOf(partitions, 'partition')} and keeps ${retentionText(retention)}`;
  if (isJson) printer.json({ topic: name, vhost, created: isNew, partitions, retention, settings });
  else printer.line(`topic '${name}' ${done}${state}`);
  if ((given.has('max-age') || given.has('max-bytes')) && settings?.['cleanup.policy'] === 'compact')
    printer.note(
      '--max-age and --max-bytes have no effect on a topic whose cleanup policy is compact. Use --cleanup compact,delete to apply them',
    );
  if (retention !== undefined && isShortened(settings!, retention))
    printer.note('a policy sets a lower retention limit for this topic. Run "warren policies" to list the policies');
  for (const setting of given.all('unset'))
    if (known !== undefined && !Object.hasOwn(known, setting))
      printer.note(
        `unknown topic setting '${printable(setting)}'. Run "warren topics show" to list the topic's settings`,
      );
  return 0;
}

function isShortened(settings: ListedTopic['settings'], { milliseconds, bytes }: Retention): boolean {
  const isBelow = (applied: number | null, set: number) => applied !== null && (set < 0 || applied < set);
  return isBelow(milliseconds, Number(settings['retention.ms'])) || isBelow(bytes, Number(settings['retention.bytes']));
}

const unlimited = /^(-1|none|unlimited|for ?ever)$/i;

/** Reads the flags that make or change a topic. */
function changesOf(given: Given): { readonly partitions?: number; readonly settings: Record<string, string | null> } {
  const settings = new Map<string, string | null>();
  const set = (name: string, value: string | null) => {
    if (settings.has(name)) throw usageError(`${name} is specified more than once`);
    settings.set(name, value);
  };
  const [age, bytes, cleanup] = ['max-age', 'max-bytes', 'cleanup'].map((flag) => given.text(flag));
  if (age !== undefined) set('retention.ms', `${readAgeLimit(age)}`);
  if (bytes !== undefined) {
    const limit = unlimited.test(bytes) ? Number.POSITIVE_INFINITY : readBytes('max-bytes', bytes);
    set('retention.bytes', limit > Number.MAX_SAFE_INTEGER ? '-1' : `${limit}`);
  }
  if (cleanup !== undefined) set('cleanup.policy', cleanup);
  for (const pair of given.all('set')) {
    const equals = pair.indexOf('=');
    if (equals < 1) throw usageError(`--set "${pair}": must be NAME=VALUE`);
    set(pair.slice(0, equals), pair.slice(equals + 1));
  }
  for (const name of given.all('unset')) set(name, null);
  const partitions = given.has('partitions') ? { partitions: given.whole('partitions', 1, 1, 1e9) } : {};
  return { ...partitions, settings: Object.fromEntries(settings) };
}

/** Reads `--max-age` as milliseconds; -1: for ever. */
export function readAgeLimit(text: string): number {
  const age = unlimited.test(text) ? -1 : readAge(text);
  if (typeof age === 'number') return age;
  throw new CommandError(`invalid --max-age '${text}': ${age ?? `expected ${agesAllowed}, or forever`}`);
}
