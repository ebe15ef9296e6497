// How far consumer groups are behind, sampled now and then: for metrics, and for the finding of a group that falls further and further behind.
//
// State owned: the groups of the last sample, and how the lag of each has changed.

import { behind, type GroupLag, lagOf, type PartitionLag } from '../../broker/consumer-groups/lags.ts';
import type { Finding } from './counts.ts';
import { grows, intervalsJudged, noPace } from './depths.ts';
import { count, type FindingLimits } from './findings.ts';

interface Course {
  readonly group: GroupLag;
  readonly lag: number;
  /** Change of the lag per second in the last intervals, oldest first. */
  readonly pace: readonly number[];
  /** Since when the lag has been growing, in milliseconds since 1970; 0: it does not. */
  readonly growsSince: number;
}

/** One partition of one group. */
export interface LagSeries {
  readonly vhost: string;
  readonly group: string;
  readonly protocol: string;
  readonly topic: string;
  readonly partition: number;
  readonly lag: number;
}

export class GroupWatch {
  readonly #limits: FindingLimits & { readonly seriesMax: number };
  #courses = new Map<string, Course>();
  #isSampling = false;
  #sampledAt = 0;

  constructor(limits: FindingLimits & { readonly seriesMax: number }) {
    this.#limits = limits;
  }

  /** `now`: milliseconds since 1970. Does nothing while an earlier sample is not complete. */
  async sample(groups: AsyncIterable<GroupLag>, now: number): Promise<void> {
    if (this.#isSampling) return;
    this.#isSampling = true;
    const seconds = Math.max(0.001, (now - this.#sampledAt) / 1000);
    this.#sampledAt = now;
    try {
      const courses = new Map<string, Course>();
      for await (const group of groups) {
        const key = [group.protocol, group.vhost, group.name].join('\n');
        courses.set(key, courseOf(group, this.#courses.get(key), now, seconds));
      }
      this.#courses = courses;
    } finally {
      this.#isSampling = false;
    }
  }

  /** The partitions that are furthest behind, as many as the settings allow. */
  series(): readonly LagSeries[] {
    const all: LagSeries[] = [];
    for (const { group } of this.#courses.values()) {
      const { vhost, name, protocol, partitions } = group;
      for (const place of partitions) {
        const lag = behind(place);
        if (lag !== null)
          all.push({ vhost, group: name, protocol, topic: place.topic, partition: place.partition, lag });
      }
    }
    const { seriesMax } = this.#limits;
    return all.length <= seriesMax ? all : all.sort((a, b) => b.lag - a.lag).slice(0, seriesMax);
  }

  findings(now: number): Finding[] {
    const { queueMilliseconds, queueMessages } = this.#limits;
    return [...this.#courses.values()]
      .filter(({ lag, growsSince }) => lag >= queueMessages && growsSince > 0 && now - growsSince >= queueMilliseconds)
      .map(findingOfGroup);
  }
}

function courseOf(group: GroupLag, before: Course | undefined, now: number, seconds: number): Course {
  const lag = lagOf(group);
  if (before === undefined) return { group, lag, pace: noPace, growsSince: 0 };
  const pace = [...before.pace.slice(1), (lag - before.lag) / seconds];
  const growsSince = lag > 0 && grows(pace) ? before.growsSince || now - seconds * 1000 : 0;
  return { group, lag, pace, growsSince };
}

export function findingOfGroup({ group, lag, pace, growsSince }: Course): Finding {
  const { vhost, name, protocol, live, partitions } = group;
  const growth = Math.max(1, Math.round(pace.reduce((sum, one) => sum + one, 0) / intervalsJudged));
  const members = live?.members.length ?? null;
  const topics = [...new Set(partitions.map(({ topic }) => topic))];
  const who = protocol === 'amqp' ? `Reader ${name}` : `Consumer group ${name}`;
  const where = topics.length === 1 ? `topic ${topics[0]}` : count(topics.length, 'topic');
  const held = partitions.reduce((sum, place) => sum + heldOf(place), 0);
  return {
    severity: 'warning',
    kind: members === 0 ? 'group-without-members' : 'group-falls-behind',
    object:
      protocol !== 'kafka' ? { kind: 'queue', name: partitions[0]!.stream, vhost } : { kind: 'group', name, vhost },
    since: growsSince,
    text: `${who} is falling behind on ${where} by ${count(growth, 'record')} per second`,
    cause:
      members === 0
        ? `the group has no members, and its lag is ${count(lag, 'record')}`
        : `records are written faster than they are read. The lag is ${count(lag, 'record')}`,
    hint:
      members === 0
        ? `start the group's consumers. If the group is no longer needed, run \`warren groups delete ${name}\``
        : protocol === 'redis' || partitions.length > (members ?? 1)
          ? 'make the consumers faster, or start more consumers'
          : 'make the consumers faster. Adding consumers helps only if you also add partitions',
    ...(members !== 0 &&
      held > lag / 2 && {
        cause: `an open transaction is blocking ${count(held, 'record')}`,
        hint: 'run `warren transactions` to find the producer of the transaction, then check why it has not committed or aborted',
      }),
  };
}

/** Records from the first open transaction on. A group that is past it does not wait for commits. */
const heldOf = ({ offset, stable, end }: PartitionLag): number =>
  offset === null || stable === undefined || offset > stable ? 0 : end! - stable;
