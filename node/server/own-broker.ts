// The AMQP service for bridges whose URI names this cluster. It has no port: only wires within the process reach it.

import type { ClusterStatus } from '../../cluster/index.ts';
import { type Place, placeOf } from '../base/hosts.ts';
import { openOwnWire } from '../bridges/outbound/own-wire.ts';
import type { OwnBroker } from '../bridges/outbound/wires.ts';
import { amqpDoor } from '../doors/amqp/door.ts';
import type { DoorPort, ServingNode } from '../doors/door.ts';
import type { Listener } from '../doors/listener/listener.ts';
import type { Settings } from '../settings/index.ts';
import { listenAddresses } from '../settings/ports.ts';

/** The service is created when the first bridge needs it. */
export function ownBrokerOpener(settings: Settings, node: Omit<ServingNode, 'host'>): OwnBroker['open'] {
  // A URI without a host logs in by EXTERNAL, whichever mechanisms the clients may use. Its user is the subject of the wire's certificate.
  const mechanisms = [...settings['amqp.login.mechanisms'], 'EXTERNAL'];
  const own: Settings = { ...settings, 'amqp.login.mechanisms': mechanisms, 'tls.login.name': 'subject' };
  let created: Promise<Listener> | undefined;
  return async (access, events) => {
    created ??= amqpDoor.open(own, { ...node, host: '' });
    const listener = await created;
    return openOwnWire(node.clock, (socket) => listener.accept(socket, { hasTls: false }), access, events);
  };
}

/** Returns where this node listens for AMQP, and where all nodes announce it. */
export function brokerPlacesOf(
  nodes: readonly Pick<ClusterStatus['nodes'][number], 'peer' | 'amqp' | 'doors'>[],
  doors: readonly DoorPort[],
): Place[] {
  const own = doors
    .filter(({ protocol, port }) => protocol === 'amqp' && port > 0)
    .flatMap(({ hosts, port }) => listenAddresses(hosts, port));
  const announced = nodes.flatMap(({ peer, amqp, doors: { amqps = '' } }) =>
    [amqp, amqps].map(placeOf).flatMap((place) => [place, { ...place, host: placeOf(peer).host }]),
  );
  return [...own, ...announced].filter(({ host, port }) => host !== '' && port > 0);
}
