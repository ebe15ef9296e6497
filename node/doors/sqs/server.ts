// Listens for the clients of Amazon SQS and SNS, from before the node has a broker.

import { randomUUID } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Settings } from '../../settings/index.ts';
import type { OpenRequestDoor, StartingNode } from '../door.ts';
import { type HttpGuest, HttpListener } from '../http-kit/http-listener.ts';
import { SqsError } from './errors.ts';
import { isSqsRequest, writeAnyError } from './protocol.ts';
import { SqsService } from './service.ts';
import { isCertificateRequest } from './sns/signatures.ts';

export function openSqs(settings: Settings, node: StartingNode): OpenRequestDoor {
  const options = {
    bodiesBytesMax: settings['http.publish.bytes.max'],
    valuesMax: settings['sqs.request.values.max'],
    valueBytesMax: settings['http.value.bytes.max'],
    depthMax: settings['http.body.depth.max'],
    sns: {
      messageBytesMax: settings['sns.message.bytes.max'],
      subscriptionsMax: settings['sns.subscriptions.max'],
      windowBytes: settings['sns.window.bytes'],
      certificateUrl: settings['sns.certificate.url'],
      signsForQueues: settings['sns.signed'] === 'all',
    },
  };
  let service: SqsService | null = null;
  const guest: HttpGuest = {
    claims: (request, query) => isSqsRequest(request, query) || isCertificateRequest(request),
    answer(request, response) {
      if (service !== null && node.phase() === 'running') return service.answer(request, response);
      const text = 'This node is starting and is not accepting clients yet. Try again.';
      return answerError(request, response, new SqsError('ServiceUnavailable', text));
    },
    answerFailure: (request, response, detail) =>
      answerError(request, response, new SqsError('InternalFailure', detail)),
  };
  return {
    listener: new HttpListener(settings, guest, node.failed),
    guest,
    serve(serving) {
      service = new SqsService(options, serving);
    },
  };
}

/** Answers in the words of SQS: its SDKs try again after these errors, and report others as unknown. */
function answerError(
  { method = 'GET', url = '/', headers }: IncomingMessage,
  response: ServerResponse,
  error: SqsError,
): void {
  const header = (name: string) => headers[name]?.toString();
  const answer = writeAnyError({ method, url, header, body: Buffer.alloc(0) }, error, randomUUID());
  response.writeHead(answer.status, { ...answer.headers, 'retry-after': '1', connection: 'close' });
  response.end(answer.body);
}
