// Settings: clients that connect by WebSocket.

import { bytes, GiB, hosts, integer, KiB, list, MiB, type Table } from './spec.ts';

const protocols = (value: string[], doc: string) =>
  list(
    value,
    8,
    /^(mqtt|stomp)$/,
    'protocol names (mqtt or stomp), separated by commas, or an empty value for none',
    doc,
  );

export const webSocketSettings = {
  'websocket.http.protocols': protocols(
    [],
    'The protocols that http.port and http.tls.port serve over WebSocket, at the paths /ws and /mqtt.',
  ),
  'websocket.host': hosts('The addresses to listen on for websocket.port. Defaults to amqp.host.'),
  'websocket.port': integer(0, 0, 65535, 'A dedicated port for WebSocket clients, usually 15675. 0 disables the port.'),
  'websocket.tls.host': hosts('The addresses to listen on for websocket.tls.port. Defaults to websocket.host.'),
  'websocket.tls.port': integer(
    0,
    0,
    65535,
    'A dedicated port for WebSocket clients that use TLS, usually 15676; 0 disables the port. Unlike http.tls.port, this port requests client certificates.',
  ),
  'websocket.protocols': protocols(
    ['mqtt', 'stomp'],
    'The protocols that websocket.port and websocket.tls.port serve.',
  ),
  'websocket.stomp.host': hosts('The addresses to listen on for websocket.stomp.port. Defaults to amqp.host.'),
  'websocket.stomp.port': integer(
    0,
    0,
    65535,
    'A dedicated port for STOMP over WebSocket, usually 15674. 0 disables the port.',
  ),
  'websocket.stomp.tls.host': hosts(
    'The addresses to listen on for websocket.stomp.tls.port. Defaults to websocket.stomp.host.',
  ),
  'websocket.stomp.tls.port': integer(
    0,
    0,
    65535,
    'A dedicated port for STOMP over WebSocket with TLS, usually 15673. 0 disables the port.',
  ),
  'websocket.origins': list(
    [],
    256,
    /^(\*|[a-z][a-z0-9+.-]*:\/\/[^\s/*?#@]+\/?)$/i,
    'origins without a path, such as http://localhost:5173, separated by commas, or * for all',
    "The origins of trusted web pages, in addition to the node's own pages. Only trusted pages may log in over WebSocket with a client certificate or as a user in loopback.users or websocket.local.users.",
  ),
  'websocket.local.users': list(
    [],
    64,
    /^[^\0]{1,255}$/,
    'user names, separated by commas',
    "Users to protect against logins from untrusted web pages. Over WebSocket, only the node's own pages, pages in websocket.origins and non-browser clients can log in as these users. Over HTTP, every client that logs in as one of these users must address the node by a non-public name: localhost, an IP address, a name without dots, *.internal or *.local.",
  ),
  'websocket.message.bytes.max': bytes(
    32 * MiB,
    64 * KiB,
    1 * GiB,
    'The maximum size of a WebSocket message from a client. Browsers send one or more MQTT packets or STOMP frames in each WebSocket message.',
  ),
  'websocket.login.bytes.max': bytes(
    256 * KiB,
    16 * KiB,
    16 * MiB,
    'The memory limit for a partially received WebSocket message from a client that has not logged in yet. With OAuth 2 enabled, the limit is at least twice oauth.token.bytes.max.',
  ),
  'websocket.assembly.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'The memory limit for partially received messages across all WebSocket connections. Above the limit, large messages are received one at a time.',
  ),
} as const satisfies Table;
