// The HTTP port of a node. Passes each request on: to a guest such as Amazon SQS, the management API below /api/ (`management.ts`), the web UI at /
// (`ui/`), or to all other routes (`plain-routes.ts`).

import type { IncomingMessage } from 'node:http';
import { healthOf } from '../../observe/health.ts';
import { healthOfNode } from '../../observe/node-health.ts';
import type { Settings } from '../../settings/index.ts';
import { tokenBytesMax } from '../../settings/oauth.ts';
import type { OpenRequestDoor } from '../door.ts';
import { type HttpGuest, HttpListener, type HttpService, splitUrl } from '../http-kit/http-listener.ts';
import { metricsPaths } from './metrics-answers.ts';
import { answerPlain, reply, replyStarting } from './plain-routes.ts';
import type { HttpSources } from './sources.ts';
import { Ui } from './ui/ui.ts';

export function openHttp(settings: Settings, sources: HttpSources, guests: readonly HttpGuest[]): OpenRequestDoor {
  const ui = createUi(settings, sources);
  const limits = { patternSizeMax: settings['http.pattern.size.max'] };
  const guestOf = (request: IncomingMessage, query: string) => guests.find((guest) => guest.claims(request, query));
  const service: HttpService = {
    // Guests open after this door.
    get upgrades() {
      return guests.find(({ upgrades }) => upgrades !== undefined)?.upgrades;
    },
    answer(request, response, protocol) {
      const [path, query] = splitUrl(request);
      const isMetricsPort = protocol === 'http/prometheus';
      if (isMetricsPort && !metricsPaths.includes(path))
        return reply(response, 404, { error: 'not-found', paths: metricsPaths });
      const guest = guestOf(request, query);
      if (guest !== undefined) return guest.answer(request, response, protocol);
      if (path.startsWith('/api/')) {
        const management = sources.management();
        return management === null
          ? replyStarting(response)
          : management.answer(request, response, path, new URLSearchParams(query));
      }
      if (ui.isFor(request, path)) return ui.answer(request, response, path, query);
      const hasBody =
        request.headers['transfer-encoding'] !== undefined || Number(request.headers['content-length'] ?? 0) > 0;
      if (hasBody) response.setHeader('connection', 'close');
      const isPerObject = isMetricsPort && path === '/metrics' && settings['prometheus.per.object'] === 'on';
      return answerPlain(
        request,
        response,
        isPerObject ? '/metrics/per-object' : path,
        query,
        sources,
        limits,
        isMetricsPort,
      );
    },
    answerFailure(request, response, detail) {
      const guest = guestOf(request, splitUrl(request)[1]);
      if (guest !== undefined) return guest.answerFailure(request, response, detail);
      response.setHeader('connection', 'close');
      reply(response, 500, { error: 'internal-error', reason: detail });
    },
  };
  return {
    listener: new HttpListener(settings, service, sources.failed),
    logins: () => ({ http: sources.access()?.authentication.logins ?? { succeeded: 0, failed: 0 } }),
  };
}

function createUi(settings: Settings, sources: HttpSources): Ui {
  const options = {
    tokenBytesMax: tokenBytesMax(settings),
    milliseconds: settings['http.live.milliseconds'],
    streamsMax: settings['http.live.streams.max'],
    streamsOfLoginMax: settings['http.live.streams.login.max'],
    answerLengthMax: settings['http.live.answer.bytes.max'],
    hasSchemaRegistry: settings['schema.registry.url'] !== '',
  };
  return new Ui(options, {
    management: sources.management,
    health: () => healthOfNode(healthOf(sources.phase(), sources.status(), sources.formingWith()), sources.others()),
    view: sources.view,
    failed: sources.failed,
  });
}
