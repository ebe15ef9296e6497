// Settings: the processes of a node, each with an event loop of its own.

import { common, integer, type Table, text } from './spec.ts';

export const processesMax = 64;

export const processSettings = {
  'node.processes': common(
    text(
      '1',
      /^(auto|[1-9]|[1-5][0-9]|6[0-4])$/,
      `an integer from 1 to ${processesMax}, or auto`,
      'processes of this node, each of which keeps one processor core busy; auto: one for each core that the node may use. More than one needs cluster.secret',
    ),
  ),
  'process.port.step': integer(
    1,
    1,
    1_000,
    'each process has ports of its own for other nodes and for Kafka: those of the process before it, plus this number',
  ),
  'process.restart.milliseconds': integer(
    1_000,
    10,
    600_000,
    'wait before a process of this node that has died starts again; twice as long each time it dies young',
  ),
  'process.restart.milliseconds.max': integer(10_000, 10, 3_600_000, 'longest wait before such a process starts again'),
  'process.report.milliseconds': integer(
    200,
    10,
    60_000,
    "how often the node's processes look whether their health has changed, and tell each other",
  ),
  'process.handed.connections.max': integer(
    10_000,
    1,
    1_000_000,
    'new connections of each port that wait to be taken by one of several processes; further ones are closed',
  ),
} as const satisfies Table;
