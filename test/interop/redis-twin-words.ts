// The words of random commands for the comparison with redis-server.

import { fc } from '../support/fast-check.ts';

/** One of the words between the blanks, which can be empty. */
export const of = (words: string) => fc.constantFrom(...words.split(' '));
export const mostly = (usual: string, odd: string) => fc.oneof({ arbitrary: of(usual), weight: 12 }, of(odd));
export const some = <T>(item: fc.Arbitrary<T>, minLength: number, maxLength: number) =>
  fc.array(item, { minLength, maxLength });
