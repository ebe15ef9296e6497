// `warren queues` and `warren purge`.

import { printable } from '../../base/text.ts';
import type { Consumer, Queue } from '../../http-answers/index.ts';
import { type Answer, pathOf, type Question } from '../api.ts';
import type { Call, Programs } from '../command.ts';
import { ApiRefusal } from '../errors.ts';
import { bytesText, counted, countOf, durationText, rateText } from '../format.ts';
import { findTopic } from '../partitions.ts';
import type { Column } from '../table.ts';
import { readPairs } from '../values.ts';
import { readRows, wantedBy } from './rows.ts';

export const queueSorting = {
  name: 'name',
  messages: 'messages',
  in: 'message_stats.publish_details.rate',
  out: 'message_stats.deliver_get_details.rate',
  bytes: 'message_bytes',
  age: 'oldest_message_seconds',
} as const;

export const rateOf = (count: string) => (row: Queue) =>
  rateText((row.message_stats[`${count}_details`] as { readonly rate: number } | undefined)?.rate);

/** Returns the columns for queues. Those for virtual hosts, pushes, delayed messages and departing messages are included only if a row needs them. */
export function queueColumns(rows: readonly Queue[]): Column<Queue>[] {
  const vhost: Column<Queue> = { title: 'vhost', of: (row) => row.vhost };
  const delayed: Column<Queue> = { title: 'delayed', of: (row) => counted(row.messages_delayed), isNumber: true };
  const pushes: Column<Queue> = { title: 'pushes', of: (row) => counted(row.pushes ?? 0), isNumber: true };
  const leaving: Column<Queue> = { title: 'dead-lettering', of: (row) => counted(row.messages_dlx), isNumber: true };
  return [
    ...(rows.some((row) => row.vhost !== '/') ? [vhost] : []),
    { title: 'queue', of: (row) => row.name },
    { title: 'ready', of: (row) => counted(row.messages_ready), isNumber: true },
    { title: 'unacked', of: (row) => counted(row.messages_unacknowledged), isNumber: true },
    ...(rows.some((row) => (row.messages_delayed ?? 0) > 0) ? [delayed] : []),
    ...(rows.some((row) => (row.messages_dlx ?? 0) > 0) ? [leaving] : []),
    { title: 'consumers', of: (row) => counted(row.consumers), isNumber: true },
    ...(rows.some((row) => row.pushes !== undefined) ? [pushes] : []),
    { title: 'in', of: rateOf('publish'), isNumber: true },
    { title: 'out', of: rateOf('deliver_get'), isNumber: true },
    { title: 'bytes', of: (row) => bytesText(row.message_bytes), isNumber: true },
    { title: 'oldest', of: (row) => durationText(row.oldest_message_seconds), isNumber: true },
    { title: 'state', of: ({ state }) => (state === 'running' ? '' : state) },
  ];
}

/** Asks a route of the queue that the command names. */
async function askQueue({ api, words: [name = ''], vhost }: Call, part = '', question: Question = {}): Promise<Answer> {
  const node = await api();
  try {
    return await node.ask(`${pathOf('queues', vhost, name)}${part}`, question);
  } catch (error) {
    if (!(error instanceof ApiRefusal) || error.status !== 404 || (await findTopic(node, vhost, name)) === null)
      throw error;
    throw new ApiRefusal(`'${name}' is a topic, not a queue. Use "warren topics" to show, change or delete it`, 404);
  }
}

export const queues: Programs = {
  list: async ({ api, given, isJson, printer }) => {
    const vhost = given.text('vhost');
    const path = vhost === undefined ? '/api/queues' : pathOf('queues', vhost);
    const { rows, rest } = await readRows<Queue>(await api(), path, queueSorting, wantedBy(given));
    if (isJson) printer.json(rows);
    else
      printer.table(queueColumns(rows), rows, `no queues${vhost === undefined ? '' : ` in virtual host '${vhost}'`}`);
    if (rest > 0) printer.note(`${countOf(rest, 'more queue')} not shown: increase --limit`);
    return 0;
  },

  show: async (call) => {
    const { isJson, printer } = call;
    const queue = (await askQueue(call)).value as Queue & Readonly<Record<string, unknown>>;
    if (isJson) {
      printer.json(queue);
      return 0;
    }
    printer.table(queueColumns([queue]), [queue], '');
    printer.line();
    const { arguments: given, effective_policy_definition: terms, consumer_details: consumers = [] } = queue;
    const facts: [string, unknown][] = [
      ['leader', queue.leader ?? queue.node ?? 'none'],
      ['replicas on', (queue.members as string[] | undefined)?.join(', ')],
      ['reachable', (queue.online as string[] | undefined)?.join(', ')],
      ['policy', queue.policy],
      ['operator policy', queue.operator_policy],
      ['arguments', { ...(terms as object | null), ...(given as object) }],
    ];
    for (const [title, value] of facts) {
      const text = typeof value === 'object' && value !== null ? JSON.stringify(value) : value;
      if (text !== undefined && text !== null && text !== '{}') printer.line(`${title}: ${printable(`${text}`)}`);
    }
    for (const { consumer_tag: tag, channel_details: channel, selector } of consumers as readonly Consumer[]) {
      const selects = selector === undefined ? '' : `, selector ${selector}`;
      printer.line(`consumer: ${printable(`${tag} on ${channel.name}${selects}`)}`);
    }
    return 0;
  },

  declare: async ({ api, words: [name = ''], vhost, given, isJson, printer }) => {
    const wanted = readPairs('argument', given.all('argument'));
    const { status } = await (await api()).ask(pathOf('queues', vhost, name), {
      method: 'PUT',
      body: { durable: true, arguments: wanted },
    });
    const isNew = status === 201;
    if (isJson) printer.json({ queue: name, vhost, created: isNew });
    else printer.line(isNew ? `queue '${name}' created` : `queue '${name}' already exists`);
    return 0;
  },

  delete: async (call) => {
    const { words, vhost, given, isJson, printer } = call;
    const [name] = words;
    const query = {
      'if-empty': given.has('if-empty') ? 'true' : undefined,
      'if-unused': given.has('if-unused') ? 'true' : undefined,
    };
    await askQueue(call, '', { method: 'DELETE', query });
    if (isJson) printer.json({ queue: name, vhost, deleted: true });
    else printer.line(`queue '${name}' deleted`);
    return 0;
  },
};

export const purge: Programs = {
  '': async (call) => {
    const { words, vhost, isJson, printer } = call;
    const [name] = words;
    const { headers } = await askQueue(call, '/contents', { method: 'DELETE' });
    // An older node does not report this number.
    const purged = headers['x-purged-messages'];
    const messages = purged === undefined ? undefined : Number(purged);
    if (isJson) printer.json({ queue: name, vhost, purged: messages ?? null });
    else
      printer.line(
        `queue '${name}' purged${messages === undefined ? '' : `: ${countOf(messages, 'message')} deleted`}`,
      );
    return 0;
  },
};
