// The kinds of fields that shovels and upstreams share. Forms send numbers and flags as text. Pure.

import { isInForce, type MetadataView, notYetInForce } from '../../../../cluster/index.ts';
import { nearest } from '../../../base/nearest.ts';
import * as f from '../../http-kit/fields.ts';
import { badRequest, type Description, Unsupported } from '../../http-kit/values.ts';

export const fromDigits = (value: unknown) =>
  typeof value === 'string' && /^\d+$/.test(value) ? Number(value) : value;
export const name = f.optional(f.shortText);
export const flag = f.optional(
  f.lenient((value) => (value === 'true' || value === 'false' ? value === 'true' : value), f.boolean),
);
export const count = f.optional(f.lenient(fromDigits, f.wholeNumber(0)));

export const commonFields = {
  'prefetch-count': count,
  'ack-mode': f.optional(f.oneOf('on-confirm', 'on-publish', 'no-ack')),
  'reconnect-delay': f.optional(f.lenient(fromDigits, f.number(0, Number.MAX_VALUE, 'must be a number of seconds'))),
  'trust-user-id': flag,
  'max-hops': count,
  user: f.shortText,
  paused: flag,
};

/** Throws until all nodes understand the field. A node of an earlier release would misread it. */
export function requireUpgradedNodes(metadata: MetadataView, what: string): void {
  if (!isInForce('bridgeFields', metadata.machineVersion))
    throw new Unsupported(notYetInForce('bridgeFields', what, metadata));
}

/** Throws for an unknown field that is nearly a known one. */
export function checkSpelling(given: Description, fields: f.Fields, what: string): void {
  const unknown = Object.keys(given).find((field) => !Object.hasOwn(fields, field));
  const meant = unknown === undefined ? null : nearest(unknown.toLowerCase(), Object.keys(fields));
  if (meant !== null) throw badRequest(`${what}.${unknown} is unknown: did you mean ${meant}?`);
}
