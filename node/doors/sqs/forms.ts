// What the Query protocols of Amazon SQS and SNS have in common: forms whose names are paths, and texts in XML. PURE.

import { SqsError } from './errors.ts';

export interface RawRequest {
  readonly method: string;
  /** The URL as the client sent it, with the query. */
  readonly url: string;
  readonly header: (name: string) => string | undefined;
  readonly body: Buffer;
}

export interface Node {
  text?: string;
  readonly children: Map<string, Node>;
}

/** A batch of ten messages with ten attributes each has some 450 fields. */
const fieldsMax = 2_000;
const nameLengthMax = 400;
/** `PublishBatchRequestEntries.member.1.MessageAttributes.entry.1.Value.StringValue` has eight parts. */
const depthMax = 8;

/** Reads the fields of a form. Counts them first: a name and a place for each take many times the bytes of the form. */
function readForm(text: string): URLSearchParams {
  let fields = 1;
  for (let at = text.indexOf('&'); at >= 0; at = text.indexOf('&', at + 1))
    if (++fields > fieldsMax)
      throw new SqsError('SerializationException', `The request has more than ${fieldsMax} parameters.`);
  return new URLSearchParams(text);
}

export function readFields({ method, url, header, body }: RawRequest): {
  readonly operation: string;
  readonly root: Node;
} {
  const form = readForm(url.includes('?') ? url.slice(url.indexOf('?') + 1) : '');
  if (method === 'POST' && header('content-type')?.startsWith('application/x-www-form-urlencoded') === true)
    for (const [name, value] of readForm(body.toString('utf8'))) form.append(name, value);
  const operation = form.get('Action');
  if (operation === null)
    throw new SqsError(
      'UnknownOperationException',
      'The request does not specify an operation: set X-Amz-Target or Action.',
    );
  const root: Node = { children: new Map() };
  for (const [name, value] of form) {
    if (name === 'Action' || name === 'Version' || name.startsWith('X-Amz-')) continue;
    const parts = name.length > nameLengthMax ? [] : name.split('.', depthMax + 1);
    if (parts.length === 0 || parts.length > depthMax)
      throw new SqsError('SerializationException', `The parameter name ${name.slice(0, 50)}… is not valid for SQS.`);
    let node = root;
    for (const part of parts) {
      let next = node.children.get(part);
      if (next === undefined) node.children.set(part, (next = { children: new Map() }));
      node = next;
    }
    node.text = value;
  }
  return { operation, root };
}

export const inOrder = ({ children }: Node): Node[] =>
  [...children].sort(([a], [b]) => Number(a) - Number(b)).map(([, node]) => node);

export const xmlHeaders = (requestId: string) => ({ 'content-type': 'text/xml', 'x-amzn-requestid': requestId });
export const escaped = (text: string): string =>
  text.replace(/[&<>"\r]/g, (each) => `&#x${each.charCodeAt(0).toString(16)};`);
