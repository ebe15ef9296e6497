// The ids of messages for programs. An id is the message's place in the log: unique in its queue, and the same at each delivery. Pure.

import type { Place } from '../../../broker/api.ts';

export const idOf = ({ index, ordinal }: Pick<Place, 'index' | 'ordinal'>): string => `${index}-${ordinal}`;
