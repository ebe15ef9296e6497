// Values as people read them: units, durations, rates; and how wide a text is on a terminal. Pure. `undefined`: the cluster did not tell.

const unknown = '?';

export const counted = (value: number | undefined): string =>
  value === undefined ? unknown : Math.round(value).toLocaleString('en');

/** Returns a number with its noun. `plural`: for a noun that needs more than an s. */
export const countOf = (value: number | undefined, thing: string, plural = `${thing}s`): string =>
  `${counted(value)} ${value === 1 ? thing : plural}`;

export function rateText(perSecond: number | undefined): string {
  if (perSecond === undefined) return unknown;
  const size = Math.abs(perSecond);
  return `${size > 0 && size < 10 ? perSecond.toFixed(1) : counted(perSecond)}/s`;
}

const byteUnits = ['B', 'KiB', 'MiB', 'GiB', 'TiB'] as const;

export function bytesText(bytes: number | undefined): string {
  if (bytes === undefined) return unknown;
  let [value, unit] = [bytes, 0];
  for (; value >= 1000 && unit < byteUnits.length - 1; unit++) value /= 1024;
  return `${unit > 0 && value < 10 ? value.toFixed(1) : Math.round(value)} ${byteUnits[unit]}`;
}

const timeUnits = [
  ['d', 86_400],
  ['h', 3600],
  ['min', 60],
  ['s', 1],
] as const;

/** The two largest units: `3 h 12 min`. */
export function durationText(seconds: number | null | undefined): string {
  if (seconds === undefined) return unknown;
  if (seconds === null) return '';
  const whole = Math.max(0, Math.round(seconds));
  const first = timeUnits.findIndex(([, size]) => whole >= size);
  if (first < 0) return '0 s';
  const [name, size] = timeUnits[first]!;
  const [smaller, smallerSize] = timeUnits[first + 1] ?? ['', 1];
  const rest = Math.floor((whole % size) / smallerSize);
  return `${Math.floor(whole / size)} ${name}${rest > 0 && smaller !== '' ? ` ${rest} ${smaller}` : ''}`;
}

export function millisecondsText(value: number): string {
  return value < 10
    ? `${value.toFixed(1)} ms`
    : value < 10_000
      ? `${Math.round(value)} ms`
      : durationText(value / 1000);
}

const wide =
  /[\u1100-\u115f\u2e80-\ua4cf\uac00-\ud7a3\uf900-\ufaff\ufe30-\ufe6f\uff00-\uff60\uffe0-\uffe6\u{1f300}-\u{1faff}\u{20000}-\u{3fffd}]/u;
const without = /\p{Mn}|\p{Me}|\p{Cf}/u;

/** Columns that a character takes on a terminal. */
const widthOfOne = (character: string): number => (without.test(character) ? 0 : wide.test(character) ? 2 : 1);

export function widthOf(text: string): number {
  let width = 0;
  for (const character of text) width += widthOfOne(character);
  return width;
}

/** Cuts a text that is too wide, and shows that by an ellipsis. */
export function fitted(text: string, width: number): string {
  if (widthOf(text) <= width) return text;
  let [kept, used] = ['', 0];
  for (const character of text) {
    used += widthOfOne(character);
    if (used > width - 1) break;
    kept += character;
  }
  return `${kept}…`;
}
