// The HTTP door: management API, web UI, messages and Amazon SQS. Two further ports serve only a part of these.

import { tokenBytesMax } from '../../settings/oauth.ts';
import { readPort } from '../../settings/ports.ts';
import type { RequestDoor } from '../door.ts';

export const httpDoor: RequestDoor = {
  kind: 'requests',
  ports: (settings) => [
    { ...readPort(settings, 'http.port', 'http.host'), protocol: 'http', hasTls: false },
    { ...readPort(settings, 'prometheus.port', 'http.host'), protocol: 'http/prometheus', hasTls: false },
    { ...readPort(settings, 'sqs.port', 'http.host'), protocol: 'http/sqs', hasTls: false },
    { ...readPort(settings, 'http.tls.port', 'http.tls.host', 'http.host'), protocol: 'http', hasTls: true },
  ],
  async open(settings, node) {
    const { HttpServer } = await import('./server.ts');
    const options = {
      connectionsMax: settings['http.connections.max'],
      idleMilliseconds: settings['http.idle.seconds'] * 1000,
      requestMilliseconds: settings['http.request.seconds'] * 1000,
      patternSizeMax: settings['http.pattern.size.max'],
      proxies: settings['proxies.http'],
      ui: {
        tokenBytesMax: tokenBytesMax(settings),
        milliseconds: settings['http.live.milliseconds'],
        streamsMax: settings['http.live.streams.max'],
        streamsOfLoginMax: settings['http.live.streams.login.max'],
        answerLengthMax: settings['http.live.answer.bytes.max'],
      },
    };
    return new HttpServer(options, node);
  },
};
