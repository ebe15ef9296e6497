// The global parameters that `warren backup` and `warren restore` set, and the headers of the answers to them.

/** `{ id, time }`: the last complete backup, and when it began, in milliseconds since 1970. */
export const lastBackupParameter = 'last_backup';

/** The id of the backup whose whole restore has ended last. */
export const lastRestoreParameter = 'last_restore';

/** A random number that a full restore has chosen (`queueTag`). */
export const restoreSaltParameter = 'restore_salt';

interface WithParameters {
  readonly parameters: {
    parameter(vhost: null, component: string, name: string): { readonly value: unknown } | undefined;
  };
}

/** Undefined: no whole backup is known. */
export function lastBackupTime({ parameters }: WithParameters): number | undefined {
  const { time } = Object(parameters.parameter(null, '', lastBackupParameter)?.value);
  return typeof time === 'number' ? time : undefined;
}

/**
 * Returns the 32 bits that name a queue in receipt handles and SQS message ids. A restored cluster has the old uids, and its logs begin again. Without
 * the salt, an old handle or id would mean a new message.
 */
export const queueTag = ({ parameters }: WithParameters, uid: number): number =>
  (uid ^ Number(parameters.parameter(null, '', restoreSaltParameter)?.value ?? 0)) >>> 0;

/** Marks the answers of their routes, because a proxy can give answers of its own. */
export const backupHeader = 'warren-backup';
/** The length of a binary body. A proxy can end one early without a sign. */
export const bytesHeader = 'warren-bytes';
