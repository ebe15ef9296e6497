// `warren streams`: a stream is a queue, so `warren queues` works with it too.

import type { Queue, StreamGroup, StreamReader } from '../../http-answers/index.ts';
import { type Api, pathOf } from '../api.ts';
import type { Programs } from '../command.ts';
import { CommandError } from '../errors.ts';
import { bytesText, counted, countOf, durationText, rateText } from '../format.ts';
import { noteOpenTransaction } from '../open-transactions.ts';
import { findTopic } from '../partitions.ts';
import type { Column } from '../table.ts';
import { readBytes, readMaxAge } from '../values.ts';
import { queueSorting, rateOf } from './queues.ts';
import { readRows, wantedBy } from './rows.ts';
import { keysMoveNote, showTopic } from './topics.ts';

const columnsOf = (rows: readonly Queue[]): Column<Queue>[] => [
  ...(rows.some(({ vhost }) => vhost !== '/') ? [{ title: 'vhost', of: (row: Queue) => row.vhost }] : []),
  { title: 'stream', of: ({ name }) => name },
  { title: 'records', of: ({ messages }) => counted(messages), isNumber: true },
  { title: 'bytes', of: (row) => bytesText(row.message_bytes), isNumber: true },
  { title: 'oldest', of: ({ first_time: time }) => ageText(time), isNumber: true },
  { title: 'first', of: (row) => counted(row.first_offset), isNumber: true },
  { title: 'next', of: (row) => counted(row.next_offset), isNumber: true },
  { title: 'readers', of: ({ consumers }) => counted(consumers), isNumber: true },
  { title: 'lag', of: ({ behind }) => (behind === null ? '' : counted(behind)), isNumber: true },
  { title: 'in', of: rateOf('publish'), isNumber: true },
  { title: 'state', of: ({ state }) => (state === 'running' ? '' : state) },
];

const readerColumns: readonly Column<StreamReader>[] = [
  { title: 'reader', of: ({ name }) => name },
  { title: 'lag', of: ({ behind }) => counted(behind ?? undefined), isNumber: true },
  { title: 'next', of: ({ next_offset: next }) => counted(next ?? undefined), isNumber: true },
  { title: 'rate', of: ({ ack_rate: rate }) => rateText(rate ?? undefined), isNumber: true },
  { title: 'user', of: ({ user = '' }) => user },
  { title: 'node', of: ({ node = '' }) => node },
  {
    title: 'client',
    of: ({ client, connection, push, name }) =>
      client ??
      connection ??
      (push !== undefined ? 'a push' : /^shovel(-[0-9a-f]{16})?\./.test(name) ? 'a shovel' : 'not connected'),
  },
];

const groupColumns: readonly Column<StreamGroup>[] = [
  { title: 'consumer group', of: ({ name }) => name },
  { title: 'lag', of: ({ behind }) => counted(behind ?? undefined), isNumber: true },
  { title: 'next', of: ({ next_offset: next }) => counted(next ?? undefined), isNumber: true },
  {
    title: 'state',
    of: ({ state, pending }) => (pending === undefined ? (state ?? '') : `Redis, ${counted(pending)} pending`),
  },
  { title: 'members', of: ({ members }) => counted(members ?? undefined), isNumber: true },
];

const ageText = (time: number | null | undefined): string =>
  typeof time === 'number' ? durationText(Math.max(0, (Date.now() - time) / 1000)) : '';

