// A group's members as they are stored for the next coordinator. PURE.
//
// What members would like to read is left out, because they say so again before the next assignment; only static members may stay away from it.

import type { Protocol } from './api.ts';

export interface StoredMember {
  readonly member: string;
  readonly instance: string | null;
  readonly clientId: string;
  readonly host: string;
  readonly sessionMilliseconds: number;
  readonly rebalanceMilliseconds: number;
  /** A hash of the member's protocols. */
  readonly wishes: string;
  readonly metadata: Buffer;
  readonly assignment: Buffer;
}

export interface StoredMembers {
  readonly protocolType: string;
  readonly protocol: string;
  readonly leader: string;
  readonly members: readonly StoredMember[];
}

export function writeMembers({ members, ...group }: StoredMembers): string {
  const rows = members.map((member) => ({
    ...member,
    metadata: member.instance === null ? '' : member.metadata.toString('base64'),
    assignment: member.assignment.toString('base64'),
  }));
  return JSON.stringify({ ...group, members: rows });
}

export function readMembers(text: string): StoredMembers {
  const { members, ...group } = JSON.parse(text) as Omit<StoredMembers, 'members'> & {
    readonly members: readonly (Omit<StoredMember, 'metadata' | 'assignment'> & {
      readonly metadata: string;
      readonly assignment: string;
    })[];
  };
  const rows = members.map((member) => ({
    ...member,
    metadata: Buffer.from(member.metadata, 'base64'),
    assignment: Buffer.from(member.assignment, 'base64'),
  }));
  return { ...group, members: rows };
}

/** The protocol that all members have, and that most of them prefer. Members without protocols take any. `present` wins a tie. Null: there is none. */
export function chooseProtocol(all: readonly (readonly Protocol[])[], present = ''): string | null {
  const known = all.filter((protocols) => protocols.length > 0);
  const names = known.map((protocols) => new Set(protocols.map(({ name }) => name)));
  const common = [...(names[0] ?? [])].filter((name) => names.every((one) => one.has(name)));
  const votes = new Map(common.map((name) => [name, 0]));
  for (const protocols of known) {
    const first = protocols.find(({ name }) => votes.has(name));
    if (first !== undefined) votes.set(first.name, votes.get(first.name)! + 1);
  }
  let chosen = votes.has(present) ? present : null;
  for (const [name, count] of votes) if (chosen === null || count > votes.get(chosen)!) chosen = name;
  return chosen;
}
