// A redrive, or a move of chosen messages, as the HTTP API asks for it: over a session of its own, which ends with the answer. A redrive goes on if the
// node dies.

import { BrokerError } from '../../node/base/errors.ts';
import type { BrokerApi, Principal } from '../../node/broker/api.ts';
import { RequestClient } from '../../node/broker/client.ts';

export interface Redrive {
  /** Null: each message goes to the queue that it died in. */
  readonly to: string | null;
  readonly perSecond: number;
}

export function redriveAt(broker: BrokerApi, queue: string, request: Redrive | 'cancel'): void {
  ask(broker, (client) =>
    client.ask<void>((channel, reply) => {
      if (request === 'cancel') channel.cancelRedrive(queue, reply);
      else channel.redriveQueue(queue, request.to, request.perSecond, reply);
    }),
  );
}

/** Moves about half of the first messages, `count` at most. */
export function moveAt(broker: BrokerApi, queue: string, to: string, count: number): void {
  ask(broker, (client) =>
    client.move(queue, count, ({ payload, bodyEnd }) => (payload[bodyEnd - 1]! % 2 === 0 ? to : null)),
  );
}

function ask(broker: BrokerApi, act: (client: RequestClient) => Promise<unknown>): void {
  broker.login('guest', 'guest', 'operator', (login) => {
    if (login.ok) askAs(broker, login.value, act).catch(ignoreRefusal);
  });
}

async function askAs(
  broker: BrokerApi,
  principal: Principal,
  act: (client: RequestClient) => Promise<unknown>,
): Promise<void> {
  const info = { principal, vhost: '/', protocol: 'simulated', remoteAddress: 'operator', clientProperties: {} };
  const client = new RequestClient(broker, info);
  try {
    await act(client);
  } finally {
    await client.close();
  }
}

/** One may be running already, or the node stops. */
function ignoreRefusal(error: unknown): void {
  if (!(error instanceof BrokerError)) throw error;
}
