// The Query protocol of Amazon SNS, and its errors. Lists are `.member.N`, and maps `.entry.N`. PURE.

import { BrokerError } from '../../../base/errors.ts';
import { invalid, type Shape, type SqsError, toSqsError } from '../errors.ts';
import { escaped, inOrder, type Node, type RawRequest, readFields, xmlHeaders } from '../forms.ts';
import { forbidden } from '../message-attributes.ts';
import { type Answer, checkTexts, type Input, type Output } from '../protocol.ts';

/** Both services have `AddPermission`, so the scope of the signature decides. The links in messages have none. */
export const isSnsRequest = ({ url, header }: RawRequest): boolean =>
  header('authorization')?.includes('/sns/aws4_request') === true ||
  /(\/|%2F)sns(\/|%2F)aws4_request|[?&]Action=(ConfirmSubscription|Unsubscribe)(&|$)/i.test(url);

/** True for a visit of a `SubscribeURL`, whose token is its only proof. */
export const isConfirmation = ({ method, url }: RawRequest): boolean =>
  method === 'GET' && /[?&]Action=ConfirmSubscription(&|$)/.test(url);

/** SDKs send these as empty texts if they have no items. */
const collections = /^(Attributes|MessageAttributes|Tags|TagKeys|PublishBatchRequestEntries|AWSAccountId|ActionName)$/;

export function readSnsCall(
  request: RawRequest,
  valueBytesMax: number,
): { readonly operation: string; readonly input: Input } {
  const { operation, root } = readFields(request);
  const input = objectOf(root);
  checkTexts(input, valueBytesMax);
  return { operation, input };
}

const objectOf = ({ children }: Node): Input =>
  Object.fromEntries(
    [...children]
      .filter(([name, { text }]) => text !== '' || !collections.test(name))
      .map(([name, node]) => [name, valueIn(node)]),
  );

function valueIn(node: Node | undefined): unknown {
  if (node === undefined || node.children.size === 0) return node?.text ?? '';
  const [members, entries] = [node.children.get('member'), node.children.get('entry')];
  if (members !== undefined) return inOrder(members).map(valueIn);
  if (entries === undefined) return objectOf(node);
  return Object.fromEntries(
    inOrder(entries).map(({ children }) => [
      (children.get('key') ?? children.get('Name'))?.text ?? '',
      valueIn(children.get('value') ?? children.get('Value')),
    ]),
  );
}

const notInXml = new RegExp(forbidden, 'gu');

function xmlOf(name: string, value: unknown): string {
  if (value === undefined) return '';
  if (typeof value !== 'object' || value === null)
    return `<${name}>${escaped(`${value}`.replace(notInXml, '\ufffd'))}</${name}>`;
  const item = ([key, one]: [string, unknown]) =>
    name === 'Attributes' ? xmlOf('entry', { key, value: one }) : xmlOf(Array.isArray(value) ? 'member' : key, one);
  return `<${name}>${Object.entries(value).map(item).join('')}</${name}>`;
}

const answerOf = (status: number, name: string, inner: string, requestId: string): Answer => ({
  status,
  headers: xmlHeaders(requestId),
  body: `<${name}Response xmlns="http://sns.amazonaws.com/doc/2010-03-31/">${inner}</${name}Response>`,
});

export const writeSnsAnswer = (operation: string, output: Output, RequestId: string): Answer =>
  answerOf(200, operation, xmlOf(`${operation}Result`, output) + xmlOf('ResponseMetadata', { RequestId }), RequestId);

/** The codes that differ from those of SQS by more than its prefix. */
const codes: { readonly [S in Shape]?: string } = {
  InvalidParameterValueException: 'InvalidParameter',
  MissingRequiredParameterException: 'InvalidParameter',
  InvalidAttributeValue: 'ParameterValueInvalid',
  AccessDeniedException: 'AuthorizationError',
  ResourceNotFoundException: 'ResourceNotFound',
  OverLimit: 'SubscriptionLimitExceeded',
  RequestThrottled: 'Throttling',
  InternalFailure: 'InternalError',
};

export const invalidParameter = (reason: string): SqsError => invalid(`Invalid parameter: ${reason}`);

export function toSnsError(error: SqsError | BrokerError): Pick<SqsError, 'code' | 'status' | 'message' | 'isSenders'> {
  const own = error instanceof BrokerError ? error : null;
  if (own?.code === 'not-found') return { code: 'NotFound', status: 404, message: own.detail, isSenders: true };
  const { shape, code, status, message, isSenders } =
    own?.code === 'precondition-failed' ? invalidParameter(own.detail) : toSqsError(error);
  return { code: codes[shape] ?? code.split('.').at(-1)!, status, message, isSenders };
}

export function writeSnsError(error: SqsError | BrokerError, requestId: string): Answer {
  const { code, status, message, isSenders } = toSnsError(error);
  const fields = { Type: isSenders ? 'Sender' : 'Receiver', Code: code, Message: message };
  return answerOf(status, 'Error', xmlOf('Error', fields) + xmlOf('RequestId', requestId), requestId);
}
