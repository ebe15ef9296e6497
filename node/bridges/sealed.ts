// How the definition of a bridge is stored in its parameter: `{ fields, sealed }`. Stateless.
//
// `sealed` has the secrets and the uid of the user, and opens only beside the same fields and under the same name. So it also proves that a node has
// checked the definition and its author: earlier releases store any value that a policymaker gives them.

import type { JsonObject, ParameterRecord } from '../../cluster/index.ts';
import type { KeySealer } from '../access/access-keys.ts';

type Name = Omit<ParameterRecord, 'value'>;

export interface Unsealed<Definition> {
  readonly definition: Definition;
  /** A later user of the same name is another one. */
  readonly userUid: number;
}

/** Returns the parameter's value. `secretFields`: the fields that are encrypted; all others must be texts, numbers or booleans. */
export function seal(
  sealer: KeySealer,
  name: Name,
  { definition, userUid }: Unsealed<object>,
  secretFields: readonly string[],
): JsonObject {
  const given = Object.entries(definition).filter(([, value]) => value !== undefined);
  const fields = Object.fromEntries(given.filter(([field]) => !secretFields.includes(field)));
  const secrets = Object.fromEntries(given.filter(([field]) => secretFields.includes(field)));
  return { fields, sealed: sealer.seal(idOf(name, fields), JSON.stringify({ userUid, secrets })) };
}

/** Returns the parts of a stored definition, as `KeySealer` takes them. Null: an earlier release has stored the value. */
export function partsOf(parameter: ParameterRecord): { fields: JsonObject; id: string; sealed: string } | null {
  const { fields, sealed } = Object(parameter.value) as { readonly fields?: JsonObject; readonly sealed?: unknown };
  if (typeof sealed !== 'string' || typeof fields !== 'object' || fields === null) return null;
  return { fields, id: idOf(parameter, fields), sealed };
}

/** Null: the value is no sealed definition, or no secret of this node opens it. */
export function unseal<Definition>(sealer: KeySealer, parameter: ParameterRecord): Unsealed<Definition> | null {
  const parts = partsOf(parameter);
  const text = parts === null ? null : sealer.open(parts);
  if (text === null) return null;
  const { userUid, secrets } = JSON.parse(text);
  return { definition: { ...parts!.fields, ...secrets }, userUid };
}

const idOf = ({ vhost, component, name }: Name, fields: JsonObject): string =>
  JSON.stringify([vhost, component, name, Object.entries(fields).sort(([a], [b]) => (a < b ? -1 : 1))]);
