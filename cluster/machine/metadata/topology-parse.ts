// Parses commands that declare, bind and delete, and checks the type and bound of each field. PURE.

import type { PipeId } from '../machine.ts';
import type { BindCommand } from './arguments.ts';
import { type Fields, isCount, isFullName, isName, isNode, isObject, parseArguments } from './checks.ts';
import { isRoutingType, routingTypeOf } from './routing-types.ts';
import { parsePolicyMatch } from './tenant-parse.ts';
import type { ConnectionId, ExchangeType, TopologyCommand } from './topology-types.ts';

/** Parses a command about queues, exchanges or bindings. Null: the command is malformed, or about another subject. */
export function parseTopologyCommand(value: Fields, hasTenants: boolean): TopologyCommand | null {
  switch (value.kind) {
    case 'declareQueue':
      return parseDeclareQueue(value, hasTenants);
    case 'deleteQueue':
      return isNode(value.uid) ? { kind: value.kind, uid: value.uid } : null;
    case 'configureQueue': {
      const table = parseArguments(value.arguments);
      if (!isNode(value.uid) || table === null) return null;
      return {
        kind: value.kind,
        uid: value.uid,
        arguments: table,
        ...(value.lengthens === true && { lengthens: true }),
      };
    }
    case 'deleteExclusive': {
      const owner = parseOwner(value.owner);
      return owner === null ? null : { kind: value.kind, owner };
    }
    case 'declareExchange':
      return parseDeclareExchange(value, hasTenants);
    case 'deleteExchange':
      return isName(value.vhost) && isName(value.name) && typeof value.ifUnused === 'boolean'
        ? { kind: value.kind, vhost: value.vhost, name: value.name, ifUnused: value.ifUnused }
        : null;
    case 'bind':
    case 'unbind':
      return parseBinding(value, value.kind);
    case 'shardApplied':
      return isCount(value.shard) && isCount(value.version)
        ? { kind: value.kind, shard: value.shard, version: value.version }
        : null;
    default:
      return null;
  }
}

function parseDeclareQueue(value: Fields, hasTenants: boolean): TopologyCommand | null {
  const { vhost, name, durable, autoDelete } = value;
  if (!isName(vhost) || !isFullName(name) || typeof durable !== 'boolean' || typeof autoDelete !== 'boolean')
    return null;
  const exclusive = value.exclusive === null ? null : parseOwner(value.exclusive);
  if (exclusive === null && value.exclusive !== null) return null;
  const home = parseHome(value.home);
  if (home === null) return null;
  if (exclusive !== null && (exclusive.node !== home.node || exclusive.incarnation !== home.incarnation)) return null;
  const table = parseArguments(value.arguments);
  const near = value.near ?? [];
  if (table === null || !Array.isArray(near) || !near.every(isCount)) return null;
  const policies = hasTenants ? parsePolicyMatch(value.policies) : undefined;
  if (policies === null) return null;
  return {
    kind: 'declareQueue',
    vhost,
    name,
    durable,
    autoDelete,
    exclusive,
    arguments: table,
    home,
    near,
    ...(isCount(value.shard) && { shard: value.shard }),
    ...(policies === undefined ? {} : { policies }),
  };
}

function parseDeclareExchange(value: Fields, hasTenants: boolean): TopologyCommand | null {
  const { vhost, name, type, durable, autoDelete, internal } = value;
  if (!isName(vhost) || !isName(name) || !isExchangeType(type)) return null;
  if (typeof durable !== 'boolean' || typeof autoDelete !== 'boolean' || typeof internal !== 'boolean') return null;
  const table = parseArguments(value.arguments);
  if (table === null || routingTypeOf(type, table) === null) return null;
  const policies = hasTenants ? parsePolicyMatch(value.policies) : undefined;
  if (policies === null) return null;
  return {
    kind: 'declareExchange',
    vhost,
    name,
    type,
    durable,
    autoDelete,
    internal,
    arguments: table,
    ...(policies === undefined ? {} : { policies }),
  };
}

export function parseBinding(value: Fields, kind: BindCommand['kind']): BindCommand | null {
  const { vhost, source, destination, routingKey } = value;
  if (!isName(vhost) || !isName(source) || !isName(routingKey) || !isObject(destination)) return null;
  const { kind: target, name } = destination;
  if ((target !== 'queue' && target !== 'exchange') || !isName(name)) return null;
  const table = parseArguments(value.arguments);
  if (table === null) return null;
  return { kind, vhost, source, destination: { kind: target, name }, routingKey, arguments: table };
}

function parseOwner(value: unknown): ConnectionId | null {
  if (!isObject(value)) return null;
  const { node, incarnation, connection } = value;
  return isNode(node) && isCount(incarnation) && isCount(connection) ? { node, incarnation, connection } : null;
}

function parseHome(value: unknown): PipeId | null {
  if (!isObject(value)) return null;
  const { node, incarnation } = value;
  return isNode(node) && isCount(incarnation) ? { node, incarnation } : null;
}

const isExchangeType = (value: unknown): value is ExchangeType => value === 'x-delayed-message' || isRoutingType(value);
