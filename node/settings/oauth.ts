// Settings: logins by tokens of an OAuth 2 provider, and who else may log in. The names follow RabbitMQ's `auth_backends` and `auth_oauth2`.

import { bytes, choice, integer, KiB, list, MiB, path, secret, type Table, text, type Values } from './spec.ts';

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
const url = (doc: string) => text('', urlPattern, 'a URL that starts with https:// (or http:// for localhost)', doc);
const parameters = (doc: string) => list([], 16, /^[^=,]+=[^,]*$/, 'NAME=VALUE, separated by commas', doc);

export const oauthSettings = {
  'auth.backends': list(
    ['internal'],
    2,
    /^(internal|oauth2)$/,
    'internal, oauth2 or both',
    'The enabled authentication backends. The internal backend checks users stored in the cluster, and oauth2 accepts an OAuth 2 token that the client sends as its password.',
  ),
  'oauth.issuer': url(
    "The URL of the OAuth 2 provider that issues tokens. The node also uses this URL to discover the provider's signing keys.",
  ),
  'oauth.resource.server.id': text(
    '',
    /^\S{0,255}$/,
    'up to 255 characters without spaces',
    'The name that identifies this cluster in the audience (aud) claim of OAuth 2 tokens.',
  ),
  'oauth.scope.prefix': text(
    '',
    /^\S{0,255}$/,
    'up to 255 characters without spaces',
    'The prefix of the OAuth 2 scopes that apply to this cluster. Defaults to oauth.resource.server.id followed by a dot.',
  ),
  'oauth.scope.aliases': list(
    [],
    256,
    /^[^=]+=.+$/,
    'NAME=SCOPE SCOPE, separated by commas',
    'Aliases that map a name in an OAuth 2 token, such as a role defined by the provider, to one or more scopes.',
  ),
  'oauth.additional.scopes.key': text(
    '',
    /^[^\0]{0,1024}$/,
    'claim names, separated by spaces',
    'Additional token claims to read OAuth 2 scopes from, such as realm_access.roles.',
  ),
  'oauth.username.claims': list(
    [],
    16,
    /^[^,]{1,255}$/,
    'claim names, separated by commas',
    'The token claims to read the user name from. If a token has none of these claims, sub is used, and then client_id.',
  ),
  'oauth.token.bytes.max': bytes(
    64 * KiB,
    1 * KiB,
    1 * MiB,
    'The maximum size of an OAuth 2 token. The amount of data that a client may send before it logs in is raised by this size, so that a token fits.',
  ),
  'oauth.verify.aud': choice(
    'true',
    ['true', 'false'],
    'Whether the node checks the audience (aud) claim of OAuth 2 tokens. If false, tokens for any audience are accepted.',
  ),
  'oauth.algorithms': list(
    algorithms,
    16,
    new RegExp(`^(${algorithms.join('|')})$`),
    `one or more of ${algorithms.join(', ')}`,
    'The signature algorithms that are accepted for OAuth 2 tokens.',
  ),
  'oauth.signing.keys': list(
    [],
    64,
    /^[^=]+=.+$/,
    'ID=FILE, separated by commas',
    "PEM files with the OAuth 2 provider's public keys, by key ID. Use this setting if the node cannot fetch the keys from the provider.",
  ),
  'oauth.default.key': text(
    '',
    /^[^\0]{0,255}$/,
    'a key ID',
    'The ID of the key that verifies OAuth 2 tokens that do not specify a key ID.',
  ),
  'oauth.jwks.uri': url(
    "The URL of the OAuth 2 provider's signing keys (JWKS). By default, it is discovered through oauth.issuer.",
  ),
  'oauth.discovery.path': text(
    '.well-known/openid-configuration',
    /^[^\s]{1,1024}$/,
    'a path',
    "The path of the OAuth 2 provider's discovery document, relative to oauth.issuer.",
  ),
  'oauth.keys.interval.milliseconds': integer(
    5_000,
    100,
    3_600_000,
    "The minimum interval between requests for the OAuth 2 provider's signing keys. If a token is signed with an unknown key, the login waits until the node fetches the keys again.",
  ),
  'oauth.keys.refresh.milliseconds': integer(
    defaultKeyTimes.refreshMilliseconds,
    1_000,
    86_400_000,
    "The interval at which a node refreshes the OAuth 2 provider's signing keys. A key that the provider has withdrawn is accepted until the next refresh.",
  ),
  'oauth.keys.kept.milliseconds': integer(
    defaultKeyTimes.keptMilliseconds,
    0,
    365 * 86_400_000,
    'How long cached signing keys remain valid while the OAuth 2 provider is unreachable, measured from its last response.',
  ),
  'oauth.ca.file': path(
    '',
    "A file with the CA certificates that verify the OAuth 2 provider's TLS certificate. If empty, the default CAs are used.",
  ),
  'oauth.client.id': text(
    '',
    /^[^\0]{0,255}$/,
    'up to 255 characters',
    'The client ID under which the web UI is registered with the OAuth 2 provider. If empty, the web UI offers only password login.',
  ),
  'oauth.client.secret': secret(
    '',
    /^[^\0]{0,1024}$/,
    'up to 1024 characters',
    "The web UI's OAuth 2 client secret, if the provider issued one for oauth.client.id.",
  ),
  'oauth.client.secret.file': path('', 'A file that contains the value of oauth.client.secret.'),
  'oauth.scopes': text(
    'openid profile',
    /^[^\0]{1,4096}$/,
    'scopes, separated by spaces',
    'The scopes that the web UI requests from the OAuth 2 provider.',
  ),
  'oauth.authorization.endpoint': url(
    'The URL where web UI users log in at the OAuth 2 provider. By default, it is discovered through oauth.issuer.',
  ),
  'oauth.authorization.parameters': parameters(
    'Additional parameters to send to the OAuth 2 authorization endpoint, such as resource=rabbitmq.',
  ),
  'oauth.token.endpoint': url(
    'The URL from which the node obtains the OAuth 2 token for a web UI login. By default, it is discovered through oauth.issuer.',
  ),
  'oauth.token.parameters': parameters('Additional parameters to send to the OAuth 2 token endpoint.'),
} as const satisfies Table;

/** The bytes that a door allows for a token, beside the rest of a login; 0: the node takes no tokens. */
export const tokenBytesMax = (settings: Values<typeof oauthSettings>): number =>
  settings['auth.backends'].includes('oauth2') ? settings['oauth.token.bytes.max'] : 0;
