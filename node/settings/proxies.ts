// Settings: load balancers and proxies that tell the addresses of their clients.

import { isIP } from 'node:net';
import { list, type Table } from './spec.ts';

const networkPattern = /^[0-9A-Fa-f.:]+(\/[0-9]{1,3})?$/;
export const networkAllowed = 'IP addresses and networks such as 10.0.0.0/8, separated by commas';

export const proxySettings = {
  'proxies.tcp': list(
    [],
    64,
    networkPattern,
    networkAllowed,
    'load balancers that begin each connection of AMQP, Kafka, MQTT, STOMP and Redis with the PROXY protocol, version 1 or 2. Connections from there without it are closed',
  ),
  'proxies.http': list(
    [],
    64,
    networkPattern,
    networkAllowed,
    'proxies whose X-Forwarded-For tells the address of an HTTP or WebSocket client',
  ),
} as const satisfies Table;

export function isNetwork(text: string): boolean {
  const [address = '', bits = '0'] = text.split('/');
  const version = isIP(address);
  return version !== 0 && Number(bits) <= (version === 4 ? 32 : 128);
}
