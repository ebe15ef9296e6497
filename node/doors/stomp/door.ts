// STOMP in the list of doors.

import type { Settings } from '../../settings/index.ts';
import { tokenBytesMax } from '../../settings/oauth.ts';
import { readPort } from '../../settings/ports.ts';
import { selectorLimits } from '../../settings/selectors.ts';
import type { ConnectionDoor } from '../door.ts';
import type { StompOptions } from './options.ts';

export const stompDoor: ConnectionDoor = {
  kind: 'connections',
  name: 'STOMP',
  rights: {
    'publish messages': ['SEND', 'COMMIT'],
    'receive messages': ['SUBSCRIBE that consumes from a queue', 'SEND with a temporary queue'],
    'look at waiting messages': ['SUBSCRIBE with browser:true'],
    'settle received messages': ['ACK', 'NACK'],
    'declare and delete queues': ['SEND or SUBSCRIBE that declares a queue', 'UNSUBSCRIBE that deletes a queue'],
    'bind and unbind': ['SUBSCRIBE to a topic or an exchange'],
    'connect, and use channels': ['CONNECT', 'STOMP', 'UNSUBSCRIBE', 'BEGIN', 'ABORT', 'DISCONNECT'],
  },
  // Many clients of STOMP offer no subprotocol.
  webSocket: { name: 'stomp', subprotocols: ['v12.stomp', 'v11.stomp', 'v10.stomp', 'stomp', ''], frames: 'text' },
  ports: (settings) => [
    {
      ...readPort(settings, 'stomp.port', 'stomp.host', 'amqp.host'),
      ...{ protocol: 'stomp', hasTls: false, purpose: 'STOMP clients', launched: { usual: 61_613, offset: 13_000 } },
    },
    {
      ...readPort(settings, 'stomp.tls.port', 'stomp.tls.host', 'stomp.host', 'amqp.host'),
      protocol: 'stomp',
      hasTls: true,
    },
  ],
  async open(settings, node) {
    const { createStompServer } = await import('./server.ts');
    return createStompServer(stompOptions(settings), node);
  },
};

export function stompOptions(settings: Settings): StompOptions {
  return {
    connectionsMax: settings['stomp.connections.max'],
    handshakeMilliseconds: settings['amqp.handshake.milliseconds'],
    closeMilliseconds: settings['amqp.close.milliseconds'],
    sendTimeoutMilliseconds: settings['amqp.send.timeout.milliseconds'],
    socketBufferBytesMax: settings['stomp.write.buffer.bytes'],
    vhost: settings['stomp.vhost'] || settings['default.vhost'],
    vhostAliases: settings['stomp.vhost.aliases'],
    allowsAnonymous: settings['stomp.anonymous'] === 'on',
    certificateName: settings['stomp.certificate.login'] === 'on' ? settings['tls.login.name'] : null,
    anonymous: { user: settings['stomp.anonymous.user'], password: settings['stomp.anonymous.password'] },
    heartbeatMillisecondsMin: settings['stomp.heartbeat.milliseconds.min'],
    connectBytesMax: Math.max(settings['stomp.headers.bytes.max'], 2 * tokenBytesMax(settings)),
    headersMax: settings['stomp.headers.max'],
    headersBytesMax: settings['stomp.headers.bytes.max'],
    bodyBytesMax: settings['stomp.body.bytes.max'],
    transactionsBytesMax: settings['stomp.transactions.bytes.max'],
    assemblyBytesMax: settings['stomp.assembly.bytes.max'],
    backlogBytesMax: settings['stomp.backlog.bytes.max'],
    subscriptionsMax: settings['stomp.subscriptions.max'],
    overlapMax: settings['stomp.overlap.max'],
    destinationsMax: settings['stomp.destinations.max'],
    prefetch: settings['stomp.prefetch'],
    requeues: settings['stomp.nack.requeue'] === 'on',
    browsersMax: settings['stomp.browsers.max'],
    browsedMax: settings['stomp.browse.messages.max'],
    selectorLimits: selectorLimits(settings),
    subscriberBytesMax: settings['stomp.subscriber.bytes.max'],
    subscribersBytesMax: settings['stomp.subscribers.bytes.max'],
    lingerMilliseconds: settings['publish.deadline.milliseconds'],
  };
}
