// Shovels for the store of bridges: how they are stored and shown, and whether one fits the cluster. Stateless.

import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { type Arguments, isInForce, isStream, type MetadataView, notYetInForce } from '../../../../cluster/index.ts';
import type { Remote } from '../../../bridges/remote/uris.ts';
import {
  type QueueEnd,
  type ShovelTerms,
  type StoredShovel,
  sealedShovelFields,
  shovelNameBytesMax,
  shovelTerms,
  storedShovel,
} from '../../../bridges/shovels/definition.ts';
import { findLack } from '../../../bridges/shovels/needs.ts';
import type { OwnBrokerTest } from '../../../bridges/shovels/own-ends.ts';
import type { Administration } from '../../../broker/admin/administration.ts';
import { readFilter } from '../../../broker/streams/filter.ts';
import { offsetArgument, offsetsAllowed, readOffset } from '../../../broker/streams/offsets.ts';
import { checkCount, checkInteger } from '../../../broker/topology/argument-values.ts';
import { invalidArgument, tooLarge } from '../../../broker/topology/arguments.ts';
import { argumentsAsJson, badRequest, Unsupported } from '../../http-kit/values.ts';
import { requireUpgradedNodes } from './bridge-fields.ts';
import type { BridgeKind } from './bridge-kind.ts';
import { hidePasswords, hostsOf, isReal, urisRefusal, type WireRefusal } from './broker-uris.ts';
import { partitionsMisfit } from './push-kind.ts';
import { hidden } from './push-secrets.ts';
import { argumentFields, ownLoopProblem, readShovelFields, shovelUserIn } from './shovel-fields.ts';

const storedFields: readonly string[] = [
  'serial',
  'own-queue',
  'stream-uid',
  'stream-next',
] satisfies (keyof StoredShovel)[];
const givenIn = (stored: object) =>
  Object.fromEntries(Object.entries(stored).filter(([field]) => !storedFields.includes(field)));

export const shovelKind = (
  admin: Administration,
  argumentsBytesMax: number,
  refusalOf: WireRefusal,
  isOwnBroker: OwnBrokerTest,
): BridgeKind<StoredShovel> => ({
  title: 'Shovel',
  since: 'shovels',
  nameBytesMax: shovelNameBytesMax,
  sealedFields: sealedShovelFields,
  userIn: shovelUserIn,
  read(value, what, kept) {
    const definition = readShovelFields(value, what, kept);
    const { from, to } = shovelTerms({ ...definition, serial: '' });
    const novel =
      (from && 'src-uri with a host') ??
      (to && 'dest-uri with a host') ??
      ['trust-user-id', 'max-hops'].find((field) => field in definition);
    if (novel !== undefined && !isInForce('remoteBridges', admin.metadata.machineVersion))
      throw new Unsupported(notYetInForce('remoteBridges', `${what}.${novel}`, admin.metadata));
    const newest = ['src-address', 'dest-address', 'internal', 'internal_owner'].find((field) => field in definition);
    if (newest !== undefined) requireUpgradedNodes(admin.metadata, `${what}.${newest}`);
    for (const field of argumentFields) {
      const error = tooLarge(definition[field] ?? {}, argumentsBytesMax, 'the shovel');
      if (error !== null) throw badRequest(`${what}.${field}: ${error.detail}`);
    }
    return { ...definition, serial: '' };
  },
  fixedField(_, earlier, definition) {
    const [before, now] = [shovelTerms(earlier), shovelTerms(definition)];
    const keepsQueue =
      before.from !== null &&
      isReal(earlier['src-uri']) &&
      now.from !== null &&
      now.binding !== null &&
      isDeepStrictEqual(before.binding, now.binding);
    return keepsQueue && !isDeepStrictEqual(before.source.arguments, now.source.arguments)
      ? 'src-queue-args'
      : undefined;
  },
  complete(name, definition, earlier) {
    const stored = storedShovel(name, definition, earlier, { bytes: randomBytes }, admin.metadata);
    const unpaused = (one: StoredShovel) => givenIn({ ...one, paused: false });
    const isSame = earlier !== null && isDeepStrictEqual(unpaused(earlier), unpaused(definition));
    return isSame ? { ...stored, serial: earlier.serial } : stored;
  },
  async locate(definition) {
    const stream = admin.metadata.queueByUid(definition['stream-uid'] ?? 0);
    if (stream === undefined || definition['stream-next'] !== undefined) return definition;
    if (admin.hasLeader(stream)) await admin.whenUpToDate(stream);
    const status = await admin.streamStatus(stream);
    return status === undefined ? definition : { ...definition, 'stream-next': status.stable ?? status.next };
  },
  misfit(vhost, definition, user) {
    const terms = shovelTerms(definition);
    // Permissions come first, because the other answers tell what a virtual host has.
    const lack = findLack(admin.metadata, terms, user, vhost);
    return lack === null ? endsMisfit(admin.metadata, terms) : `${lack.field}: ${lack.reason}; ${lack.hint}`;
  },
  refusal(vhost, definition) {
    const { from, to } = shovelTerms(definition);
    const check = (field: string, end: Remote | null) =>
      end && urisRefusal(field, end.uris, vhost, refusalOf, end.isOwn);
    return check('src-uri', from) ?? check('dest-uri', to) ?? ownLoopProblem(definition, isOwnBroker);
  },
  shown(definition, hasSecrets) {
    const tables = argumentFields.filter((field) => field in definition);
    return {
      ...givenIn(definition),
      ...(!hasSecrets && {
        'src-uri': hidePasswords(definition['src-uri']),
        'dest-uri': hidePasswords(definition['dest-uri']),
      }),
      ...Object.fromEntries(tables.map((field) => [field, argumentsAsJson(definition[field]!)])),
    };
  },
  shownSealed: (fields) => ({ ...givenIn(fields), 'src-uri': hidden, 'dest-uri': hidden }),
  vhostsOf(definition) {
    const { source, onward } = shovelTerms(definition);
    return [source.vhost, onward.vhost].filter((vhost) => vhost !== '');
  },
  details(definition) {
    const { source, onward, from, to } = shovelTerms(definition);
    const ends = Object.entries(definition).filter(([field]) =>
      /^(src|dest)-(queue|exchange|exchange-key|address)$/.test(field),
    );
    return {
      user: definition.user,
      ...(from === null ? { 'src-vhost': source.vhost } : { 'src-uri': hostsOf(from.uris) }),
      ...(to === null ? { 'dest-vhost': onward.vhost } : { 'dest-uri': hostsOf(to.uris) }),
      ...Object.fromEntries(ends),
    };
  },
});

