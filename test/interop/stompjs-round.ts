// @stomp/stompjs as a program of `stomp-program.ts`. A browser gets the function as text, so the function must use nothing else of this file.

import type * as Library from '@stomp/stompjs';
import type { Print, Setup } from './stomp-program.ts';

export async function runStompjs(
  { Client, Versions }: typeof Library,
  openSocket: (url: string, protocols: string[]) => unknown,
  { name, version, login, webSocketUrls }: Setup,
  print: Print,
): Promise<() => unknown> {
  const stompVersions = new Versions([version]);
  function createClient(): Library.Client {
    let attempts = 0;
    return new Client({
      ...{ stompVersions, connectHeaders: login, reconnectDelay: 100 },
      webSocketFactory: () =>
        openSocket(
          webSocketUrls[attempts++ % webSocketUrls.length]!,
          stompVersions.protocolVersions(),
        ) as Library.IStompSocket,
      onStompError: ({ headers }) => print(`error ${headers.message}`),
    });
  }

  const client = createClient();
  const destination = `/queue/${name}`;
  let deliver: (message: Library.IMessage) => void;
  const next = () => new Promise<Library.IMessage>((resolve) => (deliver = resolve));
  await new Promise((onConnect) => {
    client.configure({ onConnect, onUnhandledMessage: (message) => deliver(message) });
    client.activate();
  });
  print(`version ${client.connectedVersion}`);
  client.subscribe(destination, (message) => deliver(message), { ack: 'client' });

  const [aborted, committed] = [client.begin(), client.begin()];
  client.publish({ destination, body: 'aborted', headers: { transaction: aborted.id } });
  const binaryBody = Uint8Array.of(0, 255, 10, 0);
  client.publish({ destination, binaryBody, headers: { transaction: committed.id, due: '12:30:00' } });
  aborted.abort();
  committed.commit();
  let message = await next();
  const hex = Array.from(message.binaryBody, (byte) => byte.toString(16).padStart(2, '0')).join('');
  // The library decodes headers only with 1.2, though 1.1 escapes them too.
  const due = version === '1.1' ? message.headers.due?.replaceAll('\\c', ':') : message.headers.due;
  print(`committed ${hex} ${due}`);
  if (version !== '1.0') {
    message.nack();
    message = await next();
    print(`redelivered ${message.headers.redelivered}`);
  }
  message.ack();

  client.publish({ destination, body: 'ping', headers: { 'reply-to': '/temp-queue/replies' } });
  message = await next();
  message.ack();
  client.publish({ destination: message.headers['reply-to']!, body: 'pong' });
  print(`reply ${(await next()).body}`);
  await client.deactivate();

  const counter = createClient();
  const topic = `/topic/count.${name}`;
  counter.onUnhandledReceipt = ({ headers }) => print(`receipt ${headers['receipt-id']}`);
  counter.onConnect = () => {
    print('connected');
    const onMessage = ({ body, ack }: Library.IMessage) => {
      print(`got ${body}`);
      ack();
    };
    counter.subscribe(topic, onMessage, { id: 'count', durable: 'true', ack: 'client', 'prefetch-count': '10' });
  };
  counter.activate();
  let count = 0;
  const timer = setInterval(() => {
    const body = `${count++}`;
    if (counter.connected) counter.publish({ destination: topic, body, headers: { receipt: body } });
  }, 100);
  return () => {
    clearInterval(timer);
    return counter.deactivate({ force: true });
  };
}
