// The parts behind `oauth.*`: checked before the start, and created with the node.

import { createPublicKey } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { Clock } from '../../../cluster/index.ts';
import type { Log } from '../../base/logger.ts';
import type { Settings } from '../../settings/index.ts';
import type { TokenKey } from './jwt.ts';
import { Provider } from './provider.ts';
import { ProviderLogin } from './provider-login.ts';
import { requestJson } from './requests.ts';
import { Tokens } from './tokens.ts';

/** Returns what is wrong with the files of `oauth.*`, a line for each problem; or null. */
export function tokenFilesProblem(settings: Settings): string | null {
  if (!settings['auth.backends'].includes('oauth2')) return null;
  const problems = settings['oauth.signing.keys'].flatMap((item) => {
    const key = readKey(item);
    return typeof key === 'string' ? [`oauth.signing.keys: ${key}`] : [];
  });
  const authorities = settings['oauth.ca.file'];
  const problem = authorities === '' ? null : problemOf(() => readFileSync(authorities));
  if (problem !== null) problems.push(`oauth.ca.file = ${JSON.stringify(authorities)}: ${problem}`);
  return problems.length === 0 ? null : problems.join('\n');
}

/** Null: the node takes no tokens. */
export function createTokens(
  settings: Settings,
  clock: Pick<Clock, 'now' | 'wall' | 'after'>,
  log: Pick<Log, 'info' | 'warn'>,
): Tokens | null {
  if (!settings['auth.backends'].includes('oauth2')) return null;
  const options = {
    issuer: settings['oauth.issuer'],
    discoveryPath: settings['oauth.discovery.path'],
    addresses: {
      keys: settings['oauth.jwks.uri'],
      authorization: settings['oauth.authorization.endpoint'],
      token: settings['oauth.token.endpoint'],
    },
    ownKeys: settings['oauth.signing.keys'].map(readKey).filter((key) => typeof key !== 'string'),
    intervalMilliseconds: settings['oauth.keys.interval.milliseconds'],
    refreshMilliseconds: settings['oauth.keys.refresh.milliseconds'],
    keptMilliseconds: settings['oauth.keys.kept.milliseconds'],
  };
  const request = (url: string) => requestJson(url, { authorityFile: settings['oauth.ca.file'] });
  const provider = new Provider(options, request, clock, log);
  const words = (text: string) => text.split(' ').filter((word) => word !== '');
  const rules = {
    issuer: settings['oauth.issuer'],
    resourceServerId: settings['oauth.resource.server.id'],
    scopePrefix: settings['oauth.scope.prefix'],
    additionalKeys: words(settings['oauth.additional.scopes.key']),
    aliases: new Map(settings['oauth.scope.aliases'].map(split).map(([name, scopes]) => [name, words(scopes)])),
    bytesMax: settings['oauth.token.bytes.max'],
    checksAudience: settings['oauth.verify.aud'] === 'true',
    algorithms: settings['oauth.algorithms'],
    defaultKey: settings['oauth.default.key'],
    userClaims: settings['oauth.username.claims'],
  };
  return new Tokens(rules, provider, clock);
}

/** Null: the web UI takes names and passwords only. */
export function createProviderLogin(settings: Settings, tokens: Tokens | null): ProviderLogin | null {
  if (tokens === null || settings['oauth.client.id'] === '') return null;
  const options = {
    clientId: settings['oauth.client.id'],
    clientSecret: settings['oauth.client.secret'],
    scopes: settings['oauth.scopes'],
    authorizationParameters: settings['oauth.authorization.parameters'].map(split),
    tokenParameters: settings['oauth.token.parameters'].map(split),
  };
  return new ProviderLogin(options, {
    addresses: () => tokens.provider.addresses(),
    send: (url, form) => requestJson(url, { authorityFile: settings['oauth.ca.file'] }, form),
  });
}

const split = (item: string): readonly [name: string, value: string] => {
  const at = item.indexOf('=');
  return [item.slice(0, at), item.slice(at + 1)];
};

/** Reads an item of `oauth.signing.keys`; a text is the problem. */
function readKey(item: string): TokenKey | string {
  const [id, file] = split(item);
  try {
    const key = createPublicKey(readFileSync(file));
    return { id, key, algorithm: null };
  } catch (error) {
    return `${file} does not contain a public key in PEM format (${(error as NodeJS.ErrnoException).code ?? (error as Error).message})`;
  }
}

function problemOf(read: () => unknown): string | null {
  try {
    read();
    return null;
  } catch (error) {
    return `cannot be read (${(error as NodeJS.ErrnoException).code ?? String(error)})`;
  }
}
