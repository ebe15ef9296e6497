// Reads the body of a request: receives, decodes and parses it. A large body is parsed part by part, in turns: parsing it at once would block all
// clients of the node.

import type { IncomingMessage } from 'node:http';
import { BrokerError } from '../../base/errors.ts';
import { toUtf8 } from '../../base/text.ts';
import type { Turns } from '../../base/turns.ts';
import { type JsonBounds, measureJson } from './json-bounds.ts';
import { JsonParts, type Part } from './json-parts.ts';
import { badRequest, isNothing, isObject } from './values.ts';

export interface BodyLimits extends JsonBounds {
  readonly bodyBytesMax: number;
  /** Largest object, list or text in a body, or item of a list of definitions. */
  readonly valueBytesMax: number;
}

type Given = { readonly [name: string]: unknown };

/** Definitions by section name. */
export type Document = ReadonlyMap<string, Section>;
export interface Section {
  readonly isList: boolean;
  /** Null, or an empty list. */
  readonly isEmpty: boolean;
  /** Yields the items of a list, some at a time. */
  items(): AsyncIterable<readonly unknown[]>;
}

const itemsAtOnce = 100;

/** Returns an object; {} without a body. */
export async function readObject(request: IncomingMessage, limits: BodyLimits, turns: Turns): Promise<Given> {
  const bytes = decoded(await receive(request, limits.bodyBytesMax), 'the body');
  if (bytes.length === 0) return {};
  await checkBounds(bytes, 'the body', limits, turns);
  if (bytes.length <= limits.valueBytesMax) return parseWhole(bytes, turns);
  return parseFields(bytes, limits, turns);
}

/** Returns a list that is a field of an object: `{"messages": […]}`. Its items may be long because of their payloads. `checkCount` throws for too many. */
export async function parseItems(
  given: Buffer,
  name: string,
  checkCount: (count: number) => void,
  limits: BodyLimits,
  turns: Turns,
): Promise<unknown[]> {
  const bytes = decoded(given, 'the body');
  await checkBounds(bytes, 'the body', limits, turns);
  if (bytes.length <= limits.valueBytesMax) {
    const list = parseWhole(bytes, turns)[name];
    if (!Array.isArray(list)) throw badRequest(`${name} must be a list`);
    checkCount(list.length);
    if (!list.some(hasJsonPayload) || !mayBeRounded(bytes)) return list;
  }
  const parts = new JsonParts(bytes, turns, 'the body');
  const list = new Map(await parts.fields(limits.valueBytesMax)).get(name);
  if (list === undefined || !parts.isList(list)) throw badRequest(`${name} must be a list`);
  const items: unknown[] = [];
  for await (const some of parts.items(list, itemsAtOnce))
    for (const item of some) {
      checkCount(items.length + 1);
      const own = bytes.subarray(item.start, item.end);
      if (turns.isOver) await turns.next();
      const whole = own.length > limits.valueBytesMax ? undefined : parts.parse(item);
      const isInParts = whole === undefined || (hasJsonPayload(whole) && mayBeRounded(own));
      items.push(isInParts ? await parseFields(own, limits, turns) : whole);
    }
  return items;
}

/** Parses a long object. Only the text of a message's `payload` may have any length. Any other payload stays a `Buffer` if parsing could round its numbers. */
async function parseFields(bytes: Buffer, limits: BodyLimits, turns: Turns): Promise<Given> {
  const parts = new JsonParts(bytes, turns, 'the body');
  const value: Record<string, unknown> = Object.create(null);
  for (const [name, part] of await parts.fields(limits.valueBytesMax)) {
    const isText = parts.isText(part);
    if (name !== 'payload' || !isText) checkSize(part, name, limits);
    if (turns.isOver) await turns.next();
    value[name] = parts.parse(part);
    const sent = bytes.subarray(part.start, part.end);
    if (name === 'payload' && !isText && mayBeRounded(sent)) value[name] = Buffer.from(`${sent}`.trim());
  }
  return value;
}

