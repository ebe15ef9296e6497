// How figures are written: counts in full, rates with a decimal below ten, ages in two units, and a dash for what is not known. Pure.

export type Known<T> = T | null | undefined;

export const dash = '–';

export const count = (value: Known<number>): string =>
  typeof value === 'number' ? Math.round(value).toLocaleString('en') : dash;

export function rate(value: Known<number>): string {
  if (typeof value !== 'number') return dash;
  if (value === 0) return '0';
  if (value < 0.05) return '< 0.1';
  return value < 10 ? value.toFixed(1).replace(/\.0$/, '') : count(value);
}

const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

export function byteSize(value: Known<number>): string {
  if (typeof value !== 'number') return dash;
  let size = value;
  let unit = 0;
  for (; size >= 1024 && unit < units.length - 1; unit++) size /= 1024;
  return `${unit > 0 && size < 10 ? size.toFixed(1) : Math.round(size)} ${units[unit]}`;
}

const steps = [
  { seconds: 86_400, name: 'd' },
  { seconds: 3600, name: 'h' },
  { seconds: 60, name: 'min' },
  { seconds: 1, name: 's' },
];

/** Writes a number of seconds in its two largest units. */
export function duration(seconds: Known<number>): string {
  if (typeof seconds !== 'number') return dash;
  if (seconds < 1) return '< 1 s';
  const first = steps.findIndex((step) => seconds >= step.seconds);
  const [large, small] = [steps[first]!, steps[first + 1]];
  const whole = Math.floor(seconds / large.seconds);
  const rest = small === undefined ? 0 : Math.floor((seconds - whole * large.seconds) / small.seconds);
  return rest === 0 ? `${whole} ${large.name}` : `${whole} ${large.name} ${rest} ${small!.name}`;
}

/** Writes a number in few characters, for the axes of charts. */
export function short(value: number): string {
  for (const [size, name] of [
    [1e9, 'G'],
    [1e6, 'M'],
    [1e3, 'k'],
  ] as const)
    if (value >= size) return `${Number((value / size).toFixed(2))} ${name}`;
  return `${Number(value.toFixed(2))}`;
}

/** `3 consumers`, `1 consumer`, `0 consumers`. */
export function counted(value: number, noun: string): string {
  return value === 1 ? `1 ${noun}` : `${count(value)} ${noun}s`;
}

/** `n1`, `n1 and n2`, `n1, n2, and n3`. */
const listed = (names: readonly string[]): string => new Intl.ListFormat('en').format(names);

/** `n2 is unreachable`, `n2 and n3 are unreachable`. */
export const unreachable = (nodes: readonly string[]): string =>
  `${listed(nodes)} ${nodes.length === 1 ? 'is' : 'are'} unreachable`;

/** Writes the local time of day. `at`: milliseconds since 1970. */
export const timeOfDay = (at: number): string => new Date(at).toLocaleTimeString('en-GB');
