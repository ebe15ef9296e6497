// A node of a cluster of one, without a door: what streams cost in memory, time and processor time. `streams.ts` starts it, so that each measurement has a
// process of its own.
//
//   node stream-node.js FOLDER PORT fill RECORDS | replay | idle STREAMS

import { mkdirSync } from 'node:fs';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type Cluster,
  createPorts,
  type Disk,
  type DiskFile,
  defaultLimits,
  openCluster,
  type StreamAnswer,
} from '../../cluster/index.ts';
import { newMessage } from '../support/new-message.ts';

const recordBytes = 1024;
const window = 2_000;
const pieceBytes = 1024 * 1024;
const settleMilliseconds = 3_000;
const idleMilliseconds = 10_000;

/** What a process tells, by name. */
export type Figures = Readonly<Record<string, number>>;

/** Files are written by whole blocks. */
const blockBytes = 4096;
let writtenBytes = 0;

/**
 * Counts the blocks that are written in `writtenBytes`. Linux's own count for a process (`/proc/PID/io`) is up to twice as high: it takes all of a large folio of the
 * system's cache as written, also if a write has changed a part of it.
 */
function counting(disk: Disk): Disk {
  const count = (buffers: readonly Uint8Array[], offset: number) => {
    const end = buffers.reduce((sum, { length }) => sum + length, offset);
    writtenBytes += (Math.ceil(end / blockBytes) - Math.floor(offset / blockBytes)) * blockBytes;
  };
  return {
    ...disk,
    async open(path, mode) {
      const file = await disk.open(path, mode);
      return {
        write(buffers, offset, done) {
          count(buffers, offset);
          file.write(buffers, offset, done);
        },
        writeDurably(buffers, offset, done) {
          count(buffers, offset);
          file.writeDurably(buffers, offset, done);
        },
        sync: (done) => file.sync(done),
        read: (offset, length, done) => file.read(offset, length, done),
        truncate: (length) => file.truncate(length),
        close: () => file.close(),
        get size() {
          return file.size;
        },
        isDirect: file.isDirect === true,
      } satisfies DiskFile;
    },
  };
}

async function open(folder: string, port: number): Promise<Cluster> {
  mkdirSync(folder, { recursive: true });
  const address = { host: '127.0.0.1', port };
  const ports = createPorts(folder);
  const cluster = await openCluster(
    {
      clusterName: 'bench',
      clusterId: 'b'.repeat(32),
      node: 1,
      nodeName: 'n1',
      nodeUuid: 'bench-1',
      contact: { pid: process.pid, amqp: '', http: '' },
      nextIncarnation: async () => Date.now(),
      nodes: [{ node: 1, name: 'n1', address }],
      peerListen: address,
      secret: 'bench',
      limits: defaultLimits,
    },
    { ...ports, disk: counting(ports.disk) },
    {
      log: (level, event, details) => {
        if (level === 'warn' || level === 'error') console.error(event, details);
      },
      failed: (_work, error) => {
        throw error;
      },
      fatal: (error) => {
        throw error;
      },
    },
  );
  await cluster.start();
  return cluster;
}

async function declare(cluster: Cluster, name: string): Promise<{ readonly group: number; readonly uid: number }> {
  const code = await new Promise<number | undefined>((done) =>
    cluster.changeMetadata(
      {
        kind: 'declareQueue',
        vhost: '/',
        name,
        durable: true,
        autoDelete: false,
        exclusive: null,
        arguments: { 'x-queue-type': 'stream' },
        home: { node: 1, incarnation: cluster.incarnation },
      },
      (result) => done(result?.code),
    ),
  );
  const record = cluster.metadata.queue('/', name);
  if (code !== 0 || record === undefined) throw new Error(`the stream ${name} was not declared: ${code}`);
  return { group: record.shard, uid: record.uid };
}

async function fill(cluster: Cluster, count: number): Promise<Figures> {
  const { group, uid } = await declare(cluster, 'records');
  const pipe = cluster.pipe(group);
  const bytes = count * recordBytes;
  const message = newMessage(Buffer.alloc(recordBytes, 'r'));
  const before = process.cpuUsage();
  const writtenBefore = writtenBytes;
  const began = performance.now();
  let [sent, confirmed] = [0, 0];
  await new Promise<void>((done, failed) => {
    const target = {
      unroutable() {},
      confirmed(first: number, last: number, ok: boolean) {
        if (!ok) return failed(new Error('a record was refused'));
        confirmed += last - first + 1;
        if (confirmed === count) done();
        else publish();
      },
    };
    const source = {};
    const publish = () => {
      while (sent < count && sent - confirmed < window) pipe.publish(source, [uid], message, target, sent++);
    };
    publish();
  });
  const seconds = (performance.now() - began) / 1000;
  await sleep(settleMilliseconds);
  const { user, system } = process.cpuUsage(before);
  return {
    megabytesPerSecond: bytes / 1e6 / seconds,
    secondsPerGigabyte: (user + system) / 1e6 / (bytes / 1e9),
    writtenPerByte: (writtenBytes - writtenBefore) / bytes,
  };
}

async function replay(cluster: Cluster): Promise<Figures> {
  const record = cluster.metadata.queue('/', 'records')!;
  const residentMegabytes = process.memoryUsage().rss / 1e6;
  const read = (from: number) =>
    new Promise<StreamAnswer>((done) =>
      cluster.readStream(record.shard, record.uid, from, pieceBytes, () => true, done),
    );
  let bytes = 0;
  const before = process.cpuUsage();
  const began = performance.now();
  for (let next = 0; ;) {
    const piece = await read(next);
    if (piece === null || piece.lostFrom !== undefined) throw new Error(`no record follows ${next - 1}`);
    if (piece.records.length === 0) break;
    for (const { offset, message } of piece.records) {
      if (offset !== next++) throw new Error(`record ${offset} came in place of ${next - 1}`);
      bytes += message.bodyEnd - message.bodyStart;
    }
  }
  const { user, system } = process.cpuUsage(before);
  return {
    residentMegabytes,
    gigabytes: bytes / 1e9,
    megabytesPerSecond: bytes / 1e3 / (performance.now() - began),
    secondsPerGigabyte: (user + system) / 1e6 / (bytes / 1e9),
  };
}

async function idle(cluster: Cluster, streams: number): Promise<Figures> {
  for (let number = 0; number < streams;) {
    const some = Array.from({ length: Math.min(200, streams - number) }, () => declare(cluster, `idle-${++number}`));
    await Promise.all(some);
  }
  await sleep(settleMilliseconds);
  const before = process.cpuUsage();
  await sleep(idleMilliseconds);
  const { user, system } = process.cpuUsage(before);
  return {
    residentMegabytes: process.memoryUsage().rss / 1e6,
    processorPercent: (user + system) / 1e3 / idleMilliseconds / 0.01,
  };
}

const [folder = '', port, work, amount] = process.argv.slice(2);
const began = performance.now();
const cluster = await open(folder, Number(port));
const startSeconds = (performance.now() - began) / 1000;
await sleep(settleMilliseconds);
const works: Readonly<Record<string, () => Promise<Figures>>> = {
  fill: () => fill(cluster, Number(amount)),
  replay: () => replay(cluster),
  idle: () => idle(cluster, Number(amount)),
};
const figures = await works[work ?? '']!();
await cluster.stop();
console.log(JSON.stringify({ startSeconds, ...figures }));
