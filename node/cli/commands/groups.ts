// `warren groups`: consumer groups of Kafka's clients, and named readers of AMQP.

import { printable } from '../../base/text.ts';
import type { Group, GroupMember, GroupPartition, ListedGroup, MovedOffset } from '../../http-answers/index.ts';
import { pathOf } from '../api.ts';
import type { Programs } from '../command.ts';
import { CommandError } from '../errors.ts';
import { counted, countOf } from '../format.ts';
import type { Column } from '../table.ts';
import { placeText } from '../values.ts';
import { readRows, wantedBy } from './rows.ts';

/** Nodes of release 0.2 have no `lag_max`. */
type Lags = Pick<Group, 'lag'> & Partial<Pick<Group, 'lag_max'>>;

/** What the API calls the columns that users sort by. */
const sorting = { name: 'name', lag: 'lag', members: 'members' } as const;

const lagText = ({ lag, lag_max: max = lag }: Lags): string =>
  max === lag ? counted(lag) : `${counted(lag)} to ${counted(max)}`;

const columnsOf = (rows: readonly ListedGroup[]): Column<ListedGroup>[] => [
  ...(rows.some(({ vhost }) => vhost !== '/') ? [{ title: 'vhost', of: (row: ListedGroup) => row.vhost }] : []),
  { title: 'group', of: ({ name }) => name },
  {
    title: 'state',
    of: ({ state, protocol }) => state ?? (protocol === 'redis' ? 'Redis group' : 'AMQP reader'),
  },
  { title: 'members', of: ({ members }) => (members === null ? '' : counted(members)), isNumber: true },
  { title: 'lag', of: lagText, isNumber: true },
  { title: 'topics', of: ({ topics }) => topics.join(', ') },
];

const placeColumns = <Row extends Pick<GroupPartition, 'topic' | 'partition'>>(): Column<Row>[] => [
  { title: 'topic', of: ({ topic }) => topic },
  { title: 'partition', of: ({ partition }) => `${partition}`, isNumber: true },
];

const partitionColumns: readonly Column<GroupPartition>[] = [
  ...placeColumns<GroupPartition>(),
  { title: 'offset', of: ({ offset }) => (offset === null ? 'none' : counted(offset)), isNumber: true },
  { title: 'end', of: ({ end }) => counted(end ?? undefined), isNumber: true },
  { title: 'lag', of: ({ lag }) => counted(lag ?? undefined), isNumber: true },
  { title: 'member', of: ({ member }) => member ?? '' },
];

const memberColumns: readonly Column<GroupMember>[] = [
  { title: 'member', of: ({ id }) => id },
  { title: 'client', of: ({ client }) => client },
  { title: 'address', of: ({ host }) => host },
  { title: 'partitions', of: ({ partitions }) => counted(partitions.length), isNumber: true },
];

const movedColumns: readonly Column<MovedOffset>[] = [
  ...placeColumns<MovedOffset>(),
  { title: 'from', of: ({ before }) => (before === null ? '' : counted(before)), isNumber: true },
  { title: 'to', of: ({ offset }) => counted(offset), isNumber: true },
  { title: 'effect', of: effectOf },
];

function effectOf({ before, offset }: MovedOffset): string {
  if (before === null || before === offset) return '';
  return before < offset ? `skips ${counted(offset - before)}` : `rereads ${counted(before - offset)}`;
}

function progressOf(group: Lags, partitions: readonly GroupPartition[]): string {
  const { lag, lag_max: max = lag } = group;
  if (partitions.length === 0) return 'no partitions read yet';
  if (partitions.some(({ end }) => end === null))
    return `at least ${countOf(lag, 'record')} behind (some partitions are not responding)`;
  if (max === lag) return lag === 0 ? 'up to date' : `${countOf(lag, 'record')} behind`;
  const without = partitions.filter(({ offset }) => offset === null).length;
  return `${lagText(group)} records behind (an estimate, because the group has no committed offset in ${countOf(without, 'partition')})`;
}

export const groups: Programs = {
  list: async ({ api, given, isJson, printer }) => {
    const vhost = given.text('vhost');
    const path = vhost === undefined ? '/api/consumer-groups' : pathOf('consumer-groups', vhost);
    const { rows, rest } = await readRows<ListedGroup>(await api(), path, sorting, wantedBy(given));
    if (isJson) printer.json(rows);
    else printer.table(columnsOf(rows), rows, 'no consumer groups');
    if (rest > 0) printer.note(`${countOf(rest, 'more group')} not shown: increase --limit`);
    return 0;
  },

  show: async ({ api, words: [name = ''], vhost, isJson, printer }) => {
    const path = pathOf('consumer-groups', vhost, name);
    const group = await (await api()).read<Group>(path);
    if (isJson) {
      printer.json(group);
      return 0;
    }
    const { state, members, partitions } = group;
    printer.line(printable(`group '${name}': ${state}, ${progressOf(group, partitions)}`));
    printer.line();
    printer.table(partitionColumns, partitions, 'no committed offsets');
    printer.line();
    printer.table(memberColumns, members, 'no members');
    return 0;
  },

  reset: async ({ api, words: [name = ''], vhost, given, isJson, printer }) => {
    const [to, topic, partition, protocol] = ['to', 'topic', 'partition', 'protocol'].map((flag) => given.text(flag));
    if (to === undefined)
      throw new CommandError('--to is missing: specify earliest, latest, an offset, a time or an age');
    if (partition !== undefined && !/^\d{1,9}$/.test(partition))
      throw new CommandError(`invalid --partition '${partition}': expected a whole number`);
    const isTrial = given.has('dry-run');
    const part = partition === undefined ? {} : { partition: Number(partition) };
    const body = { to: placeText(to, printer), topic, protocol, ...part, ...(isTrial ? { dry_run: true } : {}) };
    const path = `${pathOf('consumer-groups', vhost, name)}/offsets`;
    const { value } = await (await api()).ask(path, { method: 'POST', body });
    const moved = value as readonly MovedOffset[];
    if (isJson) printer.json(moved);
    else printer.table(movedColumns, moved, `group '${name}' has no offsets. Use --topic to specify a topic`);
    if (isTrial)
      printer.note(
        'dry run: nothing was changed. To reset the offsets, stop the consumers and run the command without --dry-run',
      );
    return 0;
  },

  delete: async ({ api, given, words: [name = ''], vhost, isJson, printer }) => {
    const query = { protocol: given.text('protocol') };
    await (await api()).ask(pathOf('consumer-groups', vhost, name), { method: 'DELETE', query });
    if (isJson) printer.json({ group: name, vhost, deleted: true });
    else printer.line(`group '${name}' deleted`);
    return 0;
  },
};