/** A missing exchange is no misfit: as in RabbitMQ, a tool may declare it after the shovel. */
function endsMisfit(metadata: MetadataView, terms: ShovelTerms): string | null {
  const { from, to, onward, target } = terms;
  const problem = from === null ? sourceMisfit(metadata, terms) : null;
  if (problem !== null || to !== null) return problem;
  if (metadata.exchange(onward.vhost, onward.exchange ?? '')?.internal === true)
    return `dest-exchange: '${onward.exchange}' is internal; choose another exchange`;
  return target && queueMisfit(metadata, 'dest-queue', target);
}

function sourceMisfit(metadata: MetadataView, { definition, source, binding }: ShovelTerms): string | null {
  const queue = metadata.queue(source.vhost, source.name);
  const partitions = queue === undefined ? partitionsMisfit(metadata, source, 'shovel') : null;
  if (partitions !== null) return `src-queue: ${partitions}`;
  const type = source.arguments?.['x-queue-type'];
  const isOfStream = queue !== undefined ? isStream(metadata, queue.shard) : source.arguments && type === 'stream';
  const problem = consumerProblem(definition['src-consumer-args'] ?? {}, isOfStream);
  if (problem !== null) return `src-consumer-args: ${problem}`;
  return queueMisfit(metadata, 'src-queue', source, binding !== null);
}

function queueMisfit(metadata: MetadataView, field: string, end: QueueEnd, isOwn = false): string | null {
  const { vhost, name } = end;
  const invalid = invalidArgument(vhost, name, end.arguments ?? {}, metadata);
  if (invalid !== null) return `${field}-args: ${invalid.detail}`;
  const queue = metadata.queue(vhost, name);
  // The declaration has added the virtual host's default type.
  const typed = (table: Arguments | null) =>
    JSON.parse(JSON.stringify({ 'x-queue-type': queue?.arguments['x-queue-type'] ?? 'classic', ...table }));
  if (isOwn && queue !== undefined && !isDeepStrictEqual(typed(queue.arguments), typed(end.arguments)))
    return `${field}-args: the shovel has already created its internal queue, which collects the messages from the source exchange, with the arguments ${JSON.stringify(argumentsAsJson(queue.arguments))}. These arguments cannot be changed: use the same arguments, or delete the shovel and add it again`;
  if (queue !== undefined)
    return queue.exclusive === null ? null : `${field}: '${name}' is exclusive to a connection; choose another queue`;
  if (metadata.topics.inPartitions(vhost, name) !== undefined)
    return `${field}: '${name}' is a partitioned topic; specify the stream of one partition, such as '${name}-0'`;
  const isReserved = !isOwn && name.startsWith('amq.');
  return isReserved
    ? `${field}: there is no queue '${name}', and the shovel cannot create it, because the prefix amq. is reserved; choose another name`
    : null;
}

/** `isOfStream` null: the source does not exist yet. */
function consumerProblem(table: Arguments, isOfStream: boolean | null): string | null {
  const { 'x-priority': priority = 0, 'x-consumer-timeout': timeout = 0, [offsetArgument]: offset = 'next' } = table;
  if (isOfStream === true && 'x-priority' in table) return 'x-priority does not apply to streams; remove it';
  if (isOfStream === false && offsetArgument in table) return `${offsetArgument} applies only to streams; remove it`;
  if (checkInteger(priority) !== null) return 'x-priority must be a whole number';
  if (checkCount(timeout) !== null) return 'x-consumer-timeout must be a whole number of 0 or more (milliseconds)';
  if (readOffset(offset, 0) === null) return `${offsetArgument} must be ${offsetsAllowed}`;
  const filter = readFilter(table);
  return typeof filter === 'string' ? filter : null;
}
