// The two protocols of Amazon SQS: JSON, and the older Query protocol with forms and XML. Requests become an operation with its input, as the JSON
// protocol writes it; results and errors become answers. PURE.

import type { IncomingMessage } from 'node:http';
import { exceededBound, type JsonBounds } from '../http-kit/json-bounds.ts';
import { LongText } from '../http-kit/long-text.ts';
import { invalid, SqsError } from './errors.ts';
import { escaped, inOrder, type Node, type RawRequest, readFields, xmlHeaders } from './forms.ts';

export type { RawRequest };
export type Input = { readonly [name: string]: unknown };
export type Output = { readonly [name: string]: unknown };

export interface Call {
  readonly operation: string;
  readonly input: Input;
  /** Texts of the answer must have no characters that XML does not know. */
  readonly isXml: boolean;
  /** Writes an answer: its type and text. */
  readonly write: (output: Output, requestId: string) => Answer;
}

export interface Answer {
  readonly status: number;
  readonly headers: { readonly [name: string]: string };
  /** The text of the answer, in pieces if it has long texts, which take more than a turn of the event loop. */
  readonly body: string | Iterable<string>;
}

export interface ErrorAnswer extends Answer {
  readonly body: string;
}

const targetPrefix = 'AmazonSQS.';

/** True for requests to SQS on a port that also serves others. `query`: without its question mark. */
export function isSqsRequest({ method, headers }: Pick<IncomingMessage, 'method' | 'headers'>, query: string): boolean {
  if (headers['x-amz-target'] !== undefined) return true;
  const isSigned = headers.authorization?.startsWith('AWS4-') === true;
  const isForm = headers['content-type']?.startsWith('application/x-www-form-urlencoded') === true;
  return (method === 'POST' && isSigned && isForm) || /(^|&)Action=[A-Z]\w+(&|$)/.test(query);
}

export interface CallLimits extends JsonBounds {
  /** Longest text that is no part of a message. */
  readonly valueBytesMax: number;
}

export function readCall(request: RawRequest, limits: CallLimits): Call {
  const target = request.header('x-amz-target');
  const call = target === undefined ? readQuery(request) : readJson(target, request.body, limits);
  checkTexts(call.input, limits.valueBytesMax);
  return call;
}

/** Operations split, parse and quote texts. Only the parts of a message, which have a limit of their own, may be long. */
export function checkTexts(input: object, bytesMax: number): void {
  for (const [name, value] of Object.entries(input)) {
    if (name === 'MessageBody' || name === 'Message' || name === 'MessageAttributes') continue;
    if (typeof value === 'object' && value !== null) checkTexts(value, bytesMax);
    else if (Buffer.byteLength(`${name}${value}`) > bytesMax)
      throw invalid(`The parameter ${name} is longer than ${bytesMax} bytes (http.value.bytes.max).`);
  }
}

/** Writes an error in the protocol of its request. */
export const writeAnyError = (request: RawRequest, error: SqsError, requestId: string): ErrorAnswer =>
  request.header('x-amz-target') === undefined ? xmlError(error, requestId) : jsonError(error, requestId);

// -- JSON --

const jsonType = 'application/x-amz-json-1.0';

function readJson(target: string, body: Buffer, bounds: JsonBounds): Call {
  if (!target.startsWith(targetPrefix))
    throw new SqsError('UnknownOperationException', `${target} is not an SQS operation.`);
  const exceeded = exceededBound(body, bounds);
  if (exceeded !== null) {
    const what = { depthMax: 'levels (http.body.depth.max)', valuesMax: 'values (sqs.request.values.max)' }[exceeded];
    throw new SqsError('SerializationException', `The body has more than ${bounds[exceeded]} ${what}.`);
  }
  let input: unknown;
  try {
    input = body.length === 0 ? {} : JSON.parse(body.toString('utf8'));
  } catch {
    throw new SqsError('SerializationException', 'The body is not valid JSON.');
  }
  if (typeof input !== 'object' || input === null || Array.isArray(input))
    throw new SqsError('SerializationException', 'The body must be a JSON object.');
  return {
    operation: target.slice(targetPrefix.length),
    input: input as Input,
    isXml: false,
    write: (output, requestId) => {
      const body = isEmpty(output)
        ? ''
        : hasLongText(output)
          ? jsonOf(withoutEmpty(output))
          : JSON.stringify(withoutEmpty(output));
      return { status: 200, headers: jsonHeaders(requestId), body };
    },
  };
}

