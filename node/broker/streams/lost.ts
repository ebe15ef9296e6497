// What readers hear when records are lost on all nodes. They end there, so that no program passes over a gap without knowing.

import type { LostRecords, QueueRecord } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';

/** The way out comes before names: AMQP cuts long texts. */
export function recordsLost({ vhost, name }: QueueRecord, { lostFrom, next }: LostRecords): BrokerError {
  const lost = next - lostFrom === 1 ? `record ${lostFrom} is` : `records ${lostFrom} to ${next - 1} are`;
  return new BrokerError(
    'records-lost',
    `${lost} lost on all nodes; to skip the gap, start reading at offset ${next} of stream '${name}' in vhost '${vhost}'`,
  );
}
