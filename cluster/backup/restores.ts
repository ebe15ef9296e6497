// Sends the messages and records of a backup to their groups, through this node's pipes.
//
//   ask for the position → send what lies beyond it, each with its own position → ask again: only that answer is a confirm
//
// State owned: none. The machines count (`../machine/shard/restored.ts`, `../machine/streams/restoration.ts`), so any node can continue a restore.

import { nextTurn } from '../log/whole-files.ts';
import { bytesOf, type NewMessage } from '../machine/batch-builder.ts';
import { PublishFlag, type RestoredHead, ResultCode } from '../machine/commands.ts';
import { noExtras } from '../machine/extras.ts';
import type { MetadataView } from '../machine/metadata-types.ts';
import { restoreCursor } from '../machine/shard/restored.ts';
import { batchHeadBytes, batchKeyBytes, offsetsOf } from '../machine/streams/record-batch.ts';
import {
  type PublisherState,
  parseRestoreStep,
  type RestoreAnswer,
  type RestoreStep,
} from '../machine/streams/restoration.ts';
import { isInForce, notYetInForce } from '../machine/versions.ts';
import type { Pipe } from '../origin/pipe.ts';
import type { CommandReply } from '../origin/pipe-types.ts';
import type { Clock } from '../ports.ts';
import type { StreamRecord } from '../streams/api.ts';
import { readBlock } from '../streams/segment-format.ts';
import { isStream } from '../streams/stream-service.ts';
import { BackupError, type Restores, type RestoreTarget } from './api.ts';
import { framesIn, messageOf, type SavedMessage } from './frames.ts';

export interface RestoresContext {
  readonly clock: Clock;
  readonly metadata: MetadataView;
  /** Properties must fit into one entry. */
  readonly propertiesBytesMax: number;
  /** Throws for properties that a leader could not make a dead letter of. */
  readHeaders(properties: Buffer): unknown;
  pipe(group: number): Pipe;
}

/** A message or record. `next`: the position after it. */
interface Item extends Omit<RestoredHead, 'series' | 'after'> {
  readonly message: NewMessage;
  readonly next: number;
}

/** Messages that are sent in one turn. */
const itemsAtOnce = 512;
const noExpiration = 0xffff_ffff;
/** The flags that describe a message, and not its publish. */
const lastingFlags =
  PublishFlag.persistent | PublishFlag.prioritised | PublishFlag.hiddenKeys | PublishFlag.notedDeaths;

export class RestoreService implements Restores {
  readonly #context: RestoresContext;

  constructor(context: RestoresContext) {
    this.#context = context;
  }

  position(target: RestoreTarget): Promise<number> {
    return this.#position({}, target);
  }

  step(group: number, stream: number, step: RestoreStep): Promise<RestoreAnswer> {
    return this.#step({}, group, stream, step);
  }

  async addState({ series, group, uid }: RestoreTarget, state: PublisherState): Promise<void> {
    await this.#send({}, group, uid, { ...state, series });
  }

