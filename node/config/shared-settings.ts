// The settings that protect a cluster only if every node has them. A node cannot join without the protections, and `warren doctor` compares the rest. Pure.
//
// Nodes send these values to each other and show them to users, so none of them may be a secret.

import { schemeOf } from '../doors/addresses.ts';
import { doorPorts } from '../doors/index.ts';
import type { Key, Settings } from '../settings/index.ts';

/** The protections that are on: for each setting, a value that a joining node can use. */
export function protectionsOf(settings: Settings): Record<string, string> {
  const [backends, auditBytes] = [settings['auth.backends'], settings['audit.bytes.max']];
  return {
    ...(settings['encryption.key'] !== '' && { 'encryption.key.file': 'ITS-KEY-FILE' }),
    ...(auditBytes !== 0 && { 'audit.bytes.max': `${auditBytes}` }),
    ...(!backends.includes('internal') && { 'auth.backends': backends.join() }),
  };
}

const comparedKeys = [
  'auth.backends',
  'oauth.issuer',
  'oauth.resource.server.id',
  'loopback.users',
  'password.length.min',
  'password.pattern',
  'tls.clients',
  'tls.version.min',
  'peer.tls.mode',
  'amqp.anonymous.user',
  'mqtt.anonymous',
  'stomp.anonymous',
  'redis.anonymous',
  'websocket.http.protocols',
  'websocket.origins',
  'bridges.allow',
] as const satisfies readonly Key[];

/** The values that should be equal on all nodes, by the name that users see. */
export function sharedSettingsOf(settings: Settings): Record<string, string> {
  const protocols = doorPorts(settings).flatMap((port) => (port.port === 0 ? [] : schemeOf(port)));
  return {
    'encryption at rest': settings['encryption.key'] === '' ? 'off' : 'on',
    'the audit log': settings['audit.bytes.max'] === 0 ? 'off' : 'on',
    'the list of protocols': [...new Set(protocols)].sort().join(),
    ...Object.fromEntries(comparedKeys.map((key) => [key, [settings[key]].flat().sort().join()])),
  };
}
