// Makes the publish with which a shovel passes on a message. Properties stay as they are, byte for byte, unless the definition changes them.
//
// State owned: the latest publications, on which the broker keeps their routes.

import { Memo } from '../../../cluster/index.ts';
import { ByteReader } from '../../message/bytes.ts';
import { withoutRetention } from '../../message/deaths.ts';
import { repeatHeader, servedHeader } from '../../message/extras.ts';
import { withProperties } from '../../message/fields.ts';
import { asAmqp } from '../../message/foreign.ts';
import { readLasting } from '../../message/moved.ts';
import { publicationOf } from '../../message/outgoing.ts';
import { longField, PropertyScan, withHeaders, withMoreHeaders, withoutUserId } from '../../message/properties.ts';
import { bodyBytesOf, readKey } from '../../message/stored.ts';
import { FieldPicker } from '../../message/table.ts';
import type { Publication, PublishRequest, StoredMessage } from '../../message/types.ts';
import { shownUri } from '../remote/uris.ts';
import type { BareRun } from '../work.ts';
import type { ShovelTerms } from './definition.ts';
import { blocked } from './destination.ts';
import type { Hindrance } from './ends.ts';
import { inOriginalFormat, keepsFormat, withoutAmqp10UserId, withoutApplicationProperties } from './formats.ts';
import { encodeHeaders, withHistory } from './headers.ts';

const historyHeader = 'x-shovelled';
const timeHeader = 'x-shovelled-timestamp';
const hopsHeader = 'x-shovelled-hops';
/** Another broker would act on these again: route to further queues, drop a message for the id of an earlier one, or delay it. */
const spentHeaders = ['CC', repeatHeader, servedHeader, 'x-opt-delivery-delay'];
const scan = new PropertyScan();
const crossing = new FieldPicker([hopsHeader, ...spentHeaders]);
const firstHop = longField(hopsHeader, 1);
const publicationsMax = 64;

export class Rewriter {
  /** Why the latest message can never go. */
  fault: Hindrance | null = null;
  readonly #run: BareRun;
  readonly #terms: ShovelTerms;
  readonly #publications = new Memo<string, Publication>(publicationsMax);
  /** The header for a message that no shovel has had before; null: none is added. */
  readonly #history: Buffer | null;

  constructor(run: BareRun, terms: ShovelTerms) {
    this.#run = run;
    this.#terms = terms;
    this.#history = terms.addsHistory && !terms.to?.terminus ? historyOf(run, terms) : null;
  }

  /** `received`: valid properties in place of the message's, if that has a buffer of its own. */
  publishOf(message: StoredMessage, received?: Buffer): PublishRequest {
    const { payload, propertiesStart, bodyStart, bodyEnd, before } = message;
    const view = payload.subarray(propertiesStart, bodyEnd);
    // A view would keep the message's whole entry of the log in memory.
    const own = received === undefined ? Buffer.from(view) : view;
    const given = received ?? own.subarray(0, bodyStart - propertiesStart);
    const unspent = this.#terms.to?.terminus === undefined ? given : withoutApplicationProperties(given, spentHeaders);
    const stored = this.#terms.keepsUserId ? unspent : withoutAmqp10UserId(unspent);
    const converted = asAmqp(stored);
    const changed = readLasting(this.#change(converted), null)!;
    const { properties, traits } =
      converted === stored || !keepsFormat(this.#terms)
        ? changed
        : inOriginalFormat(stored, converted, changed, this.#terms.properties);
    const body = [...before, own.subarray(bodyStart - propertiesStart)];
    return { publication: this.#publicationOf(message), properties, body, bodyBytes: bodyBytesOf(message), traits };
  }

  #publicationOf(message: StoredMessage): Publication {
    const { exchange, routingKey } = this.#terms.onward;
    const isFixed = exchange !== undefined && routingKey !== undefined;
    const id = isFixed ? '' : message.payload.toString('latin1', message.keyStart, message.propertiesStart);
    return this.#publications.get(id, () => {
      const key = readKey(message);
      return publicationOf(exchange ?? key.exchange, routingKey ?? key.routingKey, false);
    });
  }

  /** Makes the changes for a message that goes from one broker to another. */
  #cross(given: Buffer): Buffer {
    const { keepsUserId, hopsMax, to } = this.#terms;
    const properties = keepsUserId ? given : withoutUserId(given);
    scan.scan(properties, 0, properties.length);
    const isPicked =
      scan.headersStart >= 0 && crossing.pick(new ByteReader(properties, scan.headersStart, scan.headersEnd));
    const found = isPicked ? crossing.values : {};
    const spent = to === null ? [] : spentHeaders.filter((name) => found[name] !== undefined);
    if (hopsMax === 0) return spent.length === 0 ? properties : withHeaders(properties, spent, []);
    const counted = found[hopsHeader];
    const hops = Number.isSafeInteger(counted) ? Math.max(0, counted as number) : 0;
    this.fault =
      hops < hopsMax
        ? null
        : blocked(
            'change',
            `the next message may be in a loop: its hop count between brokers has reached ${hops}, and max-hops is ${hopsMax}`,
            `break the loop if there is one. Then, to unblock this shovel, raise its max-hops above ${hops}`,
          );
    if (counted === undefined && spent.length === 0) return withMoreHeaders(properties, firstHop);
    return withHeaders(properties, [...spent, hopsHeader], [longField(hopsHeader, hops + 1)]);
  }

  #change(stored: Buffer): Buffer {
    let properties = withoutRetention(stored);
    if ((this.#terms.from ?? this.#terms.to) !== null) properties = this.#cross(properties);
    if (this.#terms.onward.changesProperties) properties = withProperties(properties, this.#terms.properties);
    if (this.#terms.to?.terminus !== undefined) return this.#annotate(properties);
    if (this.#history !== null) properties = withHistory(properties, historyHeader, this.#history);
    if (!this.#terms.addsTime) return properties;
    return withHeaders(
      properties,
      [timeHeader],
      [longField(timeHeader, Math.floor(this.#run.node.clock.wall() / 1_000))],
    );
  }

  /** Towards AMQP 1.0, RabbitMQ writes other names, and milliseconds. Headers with `x-` become message annotations. */
  #annotate(properties: Buffer): Buffer {
    const [{ node, parameter }, { addsHistory, addsTime }] = [this.#run, this.#terms];
    if (!addsHistory && !addsTime) return properties;
    const added = {
      ...(addsHistory && {
        'x-opt-shovelled-by': node.clusterName(),
        'x-opt-shovel-type': 'dynamic',
        'x-opt-shovel-name': parameter.name,
      }),
      ...(addsTime && { 'x-opt-shovelled-timestamp': Math.floor(node.clock.wall()) }),
    };
    return withHeaders(properties, Object.keys(added), [encodeHeaders(added)]);
  }
}

function historyOf({ node, parameter }: BareRun, { definition }: ShovelTerms): Buffer {
  const table: Record<string, string> = {
    'shovelled-by': node.clusterName(),
    'shovel-type': 'dynamic',
    'shovel-name': parameter.name,
    'shovel-vhost': parameter.vhost!,
  };
  for (const side of ['src', 'dest'] as const) {
    table[`${side}-uri`] = shownUri(definition[`${side}-uri`]);
    for (const field of [`${side}-queue`, `${side}-exchange`, `${side}-exchange-key`, `${side}-address`] as const)
      if (definition[field] !== undefined) table[field] = definition[field];
  }
  return encodeHeaders({ [historyHeader]: [{ table }] });
}
