// HTTP at ports of a test's own, without the rest of a node.

import { defaultSettings, type Settings } from '../../node/config/config.ts';
import { httpDoor } from '../../node/doors/http/door.ts';
import type { HttpSources } from '../../node/doors/http/sources.ts';
import type { ListenerLog } from '../../node/doors/listener/protocol.ts';
import { sqsDoor } from '../../node/doors/sqs/door.ts';
import { OpenDoors } from '../../node/server/open-doors.ts';

const quiet = { debug() {}, info() {}, warn() {} };

/** Listens on 127.0.0.1, if the settings name no other hosts. */
export async function openHttp(
  node: HttpSources,
  settings: Partial<Settings>,
  log: ListenerLog = quiet,
): Promise<OpenDoors> {
  const doors = new OpenDoors(
    [httpDoor, sqsDoor],
    { ...defaultSettings(), 'http.host': ['127.0.0.1'], ...settings },
    log,
  );
  try {
    await doors.openForRequests(node);
  } catch (error) {
    await doors.close();
    throw error;
  }
  return doors;
}
