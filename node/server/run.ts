// The process around one node: settings, checks, signals, exit codes. Runs `warren node`.
//
// Exit codes: see `exit-codes.ts`. Nothing is changed before all checks have passed.
//
// A node started by a launcher has an IPC channel. It stops cleanly when the launcher ends, and ignores SIGINT, because Ctrl-C at a terminal reaches
// the whole process group. Only the launcher may tell it to cut itself off from the other nodes (`orders.ts`).

import { EncryptionError, FormationError, LeftClusterError, SecondClusterError } from '../../cluster/index.ts';
import { tokenFilesProblem } from '../access/tokens/create.ts';
import { isMissingAddress } from '../base/errors.ts';
import { ExitCode, RefusedStart } from '../base/exit-codes.ts';
import { rootWarning } from '../base/folder-access.ts';
import { createLog, type Log } from '../base/logger.ts';
import { printable } from '../base/text.ts';
import type { NodeConfig } from '../config/config.ts';
import { configOfProcess, folderOfProcess } from '../config/process-config.ts';
import { type Note, readConfig } from '../config/sources.ts';
import { readOrder } from '../supervisor/orders.ts';
import { processesWithData, startProcesses } from '../supervisor/parent.ts';
import type { ParentLink } from '../supervisor/parent-link.ts';
import { readBridgeAuthorities } from './bridge-authorities.ts';
import { checkDataFolder, openDataFolder, strangersBeside } from './data-folder.ts';
import { encryptionProblem } from './encryption-check.ts';
import { untilLastRunEnded } from './last-run.ts';
import { findBusyAddress } from './listen-check.ts';
import { processName } from './liveness.ts';
import { readPeerTls } from './peer-tls.ts';
import { type CreateParts, createNodeServer } from './server.ts';
import { readTls } from './tls.ts';

/**
 * Small buffers share a pool, and a buffer that lives long, such as the last topic of a connection, keeps its whole pool alive. The default pool
 * of 64 KiB would multiply the memory of idle connections by eight, and would also serve bodies that are copied to get memory of their own.
 */
const bufferPoolBytes = 8 * 1024;

/** Runs a node until it stops, and then ends the process itself. */
export async function runNode(flags: readonly string[], loadParts: () => Promise<CreateParts>): Promise<void> {
  ignoreLostReaders();
  const read = readConfig({ flags, environment: process.env });
  if (!read.ok) return refuse(read.error);
  const { config, notes } = read;
  const tls = readTls(config.settings);
  if (!tls.ok) return refuse(tls.error);
  const peerTls = readPeerTls(config.settings, config.name);
  if (typeof peerTls === 'string') return refuse(peerTls);
  const tokens = tokenFilesProblem(config.settings);
  if (tokens !== null) return refuse(tokens);
  const authorities = readBridgeAuthorities(config.settings);
  if (!authorities.ok) return refuse(authorities.error);
  const ending = await untilLastRunEnded(config);
  // A service manager starts the node again after this code.
  if (ending !== null) return refuse(ending, ExitCode.failed);
  const { 'cluster.rescue': rescue, 'cluster.rescue.process': rescued } = config.settings;
  // Each process has messages that the others lack, and none can reach them: each is rescued alone.
  const alone = rescue === '' ? null : configOfProcess(config, rescued, 1);
  const foreign = checkDataFolder(alone ?? config);
  if (foreign !== null) return refuse(foreign);
  const further = processesWithData(config.dataFolder);
  const folders = [1, ...further].map((process) => folderOfProcess(config.dataFolder, process));
  const locked = encryptionProblem(folders, config.settings);
  if (locked !== null) return refuse(locked);
  const busy = await findBusyAddress(config);
  if (busy !== null) {
    const { key, rival, process } = busy;
    const whose =
      process === undefined
        ? ''
        : ` (the configured port plus an offset for process ${process}, set by process.port.step)`;
    const what = `${key} = ${busy.port}${whose}: cannot listen on ${busy.host} port ${busy.port} (${busy.code})`;
    const user = rival === null ? 'another program' : `another program, or ${rival} of this node,`;
    if (busy.code === 'EADDRINUSE')
      return refuse(`${what}: ${user} is using the port. Free the port, or choose another one with --${key}`);
    // While a machine starts, its addresses come late: a service manager then starts the node again.
    if (isMissingAddress(busy)) return refuse(`${what}: this machine does not have that address yet`, ExitCode.failed);
    return refuse(what);
  }
  if (alone !== null) await runProcess(alone, notes, await loadParts(), null);
  else if (config.processes > 1 || further.length > 0) await runParent(config, notes);
  else await runProcess(config, notes, await loadParts(), null);
}

/** If the launcher is killed, writes fail; that must not be an uncaught error. */
export function ignoreLostReaders(): void {
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {});
}