const hasJsonPayload = (item: unknown): boolean => isObject(item) && typeof item.payload !== 'string';

/** True if JSON may have a number that no double holds: one with many digits, or a large exponent. */
const mayBeRounded = (json: Buffer): boolean =>
  /(^|[:,[\s])-?([\d.]{16}|[\d.]{1,15}[eE][+-]?\d{3})/.test(json.toString('latin1'));

/** Reads definitions as JSON, or from the field `file` of a form. */
export async function readDocument(request: IncomingMessage, limits: BodyLimits, turns: Turns): Promise<Document> {
  const received = await receive(request, limits.bodyBytesMax);
  const type = request.headers['content-type'] ?? '';
  const isForm = /^multipart\/form-data\b/i.test(type);
  const what = isForm ? 'the file' : 'the body';
  return parseDocument(isForm ? await fileOf(received, type, turns) : received, what, limits, turns);
}

/** `what`: names the bytes in errors. */
export async function parseDocument(given: Buffer, what: string, limits: BodyLimits, turns: Turns): Promise<Document> {
  const bytes = decoded(given, what);
  if (bytes.toString('latin1', 0, 1024).trim() === '')
    throw badRequest(`${what} is empty: definitions must be a JSON object`);
  await checkBounds(bytes, what, limits, turns);
  const parts = new JsonParts(bytes, turns, what);
  // RabbitMQ 3.10 takes such commas, so files that were written by hand have them.
  await parts.dropLastCommas();
  return sectionsOf(parts, limits, turns);
}

async function sectionsOf(parts: JsonParts, limits: BodyLimits, turns: Turns): Promise<Document> {
  const byName = new Map<string, Part[]>();
  for (const [name, part] of await parts.fields(limits.valueBytesMax)) {
    if (!byName.has(name)) byName.set(name, []);
    byName.get(name)!.push(part);
  }
  const sections = new Map<string, Section>();
  for (const [name, all] of byName) sections.set(name, await sectionOf(name, all, parts, limits, turns));
  return sections;
}

/** `all`: files that were joined by hand have a section more than once. */
async function sectionOf(
  name: string,
  all: readonly Part[],
  parts: JsonParts,
  limits: BodyLimits,
  turns: Turns,
): Promise<Section> {
  const isList = all.every((part) => parts.isList(part));
  // Fields that are not lists are short: versions, notes.
  let isEmpty = !isList;
  for (const part of isList ? [] : all) {
    if (turns.isOver) await turns.next();
    checkSize(part, name, limits);
    isEmpty &&= isNothing(parts.parse(part));
  }
  if (isList) isEmpty = (await parts.items(all[0]!, 1).next()).done === true && all.length === 1;
  return {
    isList,
    isEmpty,
    async *items() {
      if (!isList) return;
      let count = 0;
      for (const part of all)
        for await (const some of parts.items(part, itemsAtOnce)) {
          const items: unknown[] = [];
          for (const item of some) {
            if (turns.isOver) await turns.next();
            checkSize(item, `${name}[${count++}]`, limits);
            items.push(parts.parse(item));
          }
          yield items;
        }
    },
  };
}

async function checkBounds(bytes: Buffer, what: string, bounds: JsonBounds, turns: Turns): Promise<void> {
  const steps = measureJson(bytes, bounds);
  let step = steps.next();
  for (; step.done !== true; step = steps.next()) if (turns.isOver) await turns.next();
  if (step.value === 'depthMax')
    throw badRequest(`${what} is nested deeper than ${bounds.depthMax} levels (http.body.depth.max)`);
  if (step.value === 'valuesMax')
    throw new BrokerError(
      'content-too-large',
      `${what} has more than ${bounds.valuesMax} JSON values (http.body.values.max): split it into smaller requests. Each object or list counts as four values`,
    );
}

function checkSize({ start, end }: Part, what: string, { valueBytesMax }: BodyLimits): void {
  if (end - start > valueBytesMax)
    throw new BrokerError('content-too-large', `${what} has more than ${valueBytesMax} bytes (http.value.bytes.max)`);
}

function parseWhole(bytes: Buffer, turns: Turns): Given {
  const value = new JsonParts(bytes, turns, 'the body').parseWhole();
  if (!isObject(value)) throw badRequest('the body must be an object');
  return value;
}

function decoded(bytes: Buffer, what: string): Buffer {
  const result = toUtf8(bytes);
  if (!result.ok) throw badRequest(`${what} cannot be read: ${result.error}`);
  return result.value;
}

/** Limits the bytes of many bodies together. */
export class BodyMemory {
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns false, and takes nothing, if there is no room. */
  take(bytes: number): boolean {
    if (this.#bytes + bytes > this.#bytesMax) return false;
    this.#bytes += bytes;
    return true;
  }
  free(bytes: number): void {
    this.#bytes -= bytes;
  }
}

/**
 * Reads the whole body, even if it is too large: most clients read no answer before they have sent everything. The server's own timeout limits this.
 * `memory`: the caller frees the bytes of the returned body.
 */
export function receive(request: IncomingMessage, bytesMax: number, memory: BodyMemory | null = null): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const pieces: Buffer[] = [];
    let bytes = 0;
    let problem: BrokerError | null = null;
    const refuse = (error: BrokerError) => {
      problem = error;
      pieces.length = 0;
      memory?.free(bytes);
    };
    const brokeOff = () => {
      if (problem === null) refuse(badRequest('the request was aborted before its body was complete'));
      reject(problem);
    };
    if (request.readableEnded) return resolve(Buffer.alloc(0));
    if (request.destroyed) return brokeOff();
    request.on('data', (piece: Buffer) => {
      if (problem !== null) return;
      if (bytes + piece.length > bytesMax)
        return refuse(
          new BrokerError('content-too-large', `the request has more than ${bytesMax} bytes (http.body.bytes.max)`),
        );
      if (memory?.take(piece.length) === false)
        return refuse(
          new BrokerError(
            'too-many-requests',
            'this node is receiving data faster than it can store it: try again later',
          ),
        );
      bytes += piece.length;
      pieces.push(piece);
    });
    request.on('end', () => {
      request.off('close', brokeOff);
      if (problem !== null) reject(problem);
      else resolve(pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces));
    });
    request.on('error', () => {});
    request.on('close', brokeOff);
  });
}