  async load(target: RestoreTarget, after: number, bytes: Buffer): Promise<number> {
    const { clock, metadata, pipe } = this.#context;
    const { series, group, uid } = target;
    // The requests of one source keep their order, also behind a large body.
    const source = {};
    const begun = await this.#position(source, target);
    if (begun < after)
      throw new BackupError(
        'invalid',
        'messages that this restore has already written are missing: the queue or stream may have been deleted during the restore',
      );
    let [position, count] = [after, 0];
    const isOfStream = isStream(metadata, group);
    for (const item of isOfStream ? recordsIn(bytes) : messagesIn(bytes, target, after)) {
      const { message, next, offset, time, wasOut, ends } = item;
      if (next <= position || !this.#isSound(message, isOfStream)) throw malformed();
      if (next > begun)
        pipe(group).restored(source, uid, { series, after: position, offset, time, wasOut, ends }, message);
      position = next;
      if (++count % itemsAtOnce === 0) await nextTurn(clock);
    }
    if (begun < position && (await this.#position(source, target)) < position)
      throw new BackupError('unavailable', 'the queue or stream accepted only some of the messages');
    return position;
  }

  #isSound({ key, properties }: NewMessage, isRecord: boolean): boolean {
    if (key.length === batchKeyBytes) return isRecord && properties.length === batchHeadBytes;
    if (key.length !== 2 + key[0]! + key[1 + key[0]!]! || properties.length > this.#context.propertiesBytesMax)
      return false;
    try {
      if (!isRecord) this.#context.readHeaders(properties);
      return true;
    } catch {
      return false;
    }
  }

  async #position(source: object, { series, group, uid }: RestoreTarget): Promise<number> {
    if (isStream(this.#context.metadata, group)) {
      const { state, position } = await this.#step(source, group, uid, { kind: 'look', series });
      if (state === 'restoring' || state === 'open') return position;
      throw new BackupError(
        'invalid',
        'the queue or stream no longer accepts data from this restore: it may have been deleted during the restore',
      );
    }
    // A forward without messages changes nothing, and its refusal tells the cursor.
    const look = { cursor: restoreCursor(series, uid), from: 0, to: 0, consumer: 0, leases: [], runs: [], ticket: 0 };
    return (await this.#ask(group, (pipe, reply) => pipe.forward(source, look, [], reply))).value;
  }

  async #step(source: object, group: number, stream: number, step: RestoreStep): Promise<RestoreAnswer> {
    return JSON.parse((await this.#send(source, group, stream, step)).text!);
  }

  async #send(source: object, group: number, uid: number, step: RestoreStep) {
    if (parseRestoreStep(JSON.stringify(step)) === null)
      throw new BackupError(
        'invalid',
        'cannot restore this queue or stream, because its metadata (such as consumer offsets) is invalid. Check the backup with "warren backup verify"',
      );
    return this.#ask(group, (pipe, reply) => pipe.restoreStep(source, uid, step, reply));
  }

  #ask(
    group: number,
    send: (pipe: Pipe, reply: CommandReply) => void,
  ): Promise<NonNullable<Parameters<CommandReply>[0]>> {
    const { metadata, pipe } = this.#context;
    return new Promise((resolve, reject) => {
      if (!isInForce('restores', metadata.machineVersion))
        return reject(new BackupError('invalid', notYetInForce('restores', 'a restore', metadata)));
      send(pipe(group), (result) => {
        if (result?.code === ResultCode.noQueue)
          reject(new BackupError('invalid', 'the queue or stream was deleted during the restore'));
        // A new leader may not know yet which machine version is in force.
        else if (result === null || result.code === ResultCode.refused)
          reject(new BackupError('unavailable', `Raft group ${group} currently has no quorum`));
        else resolve(result);
      });
    });
  }
}

const malformed = () =>
  new BackupError('invalid', 'the restore sent invalid message data for this queue or stream to the node');

function* messagesIn(bytes: Buffer, { uid, vhost }: RestoreTarget, after: number): Generator<Item> {
  let [next, read] = [after, 0];
  for (const frame of framesIn(bytes)) {
    const saved = messageOf(frame);
    if (saved === null) throw malformed();
    read += frame.length;
    const { due: time, wasOut, ends } = saved;
    yield { message: newMessage(saved, uid === 0 ? vhost : 0), next: ++next, offset: 0, time, wasOut, ends };
  }
  if (read < bytes.length) throw malformed();
}

function newMessage(
  { flags, priority, lifetime, group, isLastValue, key, properties, body }: SavedMessage,
  keptIn: number,
): NewMessage {
  const isLong = lifetime >= noExpiration;
  return {
    flags: (flags & lastingFlags) | (lifetime < 0 ? 0 : PublishFlag.expiration) | (isLong ? PublishFlag.seconds : 0),
    priority,
    expiration:
      lifetime < 0 ? noExpiration : Math.min(isLong ? Math.ceil(lifetime / 1000) : lifetime, noExpiration - 1),
    key,
    properties,
    body,
    bodyBytes: bytesOf(body),
    extras:
      group + keptIn > 0 || isLastValue
        ? { ...noExtras, group, keptIn, ...(isLastValue && { lastValuesMax: Number.MAX_SAFE_INTEGER }) }
        : null,
  };
}

function* recordsIn(bytes: Buffer): Generator<Item> {
  for (let at = 0; at < bytes.length;) {
    const records: StreamRecord[] = [];
    try {
      at = readBlock(bytes, at, 0, (record) => records.push(record));
    } catch {
      throw malformed();
    }
    for (const { offset, time, message: view } of records) {
      const { payload, flags, keyStart, propertiesStart, bodyStart, bodyEnd, before } = view;
      const body = [...before, payload.subarray(bodyStart, bodyEnd)];
      const next = offset + offsetsOf(view);
      if (bodyStart > bodyEnd || !Number.isSafeInteger(next) || !Number.isSafeInteger(time)) throw malformed();
      const message = {
        flags: flags & ~PublishFlag.parts,
        priority: 0,
        expiration: noExpiration,
        key: payload.subarray(keyStart, propertiesStart),
        properties: payload.subarray(propertiesStart, bodyStart),
        body,
        bodyBytes: bytesOf(body),
        extras: null,
      };
      yield { message, next, offset, time, wasOut: false, ends: 0 };
    }
  }
}
