// WebSocket in the list of doors. It carries the protocols of doors for connections, at its own ports and at those of the HTTP door.

import { readPort } from '../../settings/ports.ts';
import type { RequestDoor } from '../door.ts';

const served = { protocol: 'ws', purpose: 'WebSocket clients' };

export const webSocketDoor: RequestDoor = {
  kind: 'requests',
  ports: (settings) => [
    ...(['websocket.port', 'websocket.second.port'] as const).map((key) => ({
      ...readPort(settings, key, 'websocket.host', 'amqp.host'),
      ...{ ...served, hasTls: false },
    })),
    ...(['websocket.tls.port', 'websocket.second.tls.port'] as const).map((key) => ({
      ...readPort(settings, key, 'websocket.tls.host', 'websocket.host', 'amqp.host'),
      ...{ ...served, hasTls: true, asksCertificates: true },
    })),
  ],
  open: async (settings, node) => (await import('./server.ts')).openWebSocket(settings, node),
};