/** Returns the field `file` of a form (RFC 7578), or its only field. */
async function fileOf(form: Buffer, type: string, turns: Turns): Promise<Buffer> {
  const [, quoted, plain] = /;\s*boundary=(?:"([^"]+)"|([^;\s]+))/i.exec(type) ?? [];
  const boundary = quoted ?? plain;
  if (boundary === undefined) throw badRequest('the multipart content type must specify a boundary');
  const line = Buffer.from(`--${boundary}`, 'latin1');
  let only: Buffer | null = null;
  for (let at = form.indexOf(line), count = 1; at >= 0; count++) {
    if (turns.isOver) await turns.next();
    const start = at + line.length;
    const next = form.indexOf(`\r\n--${boundary}`, start, 'latin1');
    const headEnd = form.indexOf('\r\n\r\n', start);
    if (next < 0 || headEnd < 0 || headEnd > next) break;
    const head = form.toString('utf8', start, headEnd);
    const [, name = ''] = /^content-disposition:.*?;\s*name="?([^";\r\n]*)/im.exec(head) ?? [];
    const value = form.subarray(Math.min(headEnd + 4, next), next);
    if (name === 'file') return value;
    only = count === 1 ? value : null;
    at = next + 2;
  }
  if (only === null) throw badRequest('the form has no field "file"');
  return only;
}
