// Keeps an AMQP 1.0 or MQTT 5 message in its own format when a shovel passes it on within the cluster, or by AMQP 1.0. PURE.
//
// The shovel makes its changes to an AMQP 0-9-1 view of the properties. This file carries them over to the stored bytes, where the format allows that.

import { Decoder } from '../../message/amqp10/decoder.ts';
import { encodeValues } from '../../message/amqp10/encoder.ts';
import { amend } from '../../message/amqp10/from-amqp091.ts';
import { isAmqp10, readSectionCode, Section, StoredSections, storeParts } from '../../message/amqp10/stored.ts';
import { described, map, propertyNames, textOf } from '../../message/amqp10/values.ts';
import type { MessageProperties } from '../../message/fields.ts';
import type { PublishRequest, Traits } from '../../message/types.ts';
import type { ShovelTerms } from './definition.ts';

type Rewritten = Pick<PublishRequest, 'properties' | 'traits'>;

const groupIdIndex = propertyNames.indexOf('group-id');
const userIdIndex = propertyNames.indexOf('user-id');
const ttlMax = 0xffff_ffff;
const noTraits: Traits = { moreKeys: [], received: null, priority: -1, expiration: -1, wishes: null };
const noOptions = { delay: 0, delayProblem: null, repeatId: null, repeatServed: -1, tellsPlace: false };

/** False if the destination is reached by AMQP 0-9-1, and so needs converted properties. */
export const keepsFormat = ({ to }: ShovelTerms): boolean => to === null || to.terminus !== undefined;

/** Returns stored properties of any protocol without the `user-id` of AMQP 1.0. */
export function withoutAmqp10UserId(stored: Buffer): Buffer {
  const sections = isAmqp10(stored) ? new StoredSections(stored) : null;
  if (sections === null || (sections.properties[userIdIndex] ?? null) === null) return stored;
  const parts = sections.partsWithout(new Set());
  const decoder = new Decoder(parts.bare);
  readSectionCode(decoder);
  decoder.skip();
  const properties = encodeValues([described(Section.properties, sections.properties.with(userIdIndex, null))]);
  return storeParts({ ...parts, bare: Buffer.concat([properties, parts.bare.subarray(decoder.at)]) });
}

/** Returns stored properties of any protocol without these application properties of AMQP 1.0. */
export function withoutApplicationProperties(stored: Buffer, names: readonly string[]): Buffer {
  if (!isAmqp10(stored)) return stored;
  const sections = new StoredSections(stored);
  const kept = sections.applicationProperties.filter(([name]) => !names.includes(textOf(name) ?? ''));
  if (kept.length === sections.applicationProperties.length) return stored;
  const parts = sections.partsWithout(new Set());
  const decoder = new Decoder(parts.bare);
  const hasProperties = readSectionCode(decoder) === Section.properties;
  decoder.skip();
  const before = parts.bare.subarray(0, hasProperties ? decoder.at : 0);
  const bare = Buffer.concat([before, encodeValues([described(Section.applicationProperties, map(kept))])]);
  return storeParts({ ...parts, bare });
}

/**
 * `converted`: the AMQP 0-9-1 view of `stored`. `changed`: that view after the shovel's changes. `overrides`: the shovel's `dest-publish-properties`.
 * Returns the AMQP 0-9-1 form if the original format cannot express the changes.
 */
export function inOriginalFormat(
  stored: Buffer,
  converted: Buffer,
  changed: Rewritten,
  overrides: MessageProperties,
): Rewritten {
  const isUnchanged = changed.properties === converted;
  if (!isAmqp10(stored)) return isUnchanged ? { properties: stored, traits: changed.traits } : changed;
  const traits = withGroupOf(stored, changed.traits);
  if (isUnchanged) return { properties: stored, traits };
  const { deliveryMode, priority, expiration, ...others } = overrides;
  // AMQP 1.0 lets an intermediary change the header and the annotations, but not the other sections.
  if (Object.keys(others).length > 0 || Number(expiration) > ttlMax) return { properties: changed.properties, traits };
  const parts = new StoredSections(amend(stored, () => changed.properties)).partsWithout(new Set());
  const properties = storeParts({
    ...parts,
    durable: deliveryMode === undefined ? parts.durable : deliveryMode === 2,
    priority: priority ?? parts.priority,
    ttl: expiration === undefined ? parts.ttl : Number(expiration),
  });
  return { properties, traits };
}

/** The `group-id` of AMQP 1.0 names the ordered group, unless a header does. */
function withGroupOf(stored: Buffer, traits: Traits | null): Traits | null {
  const group = textOf(new StoredSections(stored).properties[groupIdIndex] ?? null);
  if (!group || traits?.wishes?.group != null) return traits;
  return { ...(traits ?? noTraits), wishes: { ...noOptions, group } };
}
