// Restores a backup into the simulated cluster, in place of `node/doors/http/backup/restore-routes.ts`. Some requests arrive twice, and the command is
// stopped while others are in flight. State owned: none.

import { type Cluster, runningRestoreParameter } from '../../../cluster/index.ts';
import type { Wish } from '../../../node/backup/choice.ts';
import type { Contents } from '../../../node/backup/contents.ts';
import { restore } from '../../../node/backup/restore.ts';
import type { Reporter, Target } from '../../../node/backup/site.ts';
import type { ObjectStore } from '../../../node/backup/stores/store.ts';
import { Restoring } from '../../../node/broker/admin/restoring.ts';
import { restoreMetadata } from '../../../node/doors/http/backup/restore-metadata.ts';
import { runIn } from '../../../node/doors/http/backup/run-routes.ts';
import { metadataRows } from '../../../node/doors/http/backup/save-metadata.ts';
import type { WorkloadContext } from '../workload.ts';
import { askOnce, askPatiently, fail, Interruption, type Request, sleep } from './requests.ts';

const runPlace = { vhost: null, component: '', name: runningRestoreParameter };

/** Runs the command again after each interruption. That of a part is sometimes repeated after its end. */
export async function restoreFrom(
  context: WorkloadContext,
  store: ObjectStore,
  contents: Contents,
  wish: Wish | null,
  reporter: Reporter,
) {
  const job = { store, key: null, contents, wish, maxAge: null, cluster: '', isForced: false, reporter };
  const target = createTarget(context);
  let isEnding = false;
  const endRunning: Target['endRunning'] = (restored) => {
    isEnding = restored !== undefined;
    return target.endRunning(restored);
  };
  for (;;) {
    try {
      if (isEnding) return await target.endRunning();
      await restore({ ...job, target: { ...target, endRunning }, now: () => Math.floor(context.world.clock.wall()) });
      if (wish === null || !context.oneIn(4)) return;
    } catch (error) {
      if (!(error instanceof Interruption)) throw error;
    }
    await sleep(context, context.between(0, 200));
  }
}

function createTarget(context: WorkloadContext): Target {
  const ask = async <T>(act: (restoring: Restoring, cluster: Cluster) => Promise<T>, mayRepeat = true): Promise<T> => {
    const request: Request<T> = (cluster, broker) => act(new Restoring(cluster, () => broker.consumerGroups), cluster);
    // The command does not read the answer of an abandoned request.
    if (mayRepeat && context.oneIn(2)) askOnce(context, request).catch(() => {});
    if (context.oneIn(40)) throw new Interruption('the user has stopped the restore');
    return askPatiently(context, (cluster, broker) =>
      context.world.hasNewFeatures(cluster.node) ? request(cluster, broker) : undefined,
    );
  };
  const running = (restoring: Restoring, { metadata }: Cluster) => restoring.begin().then(() => runIn(metadata));
  const unused = () => fail('the restore has used a request that these runs do not need');
  return {
    user: async () => '',
    describe: (vhost) =>
      ask(async (restoring) => ({ cluster_id: 'new', restored: null, ...(await restoring.findUse(vhost)) })),
    running: () => ask(running),
    setRunning: (value) =>
      ask(async (restoring, cluster) => {
        const present = await running(restoring, cluster);
        if (value.isAlone ? present?.began === value.began : present === null)
          await restoring.change({
            kind: 'setParameter',
            ...runPlace,
            value: value as never,
            isChecked: true,
            expects: present as never,
          });
        return running(restoring, cluster);
      }, false),
    endRunning: async () =>
      void (await ask((restoring) => restoring.change({ kind: 'clearParameter', ...runPlace }), false)),
    metadata: (vhost) =>
      ask((restoring, { metadata }) => restoring.begin().then(() => [...metadataRows(metadata, vhost ?? null, null)])),
    addMetadata: (batch) =>
      ask((restoring, { metadata }) => {
        const sealer = { renew: unused, stateOf: unused };
        return restoreMetadata({ metadata, restoring, sealer, audit() {}, restoreBridge: unused }, batch);
      }),
    step: (name, step) =>
      ask(async (restoring, { metadata }) => {
        const { stream, ...state } = await restoring.step(name, step);
        return {
          ...state,
          stream: stream !== null,
          has_readers: false,
          run: runIn(metadata)?.began ?? null,
          max_age: null,
        };
      }),
    load: (name, after, bytes) => ask((restoring) => restoring.load(name, after, bytes)),
    async setOffsets(vhost, group, protocolType, offsets) {
      const rows = offsets.map(({ stream, offset, note }) => [stream, offset, note] as const);
      await ask((restoring) => restoring.setOffsets(vhost, group, protocolType, rows).then(() => null));
    },
    // No group of these runs has members.
    subscriptions: async () => [],
    setMaxAge: unused,
  };
}
