// The dialogs that make, change and delete a topic. A change that loses records asks for the topic's name.

import type { Retention, Topic } from '../../../../http-answers/index.ts';
import { ask, type Field } from './dialogs.ts';
import { counted } from './format.ts';
import { visibleName } from './queue-rows.ts';
import { apiPath, ask as get, put, remove } from './requests.ts';
import {
  formOf,
  keepsLess,
  millisecondsOf,
  type RetentionForm,
  readForm,
  retentionText,
  settingsFor,
} from './retention.ts';
import { go, linkTo } from './router.ts';
import { vhostField } from './vhosts.ts';

const usual: Retention = { milliseconds: 7 * millisecondsOf.days, bytes: null, compacted: false };

const pathOf = ({ vhost, name }: Pick<Topic, 'vhost' | 'name'>): string => apiPath('topics', vhost, name);

function retentionFields(retention: Retention): Field[] {
  const { age, unit, size } = formOf(retention);
  return [
    { name: 'age', label: 'Retention time', value: age, optional: true, help: 'Leave empty to keep records forever.' },
    { name: 'unit', label: 'Time unit', type: 'choice', choices: Object.keys(millisecondsOf), value: unit },
    {
      name: 'size',
      label: 'Maximum size per partition (MiB)',
      value: size,
      optional: true,
      help: 'Leave empty for no size limit.',
    },
  ];
}

export function makeTopic(vhost: string, vhosts: readonly string[]): void {
  ask({
    title: 'Create topic',
    fields: [
      vhostField(vhost, vhosts),
      { name: 'name', label: 'Name' },
      {
        name: 'partitions',
        label: 'Partitions',
        type: 'number',
        value: '3',
        help: 'The maximum number of consumers in one group that can read in parallel. You can add partitions later, but you cannot remove them.',
      },
      ...retentionFields(usual),
    ],
    button: 'Create topic',
    run: async (values) => {
      const { vhost: of = '/', name = '', partitions } = values;
      const path = pathOf({ vhost: of, name });
      const settings = settingsFor(readForm(values as RetentionForm, usual), null);
      await put(path, { partitions: Number(partitions), settings, if: 'absent' });
      go(linkTo('topics', of, name));
      return `Topic ${visibleName(name)} created.`;
    },
  });
}

export function changeRetention(topic: Topic): void {
  const { name, retention: before } = topic;
  const shown = visibleName(name);
  const apply = async (after: Retention) => {
    await put(pathOf(topic), { settings: settingsFor(after, before), if: 'present' });
    const { retention }: Topic = await get(`${pathOf(topic)}?streams_count=0`);
    const why = keepsLess(retention, after)
      ? ' The retention is lower than you requested, because a policy limits it.'
      : '';
    return `Retention of ${shown}: ${retentionText(retention)}.${why}`;
  };
  ask({
    title: `Change the retention of ${shown}`,
    text: `Current retention: ${retentionText(before)}.`,
    fields: retentionFields(before),
    button: 'Change retention',
    run: async (values) => {
      const after = readForm(values as RetentionForm, before);
      if (!keepsLess(after, before)) return apply(after);
      ask({
        title: `Shorten the retention of ${shown}?`,
        text: `New retention: ${retentionText(after)}. Records outside these limits will be permanently deleted, even if they have not been read.`,
        name,
        button: 'Shorten retention',
        isDanger: true,
        run: () => apply(after),
      });
      return null;
    },
  });
}

export function addPartitions(topic: Topic): void {
  const shown = visibleName(topic.name);
  ask({
    title: `Add partitions to ${shown}`,
    text: `The topic has ${counted(topic.partitions, 'partition')}. Partitions cannot be removed later. After this change, a key may map to a different partition, so consumers may read records with the same key out of order.`,
    fields: [
      { name: 'partitions', label: 'Total number of partitions', type: 'number', value: `${topic.partitions + 1}` },
    ],
    button: 'Add partitions',
    run: async ({ partitions }) => {
      await put(pathOf(topic), { partitions: Number(partitions), if: 'present' });
      return `Topic ${shown} now has ${counted(Number(partitions), 'partition')}.`;
    },
  });
}

export function deleteTopic(topic: Topic): void {
  const { name } = topic;
  const shown = visibleName(name);
  const run = async () => {
    await remove(pathOf(topic));
    go(linkTo('topics'));
    return `Topic ${shown} deleted.`;
  };
  const confirm = ({ records: lost }: Topic) => {
    const loss = lost === null ? 'All records' : counted(lost, 'record');
    const text =
      lost === 0
        ? 'The topic is empty. All consumers of the topic will stop.'
        : `${loss} will be permanently deleted, and all consumers of the topic will stop.`;
    ask({ title: `Delete topic ${shown}?`, text, name, button: 'Delete topic', isDanger: true, run });
  };
  // The page may be paused, so its figures may be old.
  get(`${pathOf(topic)}?streams_count=0`).then(confirm, () => confirm({ ...topic, records: null }));
}