/** Runs the parent of a node with several processes. */
async function runParent(config: NodeConfig, notes: readonly Note[]): Promise<void> {
  Buffer.poolSize = bufferPoolBytes;
  const launched = process.channel !== undefined;
  const log = await createLog(config.settings, config.name);
  for (const { text, details } of notes) log.warn(details, text);
  for (const event of ['uncaughtException', 'unhandledRejection'] as const)
    process.on(event, (error: unknown) => {
      log.fatal({ err: error }, 'the node is exiting because of an error');
      process.exit(ExitCode.failed);
    });
  const { done, stop } = startProcesses(config, log);
  for (const signal of ['SIGTERM', 'SIGHUP'] as const) process.on(signal, stop);
  process.on('SIGINT', () => {
    if (!launched) stop();
  });
  if (launched) process.on('disconnect', stop);
  // A launcher that ended during the checks sends no further event.
  if (launched && !process.connected) stop();
  process.exit(await done);
}

/** Runs a whole node, or one of its processes. `parent`: null for a whole node. */
export async function runProcess(
  config: NodeConfig,
  notes: readonly Note[],
  createParts: CreateParts,
  parent: ParentLink | null,
): Promise<void> {
  Buffer.poolSize = bufferPoolBytes;
  const launched = process.channel !== undefined;
  const self = processName(process.pid);
  const opened = openDataFolder(config, parent === null ? self : { ...self, parent: processName(process.ppid) });
  if (!opened.ok) return refuse(opened.error);

  const log = await createLog(config.settings, config.name);
  for (const { text, details } of notes) log.warn(details, text);
  const strangers = opened.folder.identity === null && config.join === null ? strangersBeside(config) : [];
  if (strangers.length > 0)
    log.warn(
      { folder: config.dataFolder, strangers },
      `${config.name} is starting with an empty data directory, but data.folder contains data directories for other node names: ${strangers.join(', ')}. To use one of those directories, set node.name to the name of the node that wrote it`,
    );
  const asRoot = rootWarning(config.dataFolder);
  if (asRoot !== null) log.warn({ folder: config.dataFolder }, asRoot);
  const fatal = (error: unknown): void => {
    if (error instanceof LeftClusterError) {
      log.fatal({ reason: error.message }, 'the node is exiting');
      process.exit(ExitCode.left);
    }
    if (error instanceof SecondClusterError) {
      log.fatal({ reason: error.message }, 'the node is exiting');
      refuse(opened.folder.markSecondCluster());
    }
    log.fatal({ err: error }, 'the node is exiting because of an error');
    process.exit(ExitCode.failed);
  };
  process.on('uncaughtException', fatal);
  process.on('unhandledRejection', fatal);

  const server = createNodeServer({ config, folder: opened.folder, log, fatal, parent }, createParts);
  if (launched) {
    process.on('message', (message) => {
      const order = readOrder(message);
      if (order === null) return;
      if ('kill' in order) process.kill(process.pid, 'SIGKILL');
      else server.isolate(order.isolate);
    });
  }
  stopOnSignals(log, launched, config.settings['stop.milliseconds'], () => server.stop());
  try {
    await server.start();
  } catch (error) {
    if (server.phase === 'stopping') return;
    if (error instanceof FormationError || error instanceof RefusedStart || error instanceof EncryptionError) {
      await server.stop();
      return refuse(error.message);
    }
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (syscall === 'listen') {
      // Another program has taken the port since the check.
      await server.stop();
      opened.folder.release();
      return refuse(`${(error as Error).message} (${code})`);
    }
    fatal(error);
  }
  if (server.phase !== 'running') return;
  log.info(
    {
      cluster: config.settings['cluster.name'],
      ...Object.fromEntries(
        server.ports
          .filter(({ port }) => port !== 0)
          .map(({ protocol, hosts, port, hasTls }) =>
            hasTls ? [`${protocol}s`, port] : [protocol, `${hosts.join(',')}:${port}`],
          ),
      ),
      peers: `${config.peerListen.host}:${config.peerListen.port}`,
      folder: config.dataFolder,
    },
    'the node is accepting clients',
  );
  // The modules of Testcontainers for RabbitMQ wait for these words.
  log.info('Server startup complete');
}

/** Prints a line for each problem. */
function refuse(error: string, code: number = ExitCode.refused): void {
  for (const problem of error.split('\n')) process.stderr.write(`warren: ${printable(problem)}\n`);
  process.exit(code);
}

function stopOnSignals(log: Log, launched: boolean, stopMilliseconds: number, stop: () => Promise<boolean>): void {
  let stopping = false;
  const begin = (reason: string): void => {
    if (stopping) return;
    stopping = true;
    log.info({ reason }, 'the node is shutting down');
    setTimeout(() => {
      log.fatal({ stopMilliseconds }, 'the shutdown timed out');
      process.exit(ExitCode.failed);
    }, stopMilliseconds);
    void stop().then((clean) => {
      log.info({ clean }, 'the node has stopped');
      process.exit(clean ? ExitCode.clean : ExitCode.failed);
    });
  };
  process.on('SIGTERM', () => begin('SIGTERM'));
  process.on('SIGHUP', () => begin('SIGHUP'));
  if (!launched) {
    process.on('SIGINT', () => begin('SIGINT'));
    return;
  }
  process.on('SIGINT', () => {});
  process.on('disconnect', () => begin('the parent process has exited'));
  if (!process.connected) begin('the parent process has exited');
}
