// AMQP 0-9-1 and 1.0 in the list of doors.

import { announcedClusterName } from '../../settings/bridges.ts';
import type { Settings } from '../../settings/index.ts';
import { tokenBytesMax } from '../../settings/oauth.ts';
import { readPort } from '../../settings/ports.ts';
import type { ConnectionDoor } from '../door.ts';
import type { AmqpOptions } from './options.ts';

export const amqpDoor: ConnectionDoor = {
  kind: 'connections',
  name: 'AMQP',
  rights: {
    'publish messages': ['basic.publish', 'attach (sender)', 'transfer'],
    'receive messages': ['basic.get', 'basic.consume', 'attach (receiver)'],
    'settle received messages': [
      'basic.ack',
      'basic.nack',
      'basic.reject',
      'basic.recover',
      'basic.recover-async',
      'disposition',
    ],
    'look at waiting messages': ['attach (browser)'],
    'delete waiting messages': ['queue.purge', 'DELETE /queues/*/messages'],
    'ask for one queue': ['GET /queues/*'],
    'declare and delete queues': ['queue.declare', 'queue.delete', 'PUT /queues/*', 'DELETE /queues/*'],
    'declare and delete exchanges': ['exchange.declare', 'exchange.delete', 'PUT /exchanges/*', 'DELETE /exchanges/*'],
    'bind and unbind': [
      'queue.bind',
      'queue.unbind',
      'exchange.bind',
      'exchange.unbind',
      'POST /bindings',
      'GET /bindings',
      'DELETE /bindings/*',
    ],
    'connect, and use channels': [
      'connection.start-ok',
      'connection.secure-ok',
      'connection.tune-ok',
      'connection.open',
      'connection.update-secret',
      'connection.close',
      'connection.close-ok',
      'channel.open',
      'channel.flow',
      'channel.flow-ok',
      'channel.close',
      'channel.close-ok',
      'access.request',
      'basic.qos',
      'basic.cancel',
      'basic.cancel-ok',
      'confirm.select',
      'tx.select',
      'tx.commit',
      'tx.rollback',
      ...['open', 'begin', 'flow', 'detach', 'end', 'close', 'PUT /auth/tokens'],
    ],
  },
  ports: (settings) => [
    { ...readPort(settings, 'amqp.port', 'amqp.host'), protocol: 'amqp', hasTls: false },
    {
      ...readPort(settings, 'amqp.tls.port', 'amqp.tls.host', 'amqp.host'),
      protocol: 'amqp',
      hasTls: true,
      countsDown: true,
    },
  ],
  async open(settings, node) {
    const { createAmqpServer } = await import('./server.ts');
    const clusterName = announcedClusterName(settings['cluster.name'], node.broker.clusterId);
    return createAmqpServer({ ...amqpOptions(settings), clusterName }, node);
  },
};

export function amqpOptions(settings: Settings) {
  return {
    frameMax: settings['amqp.frame.bytes.max'],
    channelMax: settings['amqp.channels.max'],
    heartbeatSeconds: settings['amqp.heartbeat.seconds'],
    handshakeMilliseconds: settings['amqp.handshake.milliseconds'],
    closeMilliseconds: settings['amqp.close.milliseconds'],
    sendTimeoutMilliseconds: settings['amqp.send.timeout.milliseconds'],
    messageBytesMax: settings['amqp.message.bytes.max'],
    assemblyBytesMax: settings['amqp.assembly.bytes.max'],
    assemblyTotalBytesMax: settings['amqp.assembly.total.bytes.max'],
    socketBufferBytesMax: settings['amqp.write.buffer.bytes'],
    channelBacklogBytesMax: settings['amqp.backlog.bytes.max'],
    consumersPerChannelMax: settings['amqp.consumers.max'],
    connectionsMax: settings['amqp.connections.max'],
    anonymousUser: settings['amqp.anonymous.user'],
    anonymousPassword: settings['amqp.anonymous.password'] || null,
    isAnonymousGuest: settings['amqp.anonymous.guest'] === 'on',
    failoverList: settings['amqp.failover.list'],
    linksMax: settings['amqp.links.max'],
    unsettledMax: settings['amqp.unsettled.max'],
    transactionsMax: settings['amqp.transactions.max'],
    creditBytes: settings['amqp.credit.bytes'],
    sectionsBytesMax: settings['amqp.sections.bytes.max'],
    valuesMax: settings['amqp.values.max'],
    transactionValuesMax: settings['amqp.transaction.values.max'],
    selectorLimits: { bytesMax: settings['selector.bytes.max'], depthMax: settings['selector.depth.max'] },
    queueSelectorBytesMax: settings['selector.queue.bytes.max'],
    tokenBytesMax: tokenBytesMax(settings),
    largeBytesAtOnce: settings['large.bytes.at.once'],
    largeRestMilliseconds: settings['large.rest.milliseconds'],
    mechanisms: settings['amqp.login.mechanisms'],
    clusterName: settings['cluster.name'],
    certificateName: settings['tls.login.name'],
  } satisfies Partial<AmqpOptions>;
}