const jsonHeaders = (requestId: string) => ({ 'content-type': jsonType, 'x-amzn-requestid': requestId });

const jsonError = (error: SqsError, requestId: string): ErrorAnswer => ({
  status: error.status,
  headers: {
    ...jsonHeaders(requestId),
    'x-amzn-query-error': `${error.code};${error.isSenders ? 'Sender' : 'Receiver'}`,
  },
  body: JSON.stringify(error.body),
});

/** True if the body of a message is a `LongText`, which no other text of an answer can be. */
const hasLongText = ({ Messages }: Output): boolean =>
  Array.isArray(Messages) && Messages.some(({ Body }: Output) => Body instanceof LongText);

/** Yields JSON piece by piece. */
function* jsonOf(value: unknown): Generator<string> {
  if (value instanceof LongText) {
    yield '"';
    for (const piece of value.pieces()) yield JSON.stringify(piece).slice(1, -1);
    yield '"';
  } else if (typeof value === 'object' && value !== null) {
    const isList = Array.isArray(value);
    let before = isList ? '[' : '{';
    for (const [name, item] of Object.entries(value)) {
      yield isList ? before : `${before}${JSON.stringify(name)}:`;
      yield* jsonOf(item);
      before = ',';
    }
    yield isList ? ']' : '}';
  } else yield JSON.stringify(value);
}

/** Empty lists and objects are left out, as by the service. */
const withoutEmpty = (output: Output): Output =>
  Object.fromEntries(
    Object.entries(output).filter(([, value]) => typeof value !== 'object' || value === null || !isEmpty(value)),
  );
const isEmpty = (value: object): boolean => Object.keys(value).length === 0;

// -- Query --

/** Lists of the Query protocol, by the name that their parameters begin with. `map`: pairs of Name (or Key) and Value. */
const lists: { readonly [prefix: string]: { readonly name: string; readonly kind: 'texts' | 'map' | 'objects' } } = {
  Attribute: { name: 'Attributes', kind: 'map' },
  AttributeName: { name: 'AttributeNames', kind: 'texts' },
  MessageSystemAttributeName: { name: 'MessageSystemAttributeNames', kind: 'texts' },
  MessageAttributeName: { name: 'MessageAttributeNames', kind: 'texts' },
  MessageAttribute: { name: 'MessageAttributes', kind: 'map' },
  MessageSystemAttribute: { name: 'MessageSystemAttributes', kind: 'map' },
  Tag: { name: 'Tags', kind: 'map' },
  TagKey: { name: 'TagKeys', kind: 'texts' },
  AWSAccountId: { name: 'AWSAccountIds', kind: 'texts' },
  ActionName: { name: 'Actions', kind: 'texts' },
  SendMessageBatchRequestEntry: { name: 'Entries', kind: 'objects' },
  DeleteMessageBatchRequestEntry: { name: 'Entries', kind: 'objects' },
  ChangeMessageVisibilityBatchRequestEntry: { name: 'Entries', kind: 'objects' },
};

function readQuery(request: RawRequest): Call {
  const { operation, root } = readFields(request);
  const path = request.url.split('?')[0]!;
  const input = objectOf(root);
  const queueUrl = input.QueueUrl ?? (path.split('/').filter(Boolean).length === 2 ? path : undefined);
  return {
    operation,
    isXml: true,
    input: queueUrl === undefined ? input : { ...input, QueueUrl: queueUrl },
    write: (output, requestId) => xmlAnswer(operation, output, requestId),
  };
}

