// Puts `--max-age` into the definitions of a restore. So no import, however late, brings back a limit that would remove the records. PURE.

import type { Definitions } from '../http-answers/index.ts';
import type { Choice } from './choice.ts';
import type { SavedStream } from './manifest.ts';

type Topic = NonNullable<Definitions['topics']>[number];

const ageSetting = 'retention.ms';

const keyOf = (vhost: string | undefined, name: string): string => JSON.stringify([vhost ?? '/', name]);

/** A plain topic and one in partitions can have one name. */
const keyOfTopic = ({ vhost, name, streams }: Topic): string => `${streams?.[0]?.name === name} ${keyOf(vhost, name)}`;
const topicOf = ({ vhost, name, topic }: SavedStream): string => `${name === topic} ${keyOf(vhost, topic)}`;

/** True if the stream has a record beyond `age`, and `maxAge` is longer. Both in milliseconds; -1: no limit. */
export const needsMaxAge = (stream: SavedStream, age: number | null, maxAge: number | null, now: number): boolean =>
  losesRecords(stream, age, now) && maxAge !== null && (maxAge < 0 || maxAge > age!);

export const losesRecords = ({ records: [oldest] }: SavedStream, age: number | null, now: number): boolean =>
  age !== null && age >= 0 && oldest !== undefined && oldest.firstTime + age < now;

/** Returns a function that gives the longer limit to the topics whose own setting in the backup is too short. */
export function ageRaiser({ definitions, streams }: Choice, maxAge: number | null, now: number) {
  const hasAge = ({ settings = {} }: Topic) => ageSetting in settings;
  const ages = new Map(definitions.topics?.filter(hasAge).map((row) => [keyOfTopic(row), row.settings![ageSetting]]));
  const isRaised = (stream: SavedStream) => needsMaxAge(stream, Number(ages.get(topicOf(stream)) ?? -1), maxAge, now);
  const topics = new Set(streams.filter(isRaised).map(topicOf));
  const theirs = streams.filter((stream) => topics.has(topicOf(stream)));
  const names = new Set(theirs.map(({ vhost, name }) => keyOf(vhost, name)));
  return (given: Definitions): Definitions => ({
    ...given,
    topics: (given.topics ?? []).map((row) =>
      hasAge(row) && topics.has(keyOfTopic(row))
        ? { ...row, settings: { ...row.settings, [ageSetting]: `${maxAge}` } }
        : row,
    ),
    queues: (given.queues ?? []).map((row) => {
      const { 'x-max-age': _, ...others } = row.arguments ?? {};
      return names.has(keyOf(row.vhost, row.name)) ? { ...row, arguments: others } : row;
    }),
  });
}
