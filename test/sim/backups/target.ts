// The cluster as the restore of one queue or stream fills it, in place of `node/doors/http/backup/restore-routes.ts`. Some requests arrive twice,
// and the command is stopped while others are in flight. State owned: none.

import type { QueueRecord } from '../../../cluster/index.ts';
import type { Target } from '../../../node/backup/site.ts';
import { Restoring } from '../../../node/broker/admin/restoring.ts';
import type { WorkloadContext } from '../workload.ts';
import { askOnce, askPatiently, declare, fail, Interruption, type Request } from './requests.ts';

export function createTarget(context: WorkloadContext): Target {
  const ask = async <T>(act: (restoring: Restoring) => Promise<T>): Promise<T> => {
    const request: Request<T> = (cluster, broker) => act(new Restoring(cluster, () => broker.consumerGroups));
    // The command does not read the answer of an abandoned request.
    if (context.oneIn(2)) askOnce(context, request).catch(() => {});
    if (context.oneIn(20)) throw new Interruption('the user has stopped the restore');
    return askPatiently(context, request);
  };
  const unused = () => fail('the restore of one queue or stream has used a request of a whole restore');
  return {
    async define({ queues = [] }) {
      for (const { name, arguments: terms } of queues) await declare(context, name, terms as QueueRecord['arguments']);
      return [];
    },
    // Only the restore declares its targets in these runs.
    definitions: async () => ({}),
    has: (_kind, vhost, name) => askPatiently(context, ({ metadata }) => metadata.queue(vhost, name) !== undefined),
    async step(name, step) {
      const { state, position, held, stream } = await ask((restoring) => restoring.step(name, step));
      return {
        state,
        position,
        held,
        stream: stream !== null,
        has_readers: false,
        run: null,
        rival: null,
        max_age: null,
      };
    },
    load: (name, after, bytes) => ask((restoring) => restoring.load(name, after, bytes)),
    async setOffsets(vhost, group, protocolType, offsets) {
      const rows = offsets.map(({ stream, offset, note }) => [stream, offset, note] as const);
      await ask((restoring) => restoring.setOffsets(vhost, group, protocolType, rows).then(() => null));
    },
    // No group of these runs has members.
    subscriptions: async () => [],
    continuePull: unused,
    user: unused,
    describe: unused,
    running: unused,
    setRunning: unused,
    endRunning: unused,
    ownQueues: unused,
    addKey: unused,
    setMaxAge: unused,
  };
}