function objectOf({ children }: Node): Input {
  // A name may be `__proto__`: it is set as any other.
  return Object.fromEntries(
    [...children].map(([name, node]) => {
      const list = Object.hasOwn(lists, name) ? lists[name] : undefined;
      if (list === undefined) return [name, node.children.size > 0 ? objectOf(node) : (node.text ?? '')];
      if (list.kind === 'map') return [list.name, mapOf(node)];
      return [list.name, inOrder(node).map((item) => (list.kind === 'texts' ? (item.text ?? '') : objectOf(item)))];
    }),
  );
}

function mapOf(node: Node): Input {
  const entries = inOrder(node).map((item) => {
    const value = item.children.get('Value');
    const name = (item.children.get('Name') ?? item.children.get('Key'))?.text ?? '';
    return [name, value === undefined || value.children.size === 0 ? (value?.text ?? '') : objectOf(value)];
  });
  return Object.fromEntries(entries);
}

/** Names of repeated elements, by the member of the output that they come from. */
const elements: { readonly [member: string]: string } = {
  QueueUrls: 'QueueUrl',
  queueUrls: 'QueueUrl',
  Messages: 'Message',
  Failed: 'BatchResultErrorEntry',
  Results: 'ListMessageMoveTasksResultEntry',
};
/** Maps: the element of a pair, and the name of its key. */
const maps: { readonly [member: string]: readonly [element: string, key: string] } = {
  Attributes: ['Attribute', 'Name'],
  MessageAttributes: ['MessageAttribute', 'Name'],
  Tags: ['Tag', 'Key'],
};

function xmlAnswer(operation: string, output: Output, requestId: string): Answer {
  const pieces = xmlPieces(operation, output, requestId);
  const body = hasLongText(output) ? pieces : [...pieces].join('');
  return { status: 200, headers: xmlHeaders(requestId), body };
}

function* xmlPieces(operation: string, output: Output, requestId: string): Generator<string> {
  yield `<?xml version="1.0"?><${operation}Response xmlns="http://queue.amazonaws.com/doc/2012-11-05/">`;
  if (!isEmpty(output)) yield* element(`${operation}Result`, output, operation);
  yield `<ResponseMetadata><RequestId>${requestId}</RequestId></ResponseMetadata></${operation}Response>`;
}

function* xmlOf(output: Output, operation: string): Generator<string> {
  for (const [member, value] of Object.entries(output)) {
    const map = maps[member];
    if (map !== undefined) {
      for (const [key, item] of Object.entries(value as Input)) {
        yield `<${map[0]}><${map[1]}>${escaped(key)}</${map[1]}>`;
        yield* element('Value', item, operation);
        yield `</${map[0]}>`;
      }
      continue;
    }
    const name = member === 'Successful' ? `${operation}ResultEntry` : (elements[member] ?? member);
    for (const item of Array.isArray(value) ? value : [value]) yield* element(name, item, operation);
  }
}

function* element(name: string, value: unknown, operation: string): Generator<string> {
  yield `<${name}>`;
  if (value instanceof LongText) for (const piece of value.pieces()) yield escaped(piece);
  else if (typeof value === 'object' && value !== null) yield* xmlOf(value as Output, operation);
  else yield escaped(`${value}`);
  yield `</${name}>`;
}

const xmlError = (error: SqsError, requestId: string): ErrorAnswer => ({
  status: error.status,
  headers: xmlHeaders(requestId),
  body: `<?xml version="1.0"?><ErrorResponse xmlns="http://queue.amazonaws.com/doc/2012-11-05/"><Error><Type>${
    error.isSenders ? 'Sender' : 'Receiver'
  }</Type><Code>${error.code}</Code><Message>${escaped(error.message)}</Message><Detail/></Error><RequestId>${requestId}</RequestId></ErrorResponse>`,
});
