// Measures a JSON text before it is parsed. Parsed values take up to a hundred times their bytes, and deep ones overflow the stack of whatever walks
// through them. Pure.

export interface JsonBounds {
  /** Levels of objects and lists. */
  readonly depthMax: number;
  /** Values in the text. An object or a list counts as `containerValues`. */
  readonly valuesMax: number;
}

/** An empty object takes as much memory as several numbers or texts. */
const containerValues = 4;
const bytesPerPause = 64 * 1024;

const [quote, comma, listStart, backslash, listEnd, objectStart, objectEnd] = Buffer.from('",[\\]{}');

/** Returns the bound that the text exceeds, or null. Yields now and then, so that the caller can pause. The text need not be valid. */
export function* measureJson(bytes: Buffer, bounds: JsonBounds): Generator<void, keyof JsonBounds | null> {
  const measure = { at: 0, isInText: false, depth: 0, deepest: 0, values: 0 };
  for (;;) {
    advance(measure, bytes, Math.min(bytes.length, measure.at + bytesPerPause));
    if (measure.deepest > bounds.depthMax) return 'depthMax';
    if (measure.values > bounds.valuesMax) return 'valuesMax';
    if (measure.at >= bytes.length) return null;
    yield;
  }
}

/** Like `measureJson`, for texts of a few megabytes at most. */
export function exceededBound(bytes: Buffer, bounds: JsonBounds): keyof JsonBounds | null {
  for (const steps = measureJson(bytes, bounds); ;) {
    const { done, value } = steps.next();
    if (done === true) return value;
  }
}

interface Measure {
  at: number;
  isInText: boolean;
  depth: number;
  deepest: number;
  values: number;
}

function advance(measure: Measure, bytes: Buffer, end: number): void {
  let { at, isInText } = measure;
  for (; at < end; at++) {
    const byte = bytes[at];
    if (byte === quote) isInText = !isInText;
    else if (isInText) at += byte === backslash ? 1 : 0;
    else if (byte === comma) measure.values++;
    else if (byte === listEnd || byte === objectEnd) measure.depth = Math.max(0, measure.depth - 1);
    else if (byte === listStart || byte === objectStart) {
      measure.values += containerValues;
      measure.deepest = Math.max(measure.deepest, ++measure.depth);
    }
  }
  measure.at = at;
  measure.isInText = isInText;
}
