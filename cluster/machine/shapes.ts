// Checks the JSON of commands against their shapes. PURE, without state.

import { isListOf, isNode, parseObject } from './metadata/checks.ts';

export type Test = (value: unknown) => boolean;

export const isFlag: Test = (value) => typeof value === 'boolean';

export const isNumbered: Test = (value) => isNode(value) && value > 0;

export const pairsOf =
  (isFirst: Test, isSecond: Test): Test =>
  (value) =>
    isListOf(value, (pair) => Array.isArray(pair) && isFirst(pair[0]) && isSecond(pair[1]));

export const optional =
  (test: Test): Test =>
  (value) =>
    value === undefined || test(value);

export const shaped = (tests: Readonly<Record<string, Test>>): Test => {
  const fields = Object.entries(tests);
  return (value) =>
    typeof value === 'object' &&
    value !== null &&
    fields.every(([name, test]) => test((value as Record<string, unknown>)[name]));
};

/** Null unless the text is an object with the shape that its `kind` names. */
export function parseByKind<Command>(json: string, shapes: Readonly<Record<string, Test>>): Command | null {
  const value = parseObject(json);
  const isKnown = typeof value?.kind === 'string' && Object.hasOwn(shapes, value.kind);
  return isKnown && shapes[value.kind as string]!(value) ? (value as Command) : null;
}
