// Seals access keys anew when the cluster's secret has changed (`cluster.secret.previous`), and names those that no known secret opens.
//
// State owned: none. Every node does this when it starts, and finds nothing left to do if another was faster.

import { type Cluster, ResultCode } from '../../cluster/index.ts';
import type { Log } from '../process/log.ts';
import type { KeySealer } from './access-keys.ts';

/** `isChanging`: the cluster's secret has changed. */
export async function sealAnew(
  cluster: Cluster,
  sealer: KeySealer,
  isChanging: boolean,
  log: Pick<Log, 'info' | 'warn'>,
): Promise<void> {
  const lost: string[] = [];
  let sealed = 0;
  for (const { name } of [...cluster.metadata.access.users()]) {
    // Read at the last moment: the user may have got or lost a key meanwhile.
    const accessKeys = cluster.metadata.access.user(name)?.accessKeys ?? [];
    const states = accessKeys.map((key) => sealer.stateOf(key));
    if (states.includes('lost')) lost.push(name);
    if (!isChanging || !states.includes('old')) continue;
    const renewed = accessKeys.map((key) => sealer.renew(key));
    const result = await new Promise<Parameters<Parameters<Cluster['changeMetadata']>[1]>[0]>((resolve) =>
      cluster.changeMetadata({ kind: 'setUser', name, accessKeys: renewed }, resolve),
    );
    if (result?.code === ResultCode.ok) sealed += states.filter((state) => state === 'old').length;
    else
      log.warn(
        { user: name },
        'the access keys of a user are not sealed anew: keep cluster.secret.previous, and restart a node',
      );
  }
  if (isChanging) log.info({ sealed }, 'all access keys are sealed with the present cluster.secret');
  if (lost.length > 0)
    log.warn(
      { users: lost.slice(0, 20) },
      'access keys are sealed with another cluster secret, and do not work: name that with cluster.secret.previous',
    );
}
