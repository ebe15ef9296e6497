// A restore holds each queue that it fills, so that nothing acts on a part of the messages (`QueueTerms.isHeld`). During a full restore no durable queue
// expires. PURE, without state.

import { idleArgument } from '../queue/terms.ts';
import type { Hold } from './restore-commands.ts';
import type { ParametersView } from './tenant-types.ts';
import type { Arguments, QueueRecord } from './topology-types.ts';

/** A global parameter, for as long as a whole restore has not ended. */
export const runningRestoreParameter = 'running_restore';

/** No node marks the parameter as checked before machine version 34. */
export const isRestoreRunning = ({ parameters }: { readonly parameters: ParametersView }): boolean =>
  parameters.parameter(null, '', runningRestoreParameter)?.isChecked === true;

/** Among the arguments that replace the declared ones: names the restore of this queue. In the logs of release 0.3, `false` ends it. */
export const heldArgument = 'x-restoring';

/** `table`: the arguments that apply. A client's own argument of that name means nothing. */
export const holderOf = (record: QueueRecord, table: Arguments | undefined): unknown =>
  heldArgument in record.arguments ? undefined : table?.[heldArgument];

export const holdText = ({ series, backup }: Hold): string => `${series} ${backup}`;

/** Returns the restore of this queue that has not ended, or null. */
export function holdIn(record: QueueRecord, table: Arguments | undefined): Hold | null {
  const holder = holderOf(record, table);
  const [series, backup = ''] = `${holder}`.split(' ');
  return holder === undefined ? null : { series: Number(series), backup };
}

/** Returns the arguments that replace `earlier`. A hold outlasts the changes of clients, and of two restores at once the first keeps the queue. */
export function withHold(record: QueueRecord, earlier: Arguments | undefined, given: Arguments): Arguments {
  if (holderOf(record, given) === false) {
    const { [heldArgument]: _, ...others } = given;
    return others;
  }
  return holderOf(record, earlier) === undefined ? given : { ...given, [heldArgument]: earlier![heldArgument]! };
}

export const mayGo = (table: Arguments): boolean =>
  table['x-expires'] !== undefined || table[idleArgument] !== undefined;

export function withoutGoing(table: Arguments): Arguments {
  const { 'x-expires': _, [idleArgument]: __, ...others } = table;
  return others;
}