export const streams: Programs = {
  list: async ({ api, given, isJson, printer }) => {
    const vhost = given.text('vhost');
    const path = vhost === undefined ? '/api/queues' : pathOf('queues', vhost);
    const wanted = { ...wantedBy(given), only: 'stream' };
    const { rows, rest } = await readRows<Queue>(await api(), path, queueSorting, wanted);
    if (isJson) printer.json(rows);
    else printer.table(columnsOf(rows), rows, 'no streams');
    if (rest > 0) printer.note(`${countOf(rest, 'more stream')} not shown: increase --limit`);
    return 0;
  },

  show: async (call) => {
    const {
      api,
      words: [name = ''],
      vhost,
      isJson,
      printer,
    } = call;
    if ((await findTopic(await api(), vhost, name))?.is_queue === false) return showTopic(call);
    const stream = await streamNamed(await api(), vhost, name);
    if (isJson) printer.json(stream);
    else {
      printer.table(columnsOf([stream]), [stream], '');
      const { readers = [], groups = [] } = stream;
      printer.line();
      if (readers.length > 0 || groups.length === 0) printer.table(readerColumns, readers, 'no readers');
      if (readers.length > 0 && groups.length > 0) printer.line();
      if (groups.length > 0) printer.table(groupColumns, groups, '');
      if ((stream.stable_offset ?? stream.next_offset) !== stream.next_offset) await noteOpenTransaction(call);
    }
    return 0;
  },

  declare: async ({ api, words: [name = ''], vhost, given, isJson, printer }) => {
    const [age, bytes, partitions] = ['max-age', 'max-bytes', 'partitions'].map((flag) => given.text(flag));
    const limits = {
      ...(age === undefined ? {} : { 'x-max-age': readMaxAge('max-age', age) }),
      ...(bytes === undefined ? {} : { 'x-max-length-bytes': readBytes('max-bytes', bytes) }),
    };
    const [path, body] =
      partitions === undefined
        ? [pathOf('queues', vhost, name), { durable: true, arguments: { 'x-queue-type': 'stream', ...limits } }]
        : [pathOf('stream', 'super-streams', vhost, name), { partitions: Number(partitions), arguments: limits }];
    const { status, headers } = await (await api()).ask(path, { method: 'PUT', body });
    const isNew = status === 201;
    const added = isNew ? 0 : Number(headers['x-added-partitions'] ?? 0);
    const outcome = isNew ? 'created' : added > 0 ? `extended by ${countOf(added, 'partition')}` : 'already exists';
    if (isJson)
      printer.json({ stream: name, vhost, created: isNew, ...(added > 0 ? { added_partitions: added } : {}) });
    else printer.line(`stream '${name}' ${outcome}`);
    if (added > 0) printer.note(keysMoveNote);
    return 0;
  },

  delete: async ({ api, words: [name = ''], vhost, isJson, printer }) => {
    const node = await api();
    const partitions = await partitionsOf(node, vhost, name);
    if (partitions === null) await streamNamed(node, vhost, name);
    // An exchange without partitions is no topic.
    const kind = partitions === null ? 'queues' : partitions === 0 ? 'exchanges' : 'topics';
    await node.ask(pathOf(kind, vhost, name), { method: 'DELETE' });
    if (isJson) printer.json({ stream: name, vhost, deleted: true });
    else
      printer.line(
        `stream '${name}' deleted${partitions === null ? '' : `, including ${countOf(partitions, 'partition')}`}`,
      );
    return 0;
  },
};

/** Throws if there is no such queue, or it is no stream. */
async function streamNamed(api: Api, vhost: string, name: string): Promise<Queue> {
  const queue = await api.read<Queue>(pathOf('queues', vhost, name));
  if (queue.type !== 'stream') throw new CommandError(`queue '${name}' is not a stream. Use "warren queues" instead`);
  return queue;
}

/** The number of a stream's partitions. Null: no exchange of a stream in partitions has this name. */
async function partitionsOf(api: Api, vhost: string, name: string): Promise<number | null> {
  const { status, value } = await api.answer(pathOf('exchanges', vhost, name));
  if (status !== 200 || Object(Object(value).arguments)['x-super-stream'] !== true) return null;
  const topic = await api.answer(pathOf('topics', vhost, name));
  if (topic.status === 200) return Object(topic.value).plain === true ? 0 : Object(topic.value).partitions;
  const bindings = await api.read<readonly { readonly arguments: object }[]>(
    `${pathOf('exchanges', vhost, name)}/bindings/source`,
  );
  if (bindings.some(({ arguments: own }) => 'x-stream-partition-order' in own))
    throw new CommandError(
      `cannot read the partitions of stream '${name}' from ${api.name}. If that node runs an older release, use --http to connect to another node`,
    );
  return 0;
}
