// The global parameters that `warren backup` and `warren restore` set, and the headers of the answers to them.

/** `{ id, time }`: the last complete backup, and when it began, in milliseconds since 1970. */
export const lastBackupParameter = 'last_backup';

/** The id of the backup whose whole restore has ended last. */
export const lastRestoreParameter = 'last_restore';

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

/** Marks the answers of their routes, because a proxy can give answers of its own. */
export const backupHeader = 'warren-backup';
/** The length of a binary body. A proxy can end one early without a sign. */
export const bytesHeader = 'warren-bytes';
