// Settings: the processes of a node, each with an event loop of its own.

import { common, integer, type Table, text } from './spec.ts';

export const processesMax = 64;

export const processSettings = {
  'node.processes': common(
    text(
      '1',
      /^(auto|[1-9]|[1-5][0-9]|6[0-4])$/,
      `an integer from 1 to ${processesMax}, or auto`,
      'The number of processes that this node runs, each of which can use one CPU core; auto starts one process per available core. Running more than one process requires cluster.secret.',
    ),
  ),
  'process.port.step': integer(
    1,
    1,
    1_000,
    'On a node with several processes, each process needs its own Kafka ports and its own port for other nodes. Each process adds this number to the ports of the previous process. For example, with 10, process 1 uses port 9092 and process 2 uses port 9102.',
  ),
  'process.restart.milliseconds': integer(
    1_000,
    10,
    600_000,
    'The initial delay before a crashed process of this node is restarted. The delay doubles each time the process crashes again soon after starting.',
  ),
  'process.restart.milliseconds.max': integer(
    10_000,
    10,
    3_600_000,
    'The maximum delay before a crashed process of this node is restarted.',
  ),
  'process.report.milliseconds': integer(
    200,
    10,
    60_000,
    "The interval at which each process of a node checks its health and reports any change to the node's other processes.",
  ),
  'process.handed.connections.max': integer(
    10_000,
    1,
    1_000_000,
    'On a node with several processes, each new client connection is handed to one of the processes. This is the maximum number of connections per port that can wait for that handover. Further connections are closed.',
  ),
} as const satisfies Table;
