// Everything under /metrics, for the HTTP port and for a port of its own.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { compilePattern } from '../../../cluster/index.ts';
import { patternSizeProblem } from '../../base/pattern-size.ts';
import { withoutTenantSeries } from '../../observe/metrics/exposition.ts';
import { joinMetrics, type ProcessMetricsText } from '../../observe/metrics/joined-metrics.ts';
import { metricsType, renderMetrics } from '../../observe/metrics/metrics.ts';
import { families, renderObjects } from '../../observe/metrics/object-metrics.ts';
import type { Measures } from '../../observe/statistics/measures.ts';
import { drained } from '../http-kit/writing.ts';

export const metricsPaths = ['/metrics', '/metrics/per-object', '/metrics/detailed'];

export interface MetricsRequest {
  /** One of `metricsPaths`. */
  readonly path: string;
  readonly query: URLSearchParams;
}

/** Returns why the patterns of a request are refused, or null. */
export function metricsProblem({ query }: MetricsRequest, patternSizeMax: number): string | null {
  const texts = query.getAll('queue');
  return (
    patternSizeProblem(texts, patternSizeMax, 'http.pattern.size.max') ??
    texts.map(compilePattern).find((one) => typeof one === 'string') ??
    null
  );
}

/** Answers with the metrics of all processes of the node. `showsTenants`: false omits the series that name objects in virtual hosts. */
export async function answerMetrics(
  request: IncomingMessage,
  response: ServerResponse,
  asked: MetricsRequest & { readonly showsTenants: boolean },
  measures: Measures,
  isHealthy: boolean,
  others: () => Promise<readonly ProcessMetricsText[]>,
  process: number | null,
): Promise<void> {
  const headers = { 'content-type': metricsType, 'cache-control': 'no-store' };
  const pieces = renderAll(asked, measures, isHealthy);
  if (asked.path === '/metrics' || process !== null || !asked.showsTenants) {
    const own = await whole(pieces);
    const all = process === null ? [] : [{ process, text: own }, ...(await others())];
    const text = process === null ? own : joinMetrics(all.sort((a, b) => a.process - b.process));
    const bytes = Buffer.from(asked.showsTenants ? text : withoutTenantSeries(text));
    response.writeHead(200, { ...headers, 'content-length': bytes.length });
    // For HEAD Node leaves the body out.
    response.end(bytes);
    return;
  }
  response.writeHead(200, headers);
  if (request.method === 'HEAD') return void response.end();
  for await (const text of pieces) {
    if (response.destroyed) return;
    // Waiting after each text also gives other work a turn.
    if (!response.write(text)) await drained(response);
    else await new Promise(setImmediate);
  }
  response.end();
}

/** The metrics of this process alone. */
export const renderProcess = (asked: MetricsRequest, measures: Measures, isHealthy: boolean): Promise<string> =>
  whole(renderAll(asked, measures, isHealthy));

async function whole(pieces: AsyncIterable<string>): Promise<string> {
  let text = '';
  for await (const piece of pieces) {
    text += piece;
    await new Promise(setImmediate);
  }
  return text;
}

async function* renderAll({ path, query }: MetricsRequest, measures: Measures, isHealthy: boolean) {
  const isDetailed = path === '/metrics/detailed';
  const channels = isDetailed ? null : ((await measures.statistics?.sumChannels()) ?? null);
  if (!isDetailed)
    yield renderMetrics(measures, isHealthy, path === '/metrics' ? 'aggregated' : 'per-object', channels);
  if (path === '/metrics') return;
  yield* renderObjects(measures, {
    // RabbitMQ has more families, and ignores unknown ones.
    families: isDetailed ? query.getAll('family') : families,
    vhosts: query.getAll('vhost'),
    queues: query.getAll('queue'),
    prefix: isDetailed ? 'rabbitmq_detailed_' : 'rabbitmq_',
  });
}
