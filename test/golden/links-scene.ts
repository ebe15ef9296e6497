// The golden segments of format 2, with the log files that they link to, one of them packed: a busy stream, of which some records came in parts, and a quiet one.

import { goldenPath } from './folders.ts';

export const linksFolder = goldenPath('0.3', 'links');
export const busyRecords = 300;
/** The quiet stream gets a record after every so many of the busy one. */
export const quietEvery = 50;
export const quietBytes = 20;

export const busyBytes = (number: number): number => (number % 100 === 70 ? 300_000 : 1_000);

/** The group and the uids in the files. */
export const [group, busy, quiet] = [3, 1, 2];
