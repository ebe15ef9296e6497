// The dialogs and buttons that add, change, pause and delete pushes.

import type { Push } from '../../../../http-answers/index.ts';
import { button, define, deleteButton, pauseButton } from './bridges.ts';
import { ask, type Field, readTable } from './dialogs.ts';
import { apiPath, checkAbsent, ask as read } from './requests.ts';
import { useVhosts, vhostField } from './vhosts.ts';

/** A new push has only what its page knows. */
type Draft = Pick<Push, 'vhost' | 'definition'> & Partial<Push>;

export function AddPush({ vhost, queue }: { vhost: string; queue?: string }) {
  const vhosts = useVhosts();
  return button('Add push…', () => edit({ vhost, definition: { queue } }, vhosts));
}

export const pushButtons = (push: Push) => [
  pauseButton('push', push),
  button('Edit…', () => edit(push, [])),
  deleteButton(
    'push',
    push,
    `The definition and secrets of this push will be deleted. The messages remain in ${push.queue}.`,
  ),
];

const moreHelp =
  'JSON, such as {"timeout": 60, "rate": 5, "headers": {"authorization": "Bearer …"}}. "timeout" is in seconds, and "rate" is the maximum requests per second. For the other fields, such as signing keys, retry delays and the dead-letter queue, see "Push definitions and request formats" in the Warren manual.';

function fieldsOf({
  queue = '',
  url = '',
  format = 'plain',
  concurrency = '',
  paused: _,
  topic,
  attributes: _attributes,
  pending: _pending,
  ...more
}: Draft['definition']): Field[] {
  const rest = Object.keys(more).length === 0 ? '' : JSON.stringify(more, null, 2);
  const fields: Field[] = [
    { name: 'queue', label: 'Queue or stream', value: `${queue}` },
    { name: 'url', label: 'URL', value: `${url}` },
    { name: 'format', label: 'Format', type: 'choice', choices: ['plain', 'lambda'], value: `${format}` },
    {
      name: 'concurrency',
      label: 'Concurrent requests',
      type: 'number',
      value: `${concurrency}`,
      optional: true,
      help: 'The default is 10 concurrent requests. If the source is a stream, the push sends one request at a time.',
    },
    { name: 'more', label: 'Additional fields', type: 'area', value: rest, optional: true, help: moreHelp },
  ];
  return fields.filter(({ name }) => topic === undefined || (name !== 'queue' && name !== 'format'));
}

function edit(draft: Draft, vhosts: readonly string[]): void {
  const isNew = draft.name === undefined;
  ask({
    title: isNew ? 'Add push' : `Edit push ${draft.name}`,
    text: isNew
      ? 'The push sends messages to the URL in HTTP POST requests. It reads the messages with your permissions.'
      : 'Secrets shown as (hidden) keep their current values. If you change the URL, you must enter all secrets again.',
    fields: [
      ...(isNew ? [vhostField(draft.vhost, vhosts), { name: 'name', label: 'Name' }] : []),
      ...fieldsOf(draft.definition),
    ],
    button: isNew ? 'Add push' : 'Save changes',
    run: async ({ vhost = draft.vhost, name = draft.name ?? '', queue, url = '', format, concurrency, more = '' }) => {
      // The push may have been paused, or its subscription confirmed or changed, since the dialog was opened.
      const latest = isNew ? draft : ((await read(apiPath('pushes', vhost, name))) as Push);
      const { paused, topic, attributes, pending } = latest.definition;
      const value = {
        ...{ paused, topic, attributes, pending },
        ...{ queue, url: url.trim(), format },
        ...(concurrency !== '' && { concurrency: Number(concurrency) }),
        ...readTable(more, 'Additional fields'),
      };
      if (isNew) await checkAbsent(apiPath('parameters', 'push', vhost, name), `Push ${name}`);
      await define('push', vhost, name, value);
      return `Push ${name} ${isNew ? 'added' : 'updated'}.`;
    },
  });
}
