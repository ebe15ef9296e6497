// Parameters: JSON values that users and tools store by component and name, for one virtual host or globally. The machine does not interpret them.
//
// PURE.

import { ResultCode } from '../commands.ts';
import { cluster, RecordTable } from './records.ts';
import { Refusal } from './refusals.ts';
import { tenantLimits } from './tenant-limits.ts';
import type { ParameterCommand, ParameterRecord, ParametersView } from './tenant-types.ts';
import type { VhostTable } from './vhosts.ts';

type CommandOf<K extends ParameterCommand['kind']> = Extract<ParameterCommand, { readonly kind: K }>;

const keyOf = (component: string, name: string): string => JSON.stringify([component, name]);
const isAsExpected = (present: ParameterRecord | undefined, expects: unknown): boolean =>
  expects === undefined || JSON.stringify(expects) === JSON.stringify(present?.value ?? null);

export class Parameters implements ParametersView {
  readonly #vhosts: VhostTable;
  readonly table = new RecordTable<ParameterRecord>(({ component, name }) => keyOf(component, name));

  constructor(vhosts: VhostTable) {
    this.#vhosts = vhosts;
  }

  parameter(vhost: string | null, component: string, name: string): ParameterRecord | undefined {
    const owner = this.#ownerOf(vhost);
    return owner === undefined ? undefined : this.table.get(owner, keyOf(component, name));
  }

  *parameters(vhost?: string | null): Generator<ParameterRecord> {
    if (vhost === undefined) {
      for (const parameter of this.table.all()) if (parameter.vhost !== null) yield parameter;
      return;
    }
    const owner = this.#ownerOf(vhost);
    if (owner !== undefined) yield* this.table.of(owner);
  }

  set({ vhost, component, name, value, isChecked, expects }: CommandOf<'setParameter'>): ResultCode | Refusal {
    const owner = this.#ownerOf(vhost);
    if (owner === undefined) return ResultCode.notFound;
    const present = this.table.get(owner, keyOf(component, name));
    if (!isAsExpected(present, expects)) return ResultCode.notFound;
    if (present === undefined && this.table.count(owner) >= tenantLimits.parameters) return Refusal.tooManyParameters;
    this.table.put(owner, { vhost, component, name, value, ...(isChecked && { isChecked }) });
    return ResultCode.ok;
  }

  clear({ vhost, component, name, expects }: CommandOf<'clearParameter'>): ResultCode {
    if (!isAsExpected(this.parameter(vhost, component, name), expects)) return ResultCode.notFound;
    const owner = this.#ownerOf(vhost);
    return owner !== undefined && this.table.delete(owner, keyOf(component, name))
      ? ResultCode.ok
      : ResultCode.notFound;
  }

  #ownerOf(vhost: string | null): number | undefined {
    return vhost === null ? cluster : this.#vhosts.get(vhost)?.record.uid;
  }
}
