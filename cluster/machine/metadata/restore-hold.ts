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

/**
 * Returns the argument that names the restore of this queue, among those that replace the declared ones. It is never one that the client has declared.
 * In the logs of release 0.3 the value `false` ends the hold.
 */
export function holdArgument({ arguments: declared }: QueueRecord): string {
  let name = 'x-restoring';
  for (let number = 1; name in declared; number++) name = `x-restoring-${number}`;
  return name;
}

/** `table`: the arguments that apply. */
const holderOf = (record: QueueRecord, table: Arguments | undefined): unknown => table?.[holdArgument(record)];

export function withoutHold(record: QueueRecord, table: Arguments): Arguments {
  const { [holdArgument(record)]: _, ...others } = table;
  return others;
}

export const holdText = ({ series, backup }: Hold): string => `${series} ${backup}`;

/** Returns the restore of this queue that has not ended, or null. */
export function holdIn(record: QueueRecord, table: Arguments | undefined): Hold | null {
  const holder = holderOf(record, table);
  const [series, backup = ''] = `${holder}`.split(' ');
  return holder === undefined ? null : { series: Number(series), backup };
}

/** Returns the arguments that replace `earlier`. A hold outlasts the changes of clients, and of two restores at once the first keeps the queue. */
export function withHold(record: QueueRecord, earlier: Arguments | undefined, given: Arguments): Arguments {
  if (holderOf(record, given) === false) return withoutHold(record, given);
  const name = holdArgument(record);
  return earlier?.[name] === undefined ? given : { ...given, [name]: earlier[name] };
}

export const mayGo = (table: Arguments): boolean =>
  table['x-expires'] !== undefined || table[idleArgument] !== undefined;

export function withoutGoing(table: Arguments): Arguments {
  const { 'x-expires': _, [idleArgument]: __, ...others } = table;
  return others;
}
