// A process that sends requests by undici alone, in its fastest way. Each message of its parent orders one round.

import { type Dispatcher, Pool } from 'undici';

export interface Round {
  readonly url: string;
  readonly requests: number;
  readonly concurrency: number;
  readonly bodyBytes: number;
}

let pool: Pool | null = null;

process.on('disconnect', () => process.exit());
process.on('message', ({ url, requests, concurrency, bodyBytes }: Round) => {
  pool ??= new Pool(url, { connections: concurrency });
  const request = { method: 'POST', path: '/', body: Buffer.alloc(bodyBytes) };
  let left = requests;
  const send = () => left-- > 0 && pool!.dispatch(request, handler);
  const handler: Dispatcher.DispatchHandler = {
    onRequestStart() {},
    onResponseEnd: () => process.nextTick(send),
    onResponseError(_, error) {
      console.error(error);
      process.exit(1);
    },
  };
  for (let begun = 0; begun < concurrency; begun++) send();
});
