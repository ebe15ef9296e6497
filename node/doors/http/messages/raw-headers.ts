// The headers that describe a message whose body is that of an answer or a push. Pure.

import type { LeasedMessage } from '../../../broker/api.ts';
import { propertiesOf } from '../../../message/stored.ts';
import type { Description } from '../../http-kit/values.ts';
import { propertiesAsJson } from '../api/properties.ts';
import { propertiesHeader } from './incoming.ts';
import { idOf } from './message-id.ts';

/** `handle` is empty for a record of a stream. */
export function rawHeaders(
  { handle, place, message, redelivered, failures, receives }: LeasedMessage,
  properties = propertiesOf(message),
) {
  const { contentType = '' } = properties;
  return {
    'content-type': /^[\x20-\x7e]+$/.test(contentType) ? contentType : 'application/octet-stream',
    'warren-delivery': JSON.stringify({ id: idOf(place), redelivered, failures, receives }),
    [propertiesHeader]: asciiJson(propertiesAsJson(properties)),
    ...(handle !== '' && { 'warren-handle': handle }),
  };
}

const asciiJson = (value: Description): string =>
  JSON.stringify(value).replace(/[^\x20-\x7e]/g, (char) => `\\u${char.charCodeAt(0).toString(16).padStart(4, '0')}`);
