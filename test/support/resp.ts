// RESP for tests, written apart from the door's.

export type Word = string | number | Buffer;
/** Bulk strings have a character for each byte. Statuses and errors keep their mark. Maps are flat. */
export type Reply = string | number | null | Reply[];

/** A text is split at its blanks. */
export function encodeCommand(command: string | readonly Word[]): Buffer {
  const words = (typeof command === 'string' ? command.split(' ') : command).map((word) =>
    Buffer.isBuffer(word) ? word : Buffer.from(`${word}`),
  );
  const parts = words.flatMap((word) => [Buffer.from(`$${word.length}\r\n`), word, Buffer.from('\r\n')]);
  return Buffer.concat([Buffer.from(`*${words.length}\r\n`), ...parts]);
}

/** Calls `told` with each whole reply and its bytes as a text. Returns the function that takes the bytes; it throws if they are no RESP. */
export function replyReader(told: (reply: Reply, raw: string) => void): (bytes: Buffer) => void {
  const open: { readonly items: Reply[]; readonly count: number }[] = [];
  let [text, raw] = ['', ''];
  const add = (value: Reply): void => {
    const array = open.at(-1);
    if (array === undefined) {
      told(value, raw);
      raw = '';
    } else if (array.items.push(value) === array.count) add(open.pop()!.items);
  };
  return (bytes) => {
    text += bytes.toString('latin1');
    for (let end = text.indexOf('\r\n'); end >= 0; end = text.indexOf('\r\n')) {
      const [line, mark, number] = [text.slice(0, end), text[0]!, Number(text.slice(1, end))];
      if (!/^([+-][^\r\n]*|:-?\d+|[$=*%>](-1|\d+)|_)$/.test(line)) throw new Error(`no RESP: ${JSON.stringify(line)}`);
      const next = '$='.includes(mark) && number >= 0 ? end + number + 4 : end + 2;
      if (text.length < next) return;
      const body = text.slice(end + 2, next - 2);
      [raw, text] = [raw + text.slice(0, next), text.slice(next)];
      if ('+-'.includes(mark)) add(line);
      else if (mark === ':') add(number);
      else if (mark === '_' || number < 0) add(null);
      else if ('$='.includes(mark)) add(body);
      else if (number === 0) add([]);
      else open.push({ items: [], count: mark === '%' ? 2 * number : number });
    }
  };
}
