// Settings: clients that connect by WebSocket.

import { bytes, common, GiB, hosts, integer, KiB, list, MiB, type Table } from './spec.ts';

const protocols = (value: string[], doc: string) =>
  list(value, 8, /^(mqtt|stomp)$/, 'mqtt, stomp, both separated by a comma, or nothing', doc);

export const webSocketSettings = {
  'websocket.http.protocols': common(
    protocols([], 'protocols that http.port and http.tls.port serve by WebSocket, at /ws and /mqtt'),
  ),
  'websocket.host': hosts('addresses to listen on for websocket.port; default: those of amqp.host'),
  'websocket.port': common(integer(0, 0, 65535, 'further port for WebSocket alone, usually 15675; 0: none')),
  'websocket.tls.host': hosts('addresses to listen on for websocket.tls.port; default: those of websocket.host'),
  'websocket.tls.port': integer(
    0,
    0,
    65535,
    'further port for WebSocket with TLS, usually 15676; unlike http.tls.port it asks for client certificates; 0: none',
  ),
  'websocket.protocols': protocols(['mqtt', 'stomp'], 'protocols that websocket.port and websocket.tls.port serve'),
  'websocket.stomp.host': hosts('addresses to listen on for websocket.stomp.port; default: those of amqp.host'),
  'websocket.stomp.port': integer(0, 0, 65535, 'further port for STOMP by WebSocket alone, usually 15674; 0: none'),
  'websocket.stomp.tls.host': hosts(
    'addresses to listen on for websocket.stomp.tls.port; default: those of websocket.stomp.host',
  ),
  'websocket.stomp.tls.port': integer(0, 0, 65535, 'the same with TLS, usually 15673; 0: none'),
  'websocket.origins': common(
    list(
      [],
      256,
      /^(\*|[a-z][a-z0-9+.-]*:\/\/[^\s/*?#@]+\/?)$/i,
      'origins without a path, such as http://localhost:5173, separated by commas, or * for all',
      "web pages beside the node's own that may log in as one of loopback.users or websocket.local.users, or by a certificate",
    ),
  ),
  'websocket.local.users': list(
    [],
    64,
    /^[^\0]{1,255}$/,
    'names of users, separated by commas',
    "users beside loopback.users that only programs, the node's own pages and those of websocket.origins may log in as; by HTTP they cannot use a public host name",
  ),
  'websocket.message.bytes.max': bytes(
    32 * MiB,
    64 * KiB,
    1 * GiB,
    'largest WebSocket message from a client; browsers send one or several packets or frames in one message',
  ),
  'websocket.login.bytes.max': bytes(
    256 * KiB,
    16 * KiB,
    16 * MiB,
    'memory for an unfinished WebSocket message of a client that has not logged in; with tokens at least twice their largest size',
  ),
  'websocket.assembly.bytes.max': bytes(
    256 * MiB,
    1 * MiB,
    64 * GiB,
    'memory for unfinished WebSocket messages of all connections; beyond it large messages arrive one after another',
  ),
} as const satisfies Table;
