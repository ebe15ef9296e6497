// Answers for consumers whose group has members with the other protocol. They are let in without partitions, because some clients give up after a few
// errors. Nothing is kept of them: their epoch or generation is one that no member has. Once the others have left they are unknown, and join again. PURE.

import { ErrorCode } from '../errors.ts';
import type { Join, Joined, Sync, Synced } from './api.ts';
import { noPartitions } from './assignment.ts';
import { type Beat, Epoch, type Refused, type Told, unknownMember } from './consumer/group.ts';

const standbyEpoch = 1;
export const standbyGeneration = 0;

/** `type`: the protocol of the members. */
export const standbyWarning = (type: string): string =>
  `a consumer is waiting for all members with group.protocol=${type} to leave its group, because the consumer uses the other protocol. The consumer gets no partitions until they have left: use the same group.protocol for all members`;

export function tellStandby({ member, epoch }: Beat, intervalMilliseconds: number): Told | Refused {
  if (epoch > standbyEpoch) return unknownMember;
  if (epoch < Epoch.join) return { member, epoch, intervalMilliseconds: 0, assignment: null };
  const assignment = epoch === Epoch.join ? [] : null;
  return {
    member,
    epoch: standbyEpoch,
    intervalMilliseconds,
    assignment,
    warning: standbyWarning('classic'),
  };
}

/** @platformatic/kafka joins again only when it is fenced. */
export const endStandby = (told: Told | Refused, epoch: number): Told | Refused =>
  told === unknownMember && epoch === standbyEpoch
    ? {
        error: ErrorCode.fencedMemberEpoch,
        message:
          'rejoin the group to get partitions. This consumer had to wait for the members that use the classic protocol, and they have now left',
      }
    : told;

export const joinStandby = ({ protocolType, protocols }: Join): Joined => ({
  ...{ error: ErrorCode.none, generation: standbyGeneration, protocolType, protocol: protocols[0]!.name },
  ...{ leader: 'coordinator', member: 'standby', members: [] },
});

/** Stands for the group in the further requests of a classic consumer. */
export const standbyGroup = {
  heartbeat: (): ErrorCode => ErrorCode.none,
  sync: ({ protocolType, protocol }: Sync, reply: (answer: Synced) => void): void =>
    reply({ error: ErrorCode.none, protocolType, protocol, assignment: noPartitions }),
};
