// Settings: logins by tokens of an OAuth 2 provider, and who else may log in. The names follow RabbitMQ's `auth_backends` and `auth_oauth2`.

import { bytes, choice, common, integer, KiB, list, MiB, path, secret, type Table, text, type Values } from './spec.ts';

/** The algorithms by which tokens may be signed. */
export const algorithms = [
  'RS256',
  'RS384',
  'RS512',
  'PS256',
  'PS384',
  'PS512',
  'ES256',
  'ES384',
  'ES512',
  'EdDSA',
] as const;

/** How often a node fetches the keys of the provider, and how long they count, unless the settings say otherwise. */
export const defaultKeyTimes = {
  /** Time from the end of a request to the next one, if no token causes one earlier. */
  refreshMilliseconds: 300_000,
  /** A request that fails this long after the last answer drops the fetched keys. */
  keptMilliseconds: 24 * 3_600_000,
};

/** Addresses of a provider that are safe for keys and codes: those with TLS, and those on this machine. */
const providerUrl = /^(https:\/\/[^\s/]|http:\/\/(localhost|127\.[0-9.]+|\[::1\])(:[0-9]+)?(\/|$))[^\s]*$/;
export const isProviderUrl = (url: string): boolean => providerUrl.test(url);

const urlPattern = new RegExp(`^$|${providerUrl.source}`);
const url = (doc: string) => text('', urlPattern, 'an address with https:// (http:// on this machine only)', doc);
const parameters = (doc: string) => list([], 16, /^[^=,]+=[^,]*$/, 'NAME=VALUE, separated by commas', doc);

export const oauthSettings = {
  'auth.backends': common(
    list(
      ['internal'],
      2,
      /^(internal|oauth2)$/,
      'internal, oauth2 or both',
      'who may log in: internal: users of the cluster; oauth2: holders of a token, which is sent as the password',
    ),
  ),
  'oauth.issuer': common(url('issuer of the tokens, which also tells where its keys are')),
  'oauth.resource.server.id': common(
    text(
      '',
      /^\S{0,255}$/,
      'up to 255 characters without spaces',
      'name of this cluster in the audience of tokens (aud)',
    ),
  ),
  'oauth.scope.prefix': text(
    '',
    /^\S{0,255}$/,
    'up to 255 characters without spaces',
    'how scopes for this cluster begin; default: oauth.resource.server.id and a dot',
  ),
  'oauth.scope.aliases': list(
    [],
    256,
    /^[^=]+=.+$/,
    'NAME=SCOPE SCOPE, separated by commas',
    'scopes that a name in a token stands for, as for roles of the provider',
  ),
  'oauth.additional.scopes.key': text(
    '',
    /^[^\0]{0,1024}$/,
    'claims, separated by spaces',
    'further claims with scopes, such as realm_access.roles',
  ),
  'oauth.username.claims': list(
    [],
    16,
    /^[^,]{1,255}$/,
    'names of claims, separated by commas',
    "claims that have the user's name; after them sub and client_id count",
  ),
  'oauth.token.bytes.max': bytes(
    64 * KiB,
    1 * KiB,
    1 * MiB,
    'largest token; a client may send that much more before its login',
  ),
  'oauth.verify.aud': choice('true', ['true', 'false'], 'false: tokens for any audience are taken'),
  'oauth.algorithms': list(
    algorithms,
    16,
    new RegExp(`^(${algorithms.join('|')})$`),
    `some of ${algorithms.join(', ')}`,
    'how tokens may be signed',
  ),
  'oauth.signing.keys': list(
    [],
    64,
    /^[^=]+=.+$/,
    'ID=FILE, separated by commas',
    'files with public keys of the provider, in PEM; for a provider that this node cannot ask',
  ),
  'oauth.default.key': text('', /^[^\0]{0,255}$/, 'the id of a key', 'key of tokens that name none'),
  'oauth.jwks.uri': url("address of the provider's keys; default: what oauth.issuer tells"),
  'oauth.discovery.path': text(
    '.well-known/openid-configuration',
    /^[^\s]{1,1024}$/,
    'a path',
    'where oauth.issuer tells its addresses',
  ),
  'oauth.keys.interval.milliseconds': integer(
    5_000,
    100,
    3_600_000,
    "shortest time between two requests for the provider's keys; a login with a new key waits for the next",
  ),
  'oauth.keys.refresh.milliseconds': integer(
    defaultKeyTimes.refreshMilliseconds,
    1_000,
    86_400_000,
    "time after which a node fetches the provider's keys again; a withdrawn key counts until then",
  ),
  'oauth.keys.kept.milliseconds': integer(
    defaultKeyTimes.keptMilliseconds,
    0,
    365 * 86_400_000,
    'while the provider is down, its keys count for this time after its last answer',
  ),
  'oauth.ca.file': path('', "file with the authorities that sign the provider's certificate; default: the usual ones"),
  'oauth.client.id': common(
    text(
      '',
      /^[^\0]{0,255}$/,
      'up to 255 characters',
      'the web UI at the provider; without it the UI takes passwords only',
    ),
  ),
  'oauth.client.secret': secret('', /^[^\0]{0,1024}$/, 'up to 1024 characters', 'secret of that client, if it has one'),
  'oauth.client.secret.file': path('', 'file with oauth.client.secret'),
  'oauth.scopes': text('openid profile', /^[^\0]{1,4096}$/, 'scopes, separated by spaces', 'what the web UI asks for'),
  'oauth.authorization.endpoint': url('where browsers sign in; default: what oauth.issuer tells'),
  'oauth.authorization.parameters': parameters('further parameters of that address, such as resource=rabbitmq'),
  'oauth.token.endpoint': url('where this node gets the token of a browser; default: what oauth.issuer tells'),
  'oauth.token.parameters': parameters('further parameters of that address'),
} as const satisfies Table;

/** The bytes that a door allows for a token, beside the rest of a login; 0: the node takes no tokens. */
export const tokenBytesMax = (settings: Values<typeof oauthSettings>): number =>
  settings['auth.backends'].includes('oauth2') ? settings['oauth.token.bytes.max'] : 0;
