// Creates the cluster's first user from the settings. The first node to propose it wins.
//
// A new cluster that others can reach must not have a well-known password. Without a chosen password the user gets a random one, in a file of the
// data folder that only the file's owner can read.

import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync, rmSync, unlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type AccessView, type Clock, type Cluster, isInForce, ResultCode } from '../../cluster/index.ts';
import type { LoopbackUsers } from '../access/logins.ts';
import { hashPassword, isPassword } from '../access/passwords.ts';
import { wellKnownGuest } from '../access/well-known-guest.ts';
import { isLoopbackHost } from '../base/hosts.ts';
import type { Log } from '../base/logger.ts';
import type { NodeConfig } from '../config/config.ts';
import { doorPorts } from '../doors/index.ts';

export const passwordFile = 'first-password';
/** Marks the data folder of a node that has been open to `guest` from its first start on. */
const openFile = 'open-to-guest';
const retryMilliseconds = 1_000;

export interface FirstUser {
  readonly user: string;
  readonly password: string;
  /** File with the password, if the password was generated. */
  readonly file: string | null;
}

/** `isNew`: the data folder belongs to no cluster yet. */
export function chooseFirstUser(config: NodeConfig, folder: string, isNew: boolean): FirstUser {
  const { settings, isPasswordGiven } = config;
  const file = join(folder, passwordFile);
  const chosen = { user: settings['default.user'], password: settings['default.password'], file: null };
  if (isPasswordGiven) return chosen;
  if (existsSync(file)) {
    const [, user, password] = /^user (.*)\npassword (.*)\n/.exec(readFileSync(file, 'utf8')) ?? [];
    if (user !== undefined && password !== undefined) return { user, password, file };
  }
  const hosts = doorPorts(settings).flatMap((port) => port.hosts);
  if (!isNew || config.join !== null || hosts.every(isLoopbackHost)) return chosen;
  // A user in `loopback.users` could not log in from other machines, whatever the password.
  const user = settings['loopback.users'].includes(chosen.user) ? 'admin' : chosen.user;
  const password = randomBytes(18).toString('base64url');
  writeFileSync(file, `user ${user}\npassword ${password}\n`, { mode: 0o600 });
  return { user, password, file };
}

/**
 * Returns the users that may connect from this machine only. The modules of Testcontainers set `guest`'s password by the variable of RabbitMQ's image, and
 * log in from outside the container. So that variable opens a node that has had it at every start, and that cannot become a cluster, for lack of a
 * secret. An upgrade never opens one.
 */
export function loopbackUsersOf(
  config: NodeConfig,
  folder: string,
  isNew: boolean,
  log: Pick<Log, 'warn'>,
  access: () => AccessView,
): LoopbackUsers {
  const { 'loopback.users': users, 'default.user': user, 'cluster.secret': secret } = config.settings;
  const file = join(folder, openFile);
  if (config.isPasswordOfImage !== true || secret !== '' || !users.includes(user)) rmSync(file, { force: true });
  else if (isNew) writeFileSync(file, '');
  // A password of one's own in that variable empties `loopback.users`, but the cluster may have had its users before.
  if (config.isPasswordOfImage === true && users.length === 0) return wellKnownGuest(access);
  if (!existsSync(file)) return users;
  log.warn(
    { user },
    'because RABBITMQ_DEFAULT_PASS is set, the default user can log in from any address with a well-known password, and Kafka clients can connect without authentication. Use this configuration only for tests. To allow only local logins, set loopback.users = guest',
  );
  return [];
}

/** Proposes the first user until the cluster has a user. */
export function proposeFirstUser(
  cluster: Cluster,
  clock: Clock,
  first: FirstUser,
  config: NodeConfig,
  log: Pick<Log, 'info' | 'warn'>,
): void {
  const again = () => clock.after(retryMilliseconds, attempt);
  const attempt = () => {
    const { metadata } = cluster;
    if (!cluster.isReady || !isInForce('tenants', metadata.machineVersion)) return void again();
    if (metadata.access.hadUsers) return void tellOfOther(cluster, first, config, log);
    const vhost = config.settings['default.vhost'];
    if (metadata.vhost(vhost) === undefined)
      return void cluster.changeMetadata({ kind: 'setVhost', name: vhost }, () => void again());
    hashPassword(first.password).then((password) => {
      const all = { configure: '.*', write: '.*', read: '.*' };
      const permissions = [...metadata.vhosts()].map((vhost) => ({ vhost, ...all }));
      const command = {
        kind: 'setUser',
        name: first.user,
        password,
        tags: ['administrator'],
        permissions,
      } as const;
      cluster.changeMetadata({ ...command, isFirst: true }, (result) => {
        if (result?.code !== ResultCode.ok) return void again();
        if (first.file === null) log.info({ user: first.user }, 'the first user was created from default.user');
        else
          log.warn(
            { user: first.user, file: first.file },
            'the first user was created with a random password, which is stored in this file',
          );
      });
    }, again);
  };
  attempt();
}

/** The cluster has users, so the user of the settings no longer counts. */
async function tellOfOther(
  { metadata }: Cluster,
  { user, password, file }: FirstUser,
  { isPasswordGiven }: NodeConfig,
  log: Pick<Log, 'warn'>,
): Promise<void> {
  // The default password needs no check: hashing it would add some 40 ms to each start.
  if (file === null && !isPasswordGiven) return;
  const stored = metadata.access.user(user)?.password ?? null;
  if (stored !== null && (await isPassword(password, stored))) return;
  if (file !== null) unlinkSync(file);
  else
    log.warn(
      { user },
      'default.user and default.password are ignored, because the cluster already has users. Change the users in the cluster instead',
    );
}
