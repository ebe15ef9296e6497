// Publishes and consumes by AMQP 0-9-1, with amqplib.

import type { ChannelModel } from 'amqplib';
import { amqpConnector } from './client.ts';
import type { Consuming, Dialect, Publishing, Send, Subscription } from './dialect.ts';

export const amqp: Dialect<ChannelModel> = { ...amqpConnector, prefix: '', needsPrefetch: false, publish, consume };

async function publish(connection: ChannelModel, { exchange, onEnd, onReturn }: Publishing): Promise<Send> {
  connection.on('close', onEnd);
  const channel = await connection.createConfirmChannel();
  channel.on('error', () => {});
  channel.on('close', onEnd);
  channel.on('return', ({ properties }: { properties: { messageId: string } }) => onReturn(properties.messageId));
  return ({ id, queue, body, attempt, ...ranked }, onAnswer) => {
    const properties = { persistent: true, mandatory: true, messageId: id, headers: { attempt }, ...ranked };
    channel.publish(exchange, queue, body, properties, (error: Error | null) => {
      // When the channel ends, the client library calls back with an error for every pending publish: these got no answer.
      if (!error || error.message === 'message nacked') onAnswer(!error);
    });
  };
}

async function consume(connection: ChannelModel, consuming: Consuming): Promise<Subscription> {
  connection.on('close', consuming.onEnd);
  const channel = await connection.createChannel();
  channel.on('error', () => {});
  channel.on('close', consuming.onEnd);
  await channel.prefetch(consuming.prefetch);
  const { consumerTag } = await channel.consume(consuming.queue, (message) => {
    if (message === null) return consuming.onCancel();
    consuming.onMessage({
      id: String(message.properties.messageId),
      body: message.content,
      redelivered: message.fields.redelivered,
      count: Number(message.properties.headers?.['x-delivery-count'] ?? 0),
      settle(settlement) {
        if (settlement === 'ack') channel.ack(message);
        else if (settlement === 'reject') channel.reject(message, true);
        else channel.nack(message, false, settlement === 'requeue');
      },
    });
  });
  // The client library may send the close of a connection before the last acks of a channel.
  return { cancel: () => channel.cancel(consumerTag), close: () => channel.close() };
}
