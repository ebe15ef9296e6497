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
    'The load balancers that send a PROXY protocol header (version 1 or 2) on AMQP, Kafka, MQTT, STOMP and Redis connections. Connections from these addresses without the header are closed.',
  ),
  'proxies.http': list(
    [],
    64,
    networkPattern,
    networkAllowed,
    'The proxies whose X-Forwarded-For header is trusted to give the address of an HTTP or WebSocket client.',
  ),
} as const satisfies Table;

export function isNetwork(text: string): boolean {
  const [address = '', bits = '0'] = text.split('/');
  const version = isIP(address);
  return version !== 0 && Number(bits) <= (version === 4 ? 32 : 128);
}
