// Writes an answer in steps, so that other clients get a turn within its long lists. The bytes are those of `Type.write`. PURE.

import type { Type } from './types.ts';
import type { MessageWriter } from './writer.ts';

/** A shorter list is written in one step. */
const longEntries = 64;

/** Yields after each entry of a long list. */
export function* writeInSteps(type: Type<unknown>, writer: MessageWriter, value: unknown): Generator<void, void> {
  const { shape } = type;
  if (shape?.kind === 'present') yield* writeInSteps(shape.type, writer, value);
  else if (shape?.kind === 'between') {
    if (writer.version >= shape.from && writer.version <= shape.to) yield* writeInSteps(shape.type, writer, value);
  } else if (shape?.kind === 'struct') {
    for (const [name, field] of shape.fields)
      yield* writeInSteps(field, writer, (value as Record<string, unknown>)[name]);
    writer.tags();
  } else if (shape?.kind === 'array' && Array.isArray(value) && value.length >= longEntries) {
    writer.length(value.length);
    for (const entry of value) yield shape.element.write(writer, entry);
  } else type.write(writer, value);
}
