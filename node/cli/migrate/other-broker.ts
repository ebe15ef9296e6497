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
): Promise<{
  readonly api: Api;
  readonly nodes: readonly Api[];
  readonly address: SourceAddress;
  readonly isWarren: boolean;
}> {
  const http = readAddress(at, 'the source broker');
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
        : await askSecret(
            `Password for ${user} at ${at}`,
            `user '${user}' needs a password: use --from-password-file FILE`,
          );
  const api = new Api(http, { user, password, flags: '--from-user and --from-password-file' }, authorities);
  const overview = await api.read<Overview>('/api/overview').catch((error: unknown) => {
    if (!(error instanceof ApiRefusal) || error.status !== 404) throw error;
    throw new CommandError(`no management API found at ${at}. Specify the address of the management UI, without /api`);
  });
  const [{ clusterId: targetId }, source] = await Promise.all([clusterOf(here), clusterOf(api)]);
  if (source.isRescue === true)
    throw new CommandError(
      `cannot migrate from ${api.name}, because that node runs with cluster.rescue and therefore rejects clients. ` +
        `Nothing was changed. To recover its data, run 'warren backup DIR --http ${at}', then ` +
        `'warren restore DIR --http ${here.name}'`,
    );
  if (targetId !== undefined && targetId === source.clusterId)
    throw usageError(
      `${api.name} and ${here.name} are nodes of the same cluster. Use --http to specify the destination cluster`,
    );
  const place = listenerOf('amqp', overview, api, given.text('from-amqp'));
  if (place === null)
    throw new CommandError(
      `${api.name} does not report an AMQP listener. Specify its address with --from-amqp HOST:PORT`,
    );
  const nodes = (given.text('from-nodes')?.split(',') ?? []).map((one) => api.at(readAddress(one, '--from-nodes')));
  const mqttCount = given.text('from-mqtt')?.split(',').length;
  if (mqttCount !== undefined && mqttCount !== Math.max(1, nodes.length))
    throw usageError(
      '--from-mqtt needs one address for each node in --from-nodes, because each node has its own retained messages',
    );
  return {
    api,
    nodes,
    isWarren: source.clusterId !== undefined,
    address: { ...place, authorities, user, password, timeoutMilliseconds, targetId },
  };
}

type Listener = Pick<SourceAddress, 'host' | 'port' | 'isSecure'>;

/** Returns the address that the user has `named`, or else that of the answering node. Null: the broker has no such listener. */
function listenerOf(
  protocol: 'amqp' | 'mqtt',
  { node, listeners: all = [] }: Overview,
  api: Api,
  named: string | undefined,
): Listener | null {
  if (named !== undefined) return readListener(protocol, named);
  // Other nodes may have other ports.
  const listeners = [...all.filter((listener) => listener.node === node), ...all];
  const portOf = (name: string) => listeners.find((listener) => listener.protocol === name)?.port;
  const [plain, secure] = [portOf(protocol), portOf(`${protocol}/ssl`)];
  const isSecure = api.address.isSecure ? secure !== undefined : plain === undefined;
  const port = isSecure ? secure : plain;
  return port === undefined ? null : { host: api.address.host, port, isSecure };
}

/** Returns the MQTT addresses of those nodes that have one. `amqp` provides the login. */
export async function mqttAddressesOf(
  nodes: readonly Api[],
  given: Given,
  amqp: SourceAddress,
): Promise<SourceAddress[]> {
  const named = given.text('from-mqtt')?.split(',');
  const listeners = await Promise.all(
    nodes.map(async (api, at) => listenerOf('mqtt', await api.read<Overview>('/api/overview'), api, named?.[at])),
  );
  return listeners.filter((listener) => listener !== null).map((listener) => ({ ...amqp, ...listener }));
}

/** Only Warren has this route, so the fields are missing for another broker. */
const clusterOf = async (api: Api): Promise<{ readonly clusterId?: string; readonly isRescue?: boolean }> =>
  Object((await api.answer('/cluster')).value);

function readListener(protocol: string, text: string): Listener {
  const [, scheme, host, port] = new RegExp(`^(?:(${protocol}s?)://)?(.+):([0-9]{1,5})/?$`).exec(text) ?? [];
  if (host === undefined || host.includes('@'))
    throw usageError(`--from-${protocol} "${text}": must be HOST:PORT, or ${protocol}s://HOST:PORT`);
  return { host: host.replace(/^\[|\]$/g, ''), port: Number(port), isSecure: scheme === `${protocol}s` };
}
