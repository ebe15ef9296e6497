// Seals access keys anew when the cluster's secret has changed (`cluster.secret.previous`), and names those that no known secret opens.
//
// State owned: none. Every node does this when it starts, and finds nothing left to do if another was faster.

import { type Cluster, type CommandReply, ResultCode } from '../../cluster/index.ts';
import type { Log } from '../base/logger.ts';
import { type KeySealer, keyCommand } from './access-keys.ts';

/** `isChanging`: the cluster's secret has changed. */
export async function sealAnew(
  cluster: Cluster,
  sealer: KeySealer,
  isChanging: boolean,
  log: Pick<Log, 'info' | 'warn'>,
): Promise<void> {
  const { metadata } = cluster;
  const lost: string[] = [];
  let sealed = 0;
  let isWhole = true;
  for (const { name, accessKeys } of [...metadata.access.users()]) {
    if (accessKeys.some((key) => sealer.stateOf(key) === 'lost')) lost.push(name);
    for (const key of isChanging ? accessKeys : []) {
      // Read at the last moment: the user may have got or lost a key meanwhile.
      const user = metadata.access.user(name);
      if (user === undefined || sealer.stateOf(key) !== 'old') continue;
      const command = keyCommand(user, { kind: 'renew', ...sealer.renew(key) }, metadata.machineVersion);
      const result = await new Promise<Parameters<CommandReply>[0]>((resolve) =>
        cluster.changeMetadata(command, resolve),
      );
      if (result?.code === ResultCode.ok) sealed++;
      else if (result?.code !== ResultCode.notFound) {
        isWhole = false;
        log.warn(
          { user: name },
          'the access keys of a user are not sealed anew: keep cluster.secret.previous, and restart a node',
        );
        break;
      }
    }
  }
  if (isChanging && isWhole) log.info({ sealed }, 'all access keys are sealed with the present cluster.secret');
  if (lost.length > 0)
    log.warn(
      { users: lost.slice(0, 20) },
      'access keys are sealed with another cluster secret, and do not work: name that with cluster.secret.previous',
    );
}
