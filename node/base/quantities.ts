// Reads times, ages and sizes as people type them, for all commands, HTTP routes and settings. Pure.
//
// A reader never guesses. For a text with two meanings it returns the problem, in words that continue "NAME is 'TEXT', and …". For a text that is
// not of its kind at all it returns null. A time without a zone is UTC, on every machine.

/** A value, the problem with a text, or null. */
export type Reading = number | string | null;

export const sizesAllowed = 'a size such as 500000, 1.5GB or 2GiB';
export const agesAllowed = 'an age such as 90m, 1h30m or 7d';
export const timesAllowed = 'a time such as 2030-01-31T12:00Z, or an age such as 2h';

/** Bytes by unit, without its B. As in RabbitMQ and Kubernetes, G is 10⁹ and Gi is 2³⁰; capitals do not count. */
const sizeUnits: ReadonlyMap<string, number> = new Map([
  ['', 1],
  ...['k', 'm', 'g', 't'].flatMap((unit, at): [string, number][] => [
    [unit, 1000 ** (at + 1)],
    [`${unit}i`, 1024 ** (at + 1)],
  ]),
]);

/** Reads a number of bytes: `500000`, `500MB`, `2 GiB`, `1.5g`. Null: it is none. */
export function readSize(text: string): number | null {
  const [, digits = '', part = '', unit = ''] = /^([0-9]{1,16})(\.[0-9]{1,3})? ?([a-z]*)$/i.exec(text) ?? [];
  const factor = sizeUnits.get(unit.toLowerCase().replace(/b$/, ''));
  // "1.234" alone may be 1234.
  if (digits === '' || factor === undefined || (part !== '' && factor === 1)) return null;
  const bytes = Math.round(Number(digits + part) * factor);
  return Number.isSafeInteger(bytes) ? bytes : null;
}

const [second, minute, hour, day] = [1000, 60_000, 3_600_000, 86_400_000] as const;
const [month, year] = [30 * day, 365 * day];
/** Capitals do not count, except that `M` is a month, as in RabbitMQ. */
const ageUnits: readonly (readonly [names: RegExp, milliseconds: number])[] = [
  [/^(y|yrs?|years?)$/i, year],
  [/^M$/, month],
  [/^(mo|months?)$/i, month],
  [/^(w|weeks?)$/i, 7 * day],
  [/^(d|days?)$/i, day],
  [/^(h|hrs?|hours?)$/i, hour],
  [/^(m|mins?|minutes?)$/i, minute],
  [/^(s|secs?|seconds?)$/i, second],
  [/^(ms|milliseconds?)$/i, 1],
];
/** No time or age is longer. Patterns run on short texts only. */
const lengthMax = 100;

/** Reads an age or a duration as milliseconds: `7d`, `2H`, `1h30m`, `1.5 hours`. */
export function readAge(text: string): Reading {
  if (text.length > lengthMax) return null;
  if (/^\d+$/.test(text)) return `the unit is missing: write ${text}s, ${text}m, ${text}h or ${text}d`;
  if (!/^(\d+(\.\d+)? ?[a-z]+ ?)+$/i.test(text)) return null;
  const terms = Array.from(text.matchAll(/([\d.]+) ?([a-z]+)/gi), ([, count = '', name = '']) => ({
    count: Number(count),
    name,
    unit: ageUnits.find(([names]) => names.test(name))?.[1] ?? 0,
  }));
  if (terms.some(({ unit }) => unit === 0)) return null;
  // `1H30M` means minutes to most people, and `1y6m` months.
  const isAmbiguous = ({ name, unit }: (typeof terms)[number], at: number) =>
    /^m$/i.test(name) &&
    (unit === month
      ? terms.some((other) => other.unit < day)
      : terms[at - 1]?.unit === year || (terms[at + 1]?.unit ?? 0) >= day);
  if (terms.some(isAmbiguous)) return 'the unit could mean months or minutes: write mo or min';
  const milliseconds = terms.reduce((sum, { count, unit }) => sum + count * unit, 0);
  return Math.min(Math.round(milliseconds), Number.MAX_SAFE_INTEGER);
}

