// Amazon SQS in the list of doors. Its clients may also use the ports of the HTTP door.

import { readPort } from '../../settings/ports.ts';
import type { RequestDoor } from '../door.ts';

export const sqsDoor: RequestDoor = {
  kind: 'requests',
  ports: (settings) => [{ ...readPort(settings, 'sqs.port', 'http.host'), protocol: 'http/sqs', hasTls: false }],
  open: async (settings, node) => (await import('./server.ts')).openSqs(settings, node),
};
