// WebSocket in the list of doors. It carries the protocols of doors for connections, at its own ports and at those of the HTTP door.

import { readPort } from '../../settings/ports.ts';
import type { RequestDoor } from '../door.ts';

const served = [
  ['websocket', { protocol: 'ws', purpose: 'WebSocket clients' }],
  ['websocket.stomp', { protocol: 'ws/stomp', purpose: 'STOMP over WebSocket clients' }],
] as const;

export const webSocketDoor: RequestDoor = {
  kind: 'requests',
  ports: (settings) =>
    served.flatMap(([own, names]) => [
      { ...readPort(settings, `${own}.port`, `${own}.host`, 'amqp.host'), ...names, hasTls: false },
      {
        ...readPort(settings, `${own}.tls.port`, `${own}.tls.host`, `${own}.host`, 'amqp.host'),
        ...{ ...names, hasTls: true, asksCertificates: true },
      },
    ]),
  open: async (settings, node) => (await import('./server.ts')).openWebSocket(settings, node),
};
