// The few AMQP 0-9-1 frames that the load generator sends, as bytes. Written from the specification for this program alone, so that measuring a
// broker never depends on that broker's codecs. Only `settleFrame` runs during a measurement.

export const frameHeaderBytes = 7;
export const frameEnd = 0xce;
export const frameType = { method: 1, header: 2, body: 3, heartbeat: 8 } as const;

/** Class and method id in one number, as encoded. */
export const method = {
  connectionStart: 0x000a_000a,
  connectionStartOk: 0x000a_000b,
  connectionTune: 0x000a_001e,
  connectionTuneOk: 0x000a_001f,
  connectionOpen: 0x000a_0028,
  connectionOpenOk: 0x000a_0029,
  connectionClose: 0x000a_0032,
  connectionCloseOk: 0x000a_0033,
  channelOpen: 0x0014_000a,
  channelOpenOk: 0x0014_000b,
  channelClose: 0x0014_0028,
  exchangeDeclare: 0x0028_000a,
  exchangeDeclareOk: 0x0028_000b,
  exchangeDelete: 0x0028_0014,
  exchangeDeleteOk: 0x0028_0015,
  queueDeclare: 0x0032_000a,
  queueDeclareOk: 0x0032_000b,
  queueBind: 0x0032_0014,
  queueBindOk: 0x0032_0015,
  queuePurge: 0x0032_001e,
  queuePurgeOk: 0x0032_001f,
  queueDelete: 0x0032_0028,
  basicQos: 0x003c_000a,
  basicQosOk: 0x003c_000b,
  basicConsume: 0x003c_0014,
  basicConsumeOk: 0x003c_0015,
  basicCancel: 0x003c_001e,
  basicPublish: 0x003c_0028,
  basicDeliver: 0x003c_003c,
  basicAck: 0x003c_0050,
  basicNack: 0x003c_0078,
  confirmSelect: 0x0055_000a,
  confirmSelectOk: 0x0055_000b,
} as const;

export type TableValue = string | boolean | number | Table;
export interface Table {
  readonly [name: string]: TableValue;
}

export function shortString(text: string): Buffer {
  const bytes = Buffer.from(text);
  return Buffer.concat([octet(bytes.length), bytes]);
}

export function longString(content: string | Buffer): Buffer {
  const bytes = Buffer.from(content as string);
  return Buffer.concat([uint32(bytes.length), bytes]);
}

export function octet(value: number): Buffer {
  return Buffer.from([value]);
}

export function uint16(value: number): Buffer {
  const bytes = Buffer.alloc(2);
  bytes.writeUInt16BE(value);
  return bytes;
}

export function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

export function table(fields: Table): Buffer {
  const parts: Buffer[] = [];
  for (const [name, value] of Object.entries(fields)) {
    parts.push(shortString(name));
    if (typeof value === 'string') parts.push(Buffer.from('S'), longString(value));
    else if (typeof value === 'boolean') parts.push(Buffer.from('t'), octet(Number(value)));
    else if (typeof value === 'number') parts.push(Buffer.from('I'), uint32(value));
    else parts.push(Buffer.from('F'), table(value));
  }
  return longString(Buffer.concat(parts));
}

export function frame(type: number, channel: number, payload: Buffer): Buffer {
  return Buffer.concat([octet(type), uint16(channel), uint32(payload.length), payload, octet(frameEnd)]);
}

export function methodFrame(channel: number, id: number, ...fields: Buffer[]): Buffer {
  return frame(frameType.method, channel, Buffer.concat([uint32(id), ...fields]));
}

/**
 * One persistent message: publish, header and as many body frames as `frameMax` requires. `expiration`: milliseconds in
 * digits, as in AMQP; omitted: it does not expire. `headers`: omitted: none.
 */
export function messageFrames(
  channel: number,
  to: { readonly exchange: string; readonly key: string },
  bodyBytes: number,
  frameMax: number,
  expiration?: string,
  headers?: Table,
): Buffer {
  const headersPresent = headers === undefined ? 0 : 0x2000;
  const deliveryModePresent = 0x1000;
  const expirationPresent = expiration === undefined ? 0 : 0x0100;
  const properties = [
    uint16(headersPresent | deliveryModePresent | expirationPresent),
    ...(headers === undefined ? [] : [table(headers)]),
    octet(2),
    ...(expiration === undefined ? [] : [shortString(expiration)]),
  ];
  const header = [uint16(60), uint16(0), uint32(0), uint32(bodyBytes), ...properties];
  const frames = [
    methodFrame(channel, method.basicPublish, uint16(0), shortString(to.exchange), shortString(to.key), octet(0)),
    frame(frameType.header, channel, Buffer.concat(header)),
  ];
  const bodyBytesPerFrame = frameMax - frameHeaderBytes - 1;
  for (let at = 0; at < bodyBytes; at += bodyBytesPerFrame) {
    frames.push(frame(frameType.body, channel, Buffer.alloc(Math.min(bodyBytesPerFrame, bodyBytes - at), 'a')));
  }
  return Buffer.concat(frames);
}

/** basic.ack with `multiple`: everything up to `deliveryTag`. */
export function settleFrame(channel: number, deliveryTag: number): Buffer {
  const bytes = Buffer.allocUnsafe(21);
  bytes[0] = frameType.method;
  bytes.writeUInt16BE(channel, 1);
  bytes.writeUInt32BE(13, 3);
  bytes.writeUInt32BE(method.basicAck, 7);
  bytes.writeUInt32BE(Math.floor(deliveryTag / 0x1_0000_0000), 11);
  bytes.writeUInt32BE(deliveryTag >>> 0, 15);
  bytes[19] = 1;
  bytes[20] = frameEnd;
  return bytes;
}