/** Returns an age as `x-max-age` takes it, in the typed unit if it has one: declarations are compared by their text. Null: it is no whole seconds. */
export function maxAgeOf(text: string, milliseconds: number): string | null {
  const units = Object.entries({ Y: year, M: month, D: day, h: hour, m: minute, s: second });
  const count = Number(/^\d+/.exec(text)?.[0]);
  const [name, unit = 1] =
    units.find(([, size]) => count * size === milliseconds) ??
    units.slice(2).find(([, size]) => milliseconds % size === 0) ??
    [];
  return name === undefined || milliseconds === 0 ? null : `${milliseconds / unit}${name}`;
}

/** Returns the time that a number may stand for, as seconds or milliseconds since 1970; null unless that is between 2001 and 2103. */
export function epochOf(number: number): number | null {
  return [number, number * second].find((time) => time >= 1e12 && time < 4.2e12) ?? null;
}

/**
 * Reads a time as milliseconds since 1970: a date with or without a time and a zone, seconds or milliseconds since 1970, `now`, or an age
 * (`2h`, `2h ago`, `-2h`), which counts back from `now`.
 */
export function readTime(text: string, now: number): Reading {
  if (text.length > lengthMax) return null;
  if (text === 'now') return now;
  if (/^@?\d{10,13}$/.test(text)) return epochOf(Number(text.replace('@', '')));
  // 3600 is meant as seconds rather than as a year.
  if (/^(?!19[7-9]|20)\d{4}$/.test(text)) return readAge(text);
  const date = readIsoTime(text) ?? readWrittenTime(text);
  if (date !== null) return date;
  if (/^\d\d?[./]\d\d?[./]\d{2,4}\b/.test(text))
    return 'the order of day and month is ambiguous: use the format 2030-01-31';
  if (/^\d\d?:\d\d/.test(text)) return 'the date is missing: use the format 2030-01-31T12:00';
  const age = readAge(text.replace(/^-| ago$/, ''));
  return typeof age === 'number' ? Math.max(0, now - age) : age;
}

const noSuchTime = 'this date or time does not exist';
const isoPattern =
  /^(\d{4})(?:-(\d\d)(?:-(\d\d)(?:[T ](\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?)? ?(?:Z|UTC|GMT)?(?:([+-])(\d\d):?(\d\d)?)?)?)?$/i;

function readIsoTime(text: string): Reading {
  const found = isoPattern.exec(text);
  if (found === null) return null;
  const [, years, months = '01', days = '01', hours = '0', minutes = '00', seconds = '00', part = '0', ...zone] = found;
  const [sign, zoneHours = '00', zoneMinutes = '00'] = zone;
  const date = `${years}-${months}-${days}`;
  const clock = `${hours.padStart(2, '0')}:${minutes}:${seconds}.${part.padEnd(3, '0').slice(0, 3)}`;
  const time = Date.parse(`${date}T${clock}${sign ?? '+'}${zoneHours}:${zoneMinutes}`);
  // `Date` takes 30 February for a day in March.
  return Number.isNaN(time) || new Date(date).getUTCDate() !== Number(days) ? noSuchTime : time;
}

const zonePattern = /\b(UTC?|GMT|[ECMP][SD]T)\b|\dZ$|:\d\d ?[+-]\d/i;

/** Other forms that begin with the year or name the month, as `date` and mail write them: `Mon, 28 Dec 2026 10:00:00 +0100`. */
function readWrittenTime(text: string): Reading {
  const isDate = /^\d{4}[-/]\d\d?[-/]\d|\b(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)/i.test(text);
  if (!isDate || !/\b\d{4}\b/.test(text)) return null;
  const time = Date.parse(zonePattern.test(text) ? text : `${text} UTC`);
  if (Number.isNaN(time)) return null;
  const date = text.replace(
    /\d\d?:\d\d[\d:.]*( ?[AP]M)?( ?[+-][\d:]+)?|\b(UTC?|GMT|[ECMP][SD]T)\b[-+\d:]*|\(.*\)|Z$/gi,
    '',
  );
  const days = new Date(`${date} UTC`).getUTCDate();
  const numbers = (date.match(/\b\d\d?\b/g) ?? ['1']).map(Number);
  return numbers.at(-1) === days ? time : noSuchTime;
}

/** Reads the header Retry-After (RFC 9110, 10.2.3), which has seconds or a date. Returns the milliseconds from `now`; 0 for any other text. */
export function readRetryAfter(text: string, now: number): number {
  if (/^\d+(\.\d+)?$/.test(text)) return Number(text) * 1000;
  const milliseconds = text.endsWith('GMT') ? Date.parse(text) - now : 0;
  return Number.isNaN(milliseconds) ? 0 : Math.max(milliseconds, 0);
}
