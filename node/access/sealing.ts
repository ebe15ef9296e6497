// Seals access keys and bridges anew when the cluster's secret has changed (`cluster.secret.previous`), and names the keys that no known secret opens.
//
// State owned: none. Every node does this when it starts, and finds nothing left to do if another was faster.

import {
  type AccessKey,
  type Cluster,
  type CommandReply,
  type JsonObject,
  type ParameterRecord,
  ResultCode,
} from '../../cluster/index.ts';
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
          'could not re-encrypt the access keys of a user: keep cluster.secret.previous set, and restart a node to retry',
        );
        break;
      }
    }
  }
  if (isChanging && isWhole) log.info({ sealed }, 'all access keys are encrypted with the current cluster.secret');
  if (lost.length > 0)
    log.warn(
      { users: lost.slice(0, 20) },
      'some access keys do not work, because they are encrypted with a different cluster secret: set cluster.secret.previous to the secret that encrypted the keys',
    );
}

/** `sealedIn`: returns what is sealed in the field `sealed` of a parameter; null: nothing. A bridge that no secret opens is a finding. */
export async function sealBridgesAnew(
  cluster: Cluster,
  sealer: KeySealer,
  sealedIn: (parameter: ParameterRecord) => AccessKey | null,
  log: Pick<Log, 'info' | 'warn'>,
): Promise<void> {
  let sealed = 0;
  for (const { vhost, component, name } of [...cluster.metadata.parameters.parameters()]) {
    // Read at the last moment: the bridge may have been changed or deleted meanwhile.
    const parameter = cluster.metadata.parameters.parameter(vhost, component, name);
    const key = parameter === undefined ? null : sealedIn(parameter);
    if (key === null || sealer.stateOf(key) !== 'old') continue;
    const value = { ...(parameter!.value as JsonObject), sealed: sealer.renew(key).sealed };
    const result = await new Promise<Parameters<CommandReply>[0]>((resolve) =>
      cluster.changeMetadata({ kind: 'setParameter', ...parameter!, value, expects: parameter!.value }, resolve),
    );
    if (result?.code === ResultCode.ok) sealed++;
    else if (result?.code !== ResultCode.notFound)
      return log.warn(
        { vhost, [component]: name },
        `could not re-encrypt the secrets of a ${component}: keep cluster.secret.previous set, and restart a node to retry`,
      );
  }
  log.info(
    { sealed },
    'the secrets of all federation upstreams, shovels and HTTP pushes are encrypted with the current cluster.secret',
  );
}
