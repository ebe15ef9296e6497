// Keys of rabbitmq.conf: who may log in, and tokens of an OAuth 2 provider.

import { readSize } from '../../base/quantities.ts';
import { oauthSettings } from '../../settings/oauth.ts';
import { only, type Rule, type Rules, same, to, unused, usually } from './rule.ts';

const backends: Readonly<Record<string, string>> = {
  internal: 'internal',
  rabbit_auth_backend_internal: 'internal',
  oauth2: 'oauth2',
  rabbit_auth_backend_oauth2: 'oauth2',
};
const wayOut =
  'must be internal or oauth2: Warren stores users and permissions in the cluster. Import your users and permissions with definitions.file';

const backend: Rule = (value, _, rest) => {
  const name = Object.hasOwn(backends, value) ? backends[value]! : null;
  // `authn` and `authz`: who checks the login, and who knows the permissions. Those of a token are in the token.
  const isWhole = /^[0-9]+$/.test(rest);
  return name === null || (name === 'oauth2' && !isWhole) ? { error: wayOut } : { sets: [['auth.backends', name]] };
};

const httpBackend: Rule = (value, others) => {
  const ofAll = others.family('auth_backends.').map((name) => backends[name]);
  const isSame = (ofAll.length === 0 ? ['internal'] : ofAll).includes(backends[value]);
  return isSame
    ? same
    : { error: 'must also be listed in auth_backends, because HTTP and all other protocols share the same users' };
};

/** `scope_aliases.NAME = SCOPES`, or `scope_aliases.1.alias = NAME` with `scope_aliases.1.scope = SCOPES`. */
const alias: Rule = (value, others, rest) => {
  const [, index, part] = /^([0-9]+)\.(alias|scope)$/.exec(rest) ?? [];
  if (part === 'scope') return same;
  const [name, scopes] =
    index === undefined ? [rest, value] : [value, others.value(`auth_oauth2.scope_aliases.${index}.scope`)];
  if (scopes === undefined) return { error: `has no scopes: auth_oauth2.scope_aliases.${index}.scope is missing` };
  return { sets: [['oauth.scope.aliases', `${name}=${scopes.replaceAll(',', '%2C')}`]] };
};

/** RabbitMQ needs this key for large tokens. Here it only raises their limit. */
const firstFrame: Rule = (value) => {
  const { default: usual, max } = oauthSettings['oauth.token.bytes.max'];
  const bytes = readSize(value) ?? 0;
  return bytes > usual ? { sets: [['oauth.token.bytes.max', `${Math.min(bytes, max)}`]] } : same;
};

const oneOnly =
  'Warren supports only one provider and one resource server. Remove this key, and set auth_oauth2.issuer (or auth_oauth2.jwks_uri) and auth_oauth2.resource_server_id';

/** For keys that decide which tokens are valid: a node that accepts tokens must not ignore them. */
const unlessTokens =
  (reason: string): Rule =>
  (_, others) => {
    const takesTokens =
      others.given('auth.backends')?.includes('oauth2') ??
      others.family('auth_backends.').some((name) => backends[name] === 'oauth2');
    return takesTokens ? { error: reason } : { unused: reason };
  };
const named = unlessTokens(oneOnly);

const alwaysChecked = "the provider's certificate is always verified";

const ofUi =
  (rule: Rule): Rule =>
  (value, others, rest) =>
    others.value('management.oauth_enabled') === 'true'
      ? rule(value, others, rest)
      : { unused: 'this key applies only when management.oauth_enabled = true' };
const parameter =
  (key: 'oauth.authorization.parameters' | 'oauth.token.parameters'): Rule =>
  (value, _, name) => ({ sets: [[key, `${name}=${value}`]] });

export const oauthRules: Rules = {
  'auth_backends.': backend,
  'http_dispatch.auth_backends.': httpBackend,
  initial_frame_max: firstFrame,
  'auth_oauth2.resource_server_id': to('oauth.resource.server.id'),
  'auth_oauth2.resource_server_type': unlessTokens(
    'Warren does not read permissions from authorization_details. Use scopes, and remove this key',
  ),
  'auth_oauth2.scope_prefix': to('oauth.scope.prefix'),
  'auth_oauth2.scope_aliases.': alias,
  'auth_oauth2.additional_scopes_key': to('oauth.additional.scopes.key'),
  'auth_oauth2.preferred_username_claims.': to('oauth.username.claims'),
  'auth_oauth2.verify_aud': to('oauth.verify.aud'),
  'auth_oauth2.issuer': to('oauth.issuer'),
  'auth_oauth2.jwks_uri': to('oauth.jwks.uri'),
  'auth_oauth2.jwks_url': to('oauth.jwks.uri'),
  'auth_oauth2.token_endpoint': to('oauth.token.endpoint'),
  'auth_oauth2.authorization_endpoint': to('oauth.authorization.endpoint'),
  'auth_oauth2.end_session_endpoint': unused('logging out of the web UI does not end the session at the provider'),
  'auth_oauth2.discovery_endpoint_path': to('oauth.discovery.path'),
  'auth_oauth2.discovery_endpoint_params.': unlessTokens(
    'Warren does not send parameters to the discovery endpoint. Set auth_oauth2.jwks_uri to the URL of the signing keys, and remove this key',
  ),
  'auth_oauth2.default_key': to('oauth.default.key'),
  'auth_oauth2.signing_keys.': (file, _, id) => ({ sets: [['oauth.signing.keys', `${id}=${file}`]] }),
  'auth_oauth2.algorithms.': to('oauth.algorithms'),
  'auth_oauth2.https.cacertfile': to('oauth.ca.file'),
  'auth_oauth2.https.peer_verification': usually(['verify_peer'], alwaysChecked),
  'auth_oauth2.https.verify': usually(['verify_peer'], alwaysChecked),
  'auth_oauth2.https.hostname_verification': usually(['wildcard'], alwaysChecked),
  'auth_oauth2.https.crl_check': only(['false'], "Warren does not check whether the provider's certificate is revoked"),
  'auth_oauth2.https.': unused(alwaysChecked),
  'auth_oauth2.oauth_providers.': named,
  'auth_oauth2.default_oauth_provider': named,
  'auth_oauth2.resource_servers.': named,

  'management.oauth_enabled': (value) =>
    ['true', 'false'].includes(value) ? same : { error: 'must be true or false' },
  'management.oauth_client_id': ofUi(to('oauth.client.id')),
  'management.oauth_client_secret': ofUi(to('oauth.client.secret')),
  'management.oauth_scopes': ofUi(to('oauth.scopes')),
  'management.oauth_authorization_endpoint_params.': ofUi(parameter('oauth.authorization.parameters')),
  'management.oauth_token_endpoint_params.': ofUi(parameter('oauth.token.parameters')),
  'management.oauth_disable_basic_auth': unused('auth_backends determines who can log in, including over HTTP'),
  'management.oauth_': unused('the web UI always uses the provider in auth_oauth2.issuer'),
};

/** The settings to which several of these keys add. */
export const oauthLists = [
  'auth.backends',
  'oauth.scope.aliases',
  'oauth.username.claims',
  'oauth.signing.keys',
  'oauth.algorithms',
  'oauth.authorization.parameters',
  'oauth.token.parameters',
] as const;
