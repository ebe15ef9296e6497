// Names queues in the handles and ids that clients keep. PURE.

import type { MetadataView } from '../../cluster/index.ts';

/** The global parameter with a number that differs for each restored cluster. */
export const restoreSaltParameter = 'restore_salt';

/**
 * Returns the 32 bits that name a queue in receipt handles and SQS message ids. A restored cluster has the old uids, and its logs begin again. Without
 * the salt, an old handle or id would mean a new message.
 */
export const queueTag = ({ parameters }: Pick<MetadataView, 'parameters'>, uid: number): number =>
  (uid ^ Number(parameters.parameter(null, '', restoreSaltParameter)?.value ?? 0)) >>> 0;
