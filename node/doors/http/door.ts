// The HTTP listeners: management API, web UI and messages. Further ports serve only the metrics.

import { readPort } from '../../settings/ports.ts';
import type { RequestDoor } from '../door.ts';
import type { HttpSources } from './sources.ts';

export const httpDoor: RequestDoor<HttpSources> = {
  kind: 'requests',
  ports: (settings) => [
    { ...readPort(settings, 'http.port', 'http.host'), protocol: 'http', hasTls: false },
    {
      ...readPort(settings, 'prometheus.port', 'prometheus.host', 'http.host'),
      protocol: 'http/prometheus',
      hasTls: false,
    },
    {
      ...readPort(settings, 'http.tls.port', 'http.tls.host', 'http.host'),
      protocol: 'http',
      hasTls: true,
      countsDown: true,
    },
    {
      ...readPort(settings, 'prometheus.tls.port', 'prometheus.tls.host', 'http.tls.host', 'http.host'),
      protocol: 'http/prometheus',
      hasTls: true,
      countsDown: true,
    },
  ],
  open: async (settings, node, guests) => (await import('./server.ts')).openHttp(settings, node, guests),
};
