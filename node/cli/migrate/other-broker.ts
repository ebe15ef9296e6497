// Connects to the broker to migrate from: its management API, and its address for AMQP.

import type { SourceAddress } from '../../migration/amqp-source.ts';
import { Api, readAddress } from '../api.ts';
import type { Given } from '../command.ts';
import { ApiRefusal, CommandError, usageError } from '../errors.ts';
import { askSecret, readFile, readSecretFile } from '../secret.ts';

interface Overview {
  /** The node that answered. */
  readonly node?: string;
  readonly listeners?: readonly { readonly node?: string; readonly protocol: string; readonly port: number }[];
}

/** Connects to another broker. `at`: the address of its management API. Throws if that belongs to the cluster `here`, or to a rescued node. */
export async function openOther(
  at: string,
  given: Given,
  here: Api,
): Promise<{ readonly api: Api; readonly nodes: readonly Api[]; readonly address: SourceAddress }> {
  const http = readAddress(at, 'the other broker');
  const timeoutMilliseconds = 1000 * given.whole('timeout', 30, 1, 3600, 'seconds');
  const user = given.text('from-user') ?? 'guest';
  const file = given.text('from-password-file');
  const authoritiesFile = given.text('from-ca-file');
  const authorities = authoritiesFile === undefined ? undefined : readFile('from-ca-file', authoritiesFile);
  const password =
    file !== undefined
      ? readSecretFile('from-password-file', file)
      : user === 'guest'
        ? 'guest'
        : await askSecret(`Password of ${user} at ${at}`, `user '${user}' needs a password: --from-password-file FILE`);
  const api = new Api(http, { user, password, flags: '--from-user and --from-password-file' }, authorities);
  const { node, listeners: all = [] } = await api.read<Overview>('/api/overview').catch((error: unknown) => {
    if (!(error instanceof ApiRefusal) || error.status !== 404) throw error;
    throw new CommandError(`${at} has no management API: name the address of its web page, without /api`);
  });
  const [{ clusterId: targetId }, source] = await Promise.all([clusterOf(here), clusterOf(api)]);
  if (source.isRescue === true)
    throw new CommandError(
      `cannot migrate from ${api.name}, because that node runs with cluster.rescue. Nothing was changed. To recover its data, run 'warren backup FOLDER --http ${at}', then 'warren restore FOLDER --http ${here.name}'`,
    );
  if (targetId !== undefined && targetId === source.clusterId)
    throw usageError(`${api.name} and ${here.name} are nodes of one cluster: --http names the one to fill`);
  // Other nodes may have other ports.
  const listeners = [...all.filter((listener) => listener.node === node), ...all];
  const portOf = (protocol: string) => listeners.find((listener) => listener.protocol === protocol)?.port;
  const named = given.text('from-amqp');
  const [plain, secure] = [portOf('amqp'), portOf('amqp/ssl')];
  const isSecure = http.isSecure ? secure !== undefined : plain === undefined;
  const port = isSecure ? secure : plain;
  if (named === undefined && port === undefined)
    throw new CommandError(`${api.name} does not say where it listens for AMQP: --from-amqp HOST:PORT does`);
  const place = named === undefined ? { host: http.host, port: port!, isSecure } : readAmqp(named);
  const nodes = (given.text('from-nodes')?.split(',') ?? []).map((one) => api.at(readAddress(one, '--from-nodes')));
  return { api, nodes, address: { ...place, authorities, user, password, timeoutMilliseconds, targetId } };
}

/** Only Warren has this route, so the fields are missing for another broker. */
const clusterOf = async (api: Api): Promise<{ readonly clusterId?: string; readonly isRescue?: boolean }> =>
  Object((await api.answer('/cluster')).value);

function readAmqp(text: string): Pick<SourceAddress, 'host' | 'port' | 'isSecure'> {
  const [, scheme, host, port] = /^(?:(amqps?):\/\/)?(.+):([0-9]{1,5})\/?$/.exec(text) ?? [];
  if (host === undefined || host.includes('@'))
    throw usageError(`--from-amqp "${text}": must be HOST:PORT, or amqps://HOST:PORT`);
  return { host: host.replace(/^\[|\]$/g, ''), port: Number(port), isSecure: scheme === 'amqps' };
}
