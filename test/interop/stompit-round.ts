// stompit as a program of `stomp-program.ts`, with the headers of ActiveMQ, as its users write them.

import { once } from 'node:events';
import { buffer, text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import stompit from 'stompit';
import type { Print, Setup } from './stomp-program.ts';

/** The library's types lack the headers of frames. */
const headersOf = (frame: object) => (frame as { headers: Record<string, string> }).headers;

export async function runStompit({ name, version, login, ports }: Setup, print: Print): Promise<() => unknown> {
  const connectHeaders = { ...login, host: 'localhost', 'accept-version': version, 'client-id': name };
  const servers = ports.map((port) => ({ host: '127.0.0.1', port, connectHeaders }));

  const client = await new Promise<stompit.Client>((resolve, reject) =>
    stompit.connect(servers[0]!, (error, client) => (error ? reject(error) : resolve(client))),
  );
  client.on('error', (error) => print(`error ${error.message}`));
  print(`version ${headersOf(client).version}`);
  const destination = `/queue/${name}`;
  const replies = '/temp-queue/replies';
  let deliver: (message: stompit.Client.Message) => void;
  const next = () => new Promise<stompit.Client.Message>((resolve) => (deliver = resolve));
  for (const each of [destination, replies])
    client.subscribe({ destination: each, ack: 'client-individual' }, (error, message) => error || deliver(message));

  const [aborted, committed] = [client.begin(), client.begin()];
  aborted.send({ destination }).end('aborted');
  committed.send({ destination, due: '12:30:00', 'content-length': 4 }).end(Buffer.of(0, 255, 10, 0));
  aborted.abort();
  committed.commit();
  let message = await next();
  print(`committed ${(await buffer(message)).toString('hex')} ${headersOf(message).due}`);
  if (version !== '1.0') {
    client.nack(message);
    message = await next();
    await buffer(message);
    print(`redelivered ${headersOf(message).redelivered}`);
  }
  client.ack(message);

  client.sendString({ destination, 'reply-to': replies }, 'ping');
  message = await next();
  await buffer(message);
  client.ack(message);
  client.sendString({ destination: headersOf(message)['reply-to'] }, 'pong');
  print(`reply ${await text(await next())}`);
  await promisify(client.disconnect).call(client);

  // The channel subscribes again after a lost connection, and sends again what has no receipt.
  let counter: stompit.Client;
  const failover = new stompit.ConnectFailover(servers, {
    randomize: false,
    connectFunction: (options, listener) => (counter = stompit.connect(options, listener)),
  });
  const channel = new stompit.Channel(failover.on('connect', () => print('connected')));
  const topic = `/topic/count.${name}`;
  const durable = { 'activemq.subscriptionName': 'count', 'activemq.prefetchSize': 10 };
  channel.subscribe({ destination: topic, ack: 'client-individual', ...durable }, (error, message) => {
    if (error) return print(`error ${error.message}`);
    message.readString('utf8', (error, body) => {
      if (error) return;
      print(`got ${body}`);
      channel.ack(message);
    });
  });
  let count = 0;
  const timer = setInterval(() => {
    const body = `${count++}`;
    channel.send({ destination: topic, persistent: true }, body, (error) => error || print(`receipt ${body}`));
  }, 100);
  return () => {
    clearInterval(timer);
    channel.close(new Error('the test has ended'));
    return once(counter, 'end');
  };
}
