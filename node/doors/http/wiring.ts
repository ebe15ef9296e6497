// Makes the management API out of the node's parts and its settings.

import type { Audit } from '../../access/audit.ts';
import type { BridgeStatus } from '../../bridges/status.ts';
import type { ClusterStatistics } from '../../observe/statistics/cluster-statistics.ts';
import type { Settings } from '../../settings/index.ts';
import { selectorLimits } from '../../settings/selectors.ts';
import type { RequestNode } from '../door.ts';
import type { Listener } from '../listener/listener.ts';
import { answerAudits } from './api/audit-routes.ts';
import { answerReviews } from './api/bridge-reviews.ts';
import { answerForBridges } from './api/bridge-statuses.ts';
import type { BridgeRules } from './api/bridge-store.ts';
import { answerForClients } from './api/client-answers.ts';
import { Context } from './api/context.ts';
import { SchemaRegistry } from './api/schema-registry.ts';
import type { Authentication } from './authentication.ts';
import { Management } from './management.ts';
import { plainRoutes } from './plain-routes.ts';

/** What the management API needs beside that which all doors for requests get. */
export interface ManagedNode extends RequestNode {
  /** The node's name. */
  readonly name: string;
  /** The product's name and version, as AMQP clients see them. */
  readonly product: string;
  readonly version: string;
  readonly authentication: Authentication;
  readonly statistics: ClusterStatistics;
  /** Null: this node keeps no audit log. */
  readonly audit: Audit | null;
  /** The doors for connections. */
  readonly listeners: readonly Listener[];
  /** The bridges of this process. `refusal`: why the guard refuses an address, as far as that needs no lookup, and what to do. */
  readonly bridges: { review(): void; statuses(): BridgeStatus[] } & Pick<
    BridgeRules,
    'refusal' | 'wireRefusal' | 'isOwnBroker'
  >;
}

/** From now on the node also answers what the management APIs of other nodes ask. */
export function createManagement(settings: Settings, node: ManagedNode): Management {
  const { admin, turns, product, version } = node;
  const limits = {
    bodyBytesMax: settings['http.body.bytes.max'],
    argumentsBytesMax: settings['arguments.bytes.max'],
    selectorLimits: selectorLimits(settings),
    valueBytesMax: settings['http.value.bytes.max'],
    valuesMax: settings['http.body.values.max'] || Math.ceil(settings['http.body.bytes.max'] / 4),
    depthMax: settings['http.body.depth.max'],
    passwords: { lengthMin: settings['password.length.min'], pattern: settings['password.pattern'] },
    patternSizeMax: settings['http.pattern.size.max'],
    recordPropertiesBytesMax: settings['http.record.properties.bytes.max'],
    findMilliseconds: settings['http.find.milliseconds'],
    findMessagesMax: settings['http.find.messages.max'],
    findBytesMax: settings['http.find.bytes.max'],
    importPartitionsMax: settings['http.import.partitions.max'],
    headerValuesMax: settings['http.headers.values.max'],
    columnsMax: settings['http.columns.max'],
    snapshotMilliseconds: settings['statistics.snapshot.milliseconds'],
    queueMilliseconds: settings['findings.queue.milliseconds'],
    queueMessages: settings['findings.queue.messages'],
  };
  const publishLimits = {
    publishBytesMax: settings['http.publish.bytes.max'],
    batchMessagesMax: settings['http.batch.messages.max'],
    messageBytesMax: settings['amqp.message.bytes.max'],
    restoredPropertiesBytesMax: settings['http.restore.properties.bytes.max'],
    rawPropertiesBytesMax: settings['http.raw.properties.bytes.max'],
  };
  const context = new Context(admin, { ...limits, product, version }, turns, node.statistics, {
    sealer: node.sealer,
    bridgesMax: settings['bridges.max'],
    linksMax: settings['bridges.links.max'],
    refusal: (url) => node.bridges.refusal(url),
    wireRefusal: (place, vhost) => node.bridges.wireRefusal(place, vhost),
    isOwnBroker: (place) => node.bridges.isOwnBroker(place),
  });
  answerReviews(admin, () => node.bridges.review());
  answerForBridges(admin, () => node.bridges.statuses());
  answerAudits(admin, node.audit);
  answerForClients(admin, node.name, node.listeners, turns);
  return new Management(context, node.authentication, {
    clients: node.clients,
    publishLimits,
    sealer: node.sealer,
    registry: new SchemaRegistry(settings),
    plainRoutes,
  });
}
