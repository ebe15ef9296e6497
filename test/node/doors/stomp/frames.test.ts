// Bytes into frames, however they are cut.

import { describe, expect, it } from 'vitest';
import { stompOptions } from '../../../../node/doors/stomp/door.ts';
import { FrameReader, type Version } from '../../../../node/doors/stomp/frames.ts';
import { defaultSettings } from '../../../../node/settings/index.ts';

const options = {
  ...stompOptions(defaultSettings()),
  connectBytesMax: 300,
  headersBytesMax: 100,
  headersMax: 4,
  bodyBytesMax: 50,
};

/** Returns the frames, which must be the same for chunks of every size. */
function read(text: string | Buffer, version: Version | null = '1.2') {
  const bytes = Buffer.from(text);
  const results = Array.from({ length: bytes.length }, (_, size) => {
    const frames: unknown[] = [];
    const reader = new FrameReader(options, ({ command, headers, body, problem }) =>
      frames.push(problem?.detail ?? [command, Object.fromEntries(headers), body.toString()]),
    );
    reader.version = version;
    for (let at = 0; at < bytes.length; at += size + 1) reader.push(bytes.subarray(at, at + size + 1));
    return frames;
  });
  for (const result of results) expect(result).toEqual(results[0]);
  return results[0]!;
}

describe('a frame', () => {
  it('ends at its first NUL, unless content-length says otherwise, and heart-beats lie between frames', () => {
    expect(read('\n\r\nSEND\na:1\n\nx\n\ny\0\n\nSEND\r\ncontent-length:3\r\n\r\nü\0\0DISCONNECT\n\n\0')).toEqual([
      ['SEND', { a: '1' }, 'x\n\ny'],
      ['SEND', { 'content-length': '3' }, 'ü\0'],
      ['DISCONNECT', {}, ''],
    ]);
  });

  it('has no content-length unless it is SEND, and may have a NUL too many', () => {
    expect(read('ACK\ncontent-length:3\n\n\0\0\nABORT\n\n\0')).toEqual([
      ['ACK', { 'content-length': '3' }, ''],
      ['ABORT', {}, ''],
    ]);
  });

  it('has the first of repeated headers, empty values, and colons in values', () => {
    expect(read('SEND\nfoo:World\nfoo:Hello\ne:\nu:a:b\n\n\0')).toEqual([
      ['SEND', { foo: 'World', e: '', u: 'a:b' }, ''],
    ]);
  });

  it('has escapes from 1.1 on, and values without spaces around them in 1.0', () => {
    const text = 'SEND\na\\cb: \\n\\r\\\\n \n\n\0';
    expect(read(text)).toEqual([['SEND', { 'a:b': ' \n\r\\n ' }, '']]);
    expect(read(text, '1.0')).toEqual([['SEND', { 'a\\cb': '\\n\\r\\\\n' }, '']]);
  });

  it('has no escapes as CONNECT, and the known ones as STOMP', () => {
    expect(read('CONNECT\npasscode:a\\c:\\t\n\n\0STOMP\npasscode:a\\c:\\t\n\n\0', null)).toEqual([
      ['CONNECT', { passcode: 'a\\c:\\t' }, ''],
      ['STOMP', { passcode: 'a::\\t' }, ''],
    ]);
  });

  it.each([
    ['SEND\na:\\t\n\n\0', "the header 'a' contains the unknown escape sequence \\t"],
    ['SEND\na:\\\n\n\0', "the header 'a' contains the unknown escape sequence"],
    ['SEND\nalone\n\n\0', "the header 'alone' must have the form NAME:VALUE"],
    ['SEND\n:x\n\n\0', "the header ':x' must have the form NAME:VALUE"],
    ['SEND\ncontent-length:-1\n\n\0', "the header 'content-length' is '-1'"],
    ['SEND\ncontent-length:1\n\nü\0', 'the header counts bytes, not characters'],
    ['SEND\ncontent-length:51\n\n', 'larger than 50 bytes (stomp.body.bytes.max)'],
    [`SEND\n\n${'x'.repeat(51)}`, 'larger than 50 bytes (stomp.body.bytes.max)'],
    [`SEND\na:${'x'.repeat(100)}`, 'larger than 100 bytes (stomp.headers.bytes.max)'],
    [`SEND\n${'a:\n'.repeat(5)}\n`, 'more than 4 headers (stomp.headers.max)'],
    ['SEND\na:1\n\0', 'SEND has no empty line after its headers'],
    ['POST / HTTP/1.1\r\nHost: x\r\n\r\n', "'POST / HTTP/1.1' is not a STOMP client command"],
    [Buffer.from('SEND\na:\xfc\n\n\0', 'latin1'), "the header 'a' is not valid UTF-8"],
  ])('is the last one if it is %j', (text, problem) => {
    const bytes = Buffer.concat([Buffer.from(text), Buffer.from('ACK\n\n\0')]);
    expect(read(bytes)).toEqual([expect.stringContaining(problem)]);
  });
});
