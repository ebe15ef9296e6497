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
    { name: 'age', label: 'Keep records for', value: age, optional: true, help: 'Empty: for ever.' },
    { name: 'unit', label: 'Unit of time', type: 'choice', choices: Object.keys(millisecondsOf), value: unit },
    { name: 'size', label: 'Most MiB in each partition', value: size, optional: true, help: 'Empty: no limit.' },
  ];
}

export function makeTopic(vhost: string, vhosts: readonly string[]): void {
  ask({
    title: 'Make a topic',
    fields: [
      vhostField(vhost, vhosts),
      { name: 'name', label: 'Name' },
      {
        name: 'partitions',
        label: 'Partitions',
        type: 'number',
        value: '3',
        help: 'So many consumers of a group can read at once. Partitions can be added, but not removed.',
      },
      ...retentionFields(usual),
    ],
    button: 'Make topic',
    run: async (values) => {
      const { vhost: of = '/', name = '', partitions } = values;
      const path = pathOf({ vhost: of, name });
      const settings = settingsFor(readForm(values as RetentionForm, usual), null);
      await put(path, { partitions: Number(partitions), settings, if: 'absent' });
      go(linkTo('topics', of, name));
      return `Topic ${visibleName(name)} is made.`;
    },
  });
}

export function changeRetention(topic: Topic): void {
  const { name, retention: before } = topic;
  const shown = visibleName(name);
  const apply = async (after: Retention) => {
    await put(pathOf(topic), { settings: settingsFor(after, before), if: 'present' });
    const { retention }: Topic = await get(`${pathOf(topic)}?streams_count=0`);
    const why = keepsLess(retention, after) ? ' A policy allows no more.' : '';
    return `Retention of ${shown}: ${retentionText(retention)}.${why}`;
  };
  ask({
    title: `Change the retention of ${shown}`,
    text: `Now: ${retentionText(before)}.`,
    fields: retentionFields(before),
    button: 'Change retention',
    run: async (values) => {
      const after = readForm(values as RetentionForm, before);
      if (!keepsLess(after, before)) return apply(after);
      ask({
        title: `Shorten the retention of ${shown}?`,
        text: `New: ${retentionText(after)}. Records beyond that are lost for good, also those that nobody has read.`,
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
    text: `It has ${counted(topic.partitions, 'partition')}, and none can be removed. New records of a key may go to another partition, and then be read before older ones.`,
    fields: [{ name: 'partitions', label: 'Partitions in all', type: 'number', value: `${topic.partitions + 1}` }],
    button: 'Add partitions',
    run: async ({ partitions }) => {
      await put(pathOf(topic), { partitions: Number(partitions), if: 'present' });
      return `Topic ${shown} has ${counted(Number(partitions), 'partition')}.`;
    },
  });
}

export function deleteTopic(topic: Topic): void {
  const { name } = topic;
  const shown = visibleName(name);
  const run = async () => {
    await remove(pathOf(topic));
    go(linkTo('topics'));
    return `Topic ${shown} is deleted.`;
  };
  const confirm = ({ records: lost }: Topic) => {
    const loss = lost === 1 ? '1 record is' : `${lost === null ? 'All its records' : counted(lost, 'record')} are`;
    const text =
      lost === 0 ? 'It has no records, but its readers stop.' : `${loss} lost for good, and its readers stop.`;
    ask({ title: `Delete topic ${shown}?`, text, name, button: 'Delete topic', isDanger: true, run });
  };
  // The page may be paused, so its figures may be old.
  get(`${pathOf(topic)}?streams_count=0`).then(confirm, () => confirm({ ...topic, records: null }));
}
