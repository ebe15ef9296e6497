// All doors of a node. The port check and everything else that concerns each of them walks this list: a new protocol adds its line here.

import type { Settings } from '../settings/index.ts';
import { amqpDoor } from './amqp/door.ts';
import type { Door, DoorPort } from './door.ts';
import { httpDoor } from './http/door.ts';
import type { HttpSources } from './http/sources.ts';
import { kafkaDoor } from './kafka/door.ts';
import { mqttDoor } from './mqtt/door.ts';
import { redisDoor } from './redis/door.ts';
import { sqsDoor } from './sqs/door.ts';
import { stompDoor } from './stomp/door.ts';
import { webSocketDoor } from './websocket/door.ts';

export const doors: readonly Door<HttpSources>[] = [
  amqpDoor,
  kafkaDoor,
  mqttDoor,
  stompDoor,
  redisDoor,
  httpDoor,
  sqsDoor,
  webSocketDoor,
];

/** The ports of all doors, closed ones included. */
export const doorPorts = (settings: Settings): DoorPort[] => doors.flatMap((door) => door.ports(settings));
