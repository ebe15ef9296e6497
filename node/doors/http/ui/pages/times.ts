// Times of messages as people read and type them: by the browser's clock. The API takes a time without a zone as UTC.

/** `2030-01-31 12:00:00`, which the fields for times take too. Sweden writes dates as ISO 8601 does. */
export const localTime = (at: number): string => new Date(at).toLocaleString('sv');

/** Adds the browser's zone to `2030-01-31 12:00`, `2030-01-31`, or `12:00` for today. Other texts stay as they are, and the node judges all. */
export function withZone(text: string): string {
  const match = /^(?:(\d{4}-\d\d-\d\d)(?:[ T]|$))?(\d\d?:\d\d(?::\d\d)?)?$/.exec(text.trim());
  if (match === null || match[0] === '') return text;
  const [, day = localTime(Date.now()).slice(0, 10), time = '00:00'] = match;
  const local = `${day}T${time.replace(/^\d:/, '0$&')}`;
  const minutes = -new Date(local).getTimezoneOffset();
  if (Number.isNaN(minutes)) return text;
  const [hours, rest] = [Math.floor(Math.abs(minutes) / 60), Math.abs(minutes) % 60].map((part) =>
    `${part}`.padStart(2, '0'),
  );
  return `${local}${minutes < 0 ? '-' : '+'}${hours}:${rest}`;
}
