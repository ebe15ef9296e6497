// The words for how far a search got. Pure.

import type { SearchStep } from '../../../../http-answers/index.ts';

export type Progress = Omit<SearchStep, 'matches'>;

const number = (value: number): string => value.toLocaleString('en-US');

/** Never says that there is no match, unless the search has reached its end. */
export function summaryOf({ cursor, searched, total, not_searched: left }: Progress, matches: number): string {
  const found = `${matches === 0 ? 'No' : number(matches)} ${matches === 1 ? 'match' : 'matches'}`;
  const all = `${number(total)} ${total === 1 ? 'message' : 'messages'}`;
  const omitted = [
    left.leased > 0 && `${number(left.leased)} unacked`,
    left.delayed > 0 && `${number(left.delayed)} delayed`,
    left.unreadable > 0 && `${number(left.unreadable)} unreadable`,
  ].filter(Boolean);
  const extent = cursor === null ? `${found} in ${all}.` : `${found} so far: ${number(searched)} of ${all} searched.`;
  return omitted.length === 0 ? extent : `${extent} Not searched: ${omitted.join(', ')}.`;
}
