// A small client of Redis's protocol on a real socket.

import { once } from 'node:events';
import { connect } from 'node:net';
import { encodeCommand, type Reply, replyReader, type Word } from './resp.ts';

export interface RedisSocket {
  /** Rejects if the reply is an error, or the connection ends. */
  ask(command: string | readonly Word[]): Promise<Reply>;
  /** Resolves when so many further bytes have come, which are not parsed. No command may be open. */
  skip(bytes: number): Promise<void>;
  close(): void;
}

/** `url`: redis://user:password@host:port, where the login is optional. */
export async function connectRedis(url: string): Promise<RedisSocket> {
  const { hostname, port, username, password } = new URL(url);
  const socket = connect({ host: hostname, port: Number(port || 6379), noDelay: true });
  await once(socket, 'connect');
  const due: ((reply: Reply, raw: string) => void)[] = [];
  const failAll = () => {
    for (const told of due.splice(0)) told(null, '-the connection has ended');
  };
  const read = replyReader((reply, raw) => due.shift()?.(reply, raw));
  let unparsed = 0;
  const take = (bytes: Buffer) => {
    if (unparsed <= 0) read(bytes);
    else if ((unparsed -= bytes.length) <= 0) due.shift()!(null, '');
  };
  socket.on('data', take).on('error', failAll).on('close', failAll);
  const ask: RedisSocket['ask'] = (command) =>
    new Promise((resolve, reject) => {
      due.push((reply, raw) =>
        raw[0] === '-' ? reject(new Error(`${hostname}:${port}: ${raw.slice(1).trim()}`)) : resolve(reply),
      );
      socket.write(encodeCommand(command), (error) => error && failAll());
    });
  const skip = (bytes: number) =>
    new Promise<void>((resolve, reject) => {
      unparsed = bytes;
      due.push((_, raw) => (raw === '' ? resolve() : reject(new Error(`${hostname}:${port}: ${raw.slice(1)}`))));
    });
  const close = () => void socket.destroy();
  try {
    if (password !== '') await ask(['AUTH', ...[username || 'default', password].map(decodeURIComponent)]);
  } catch (error) {
    close();
    throw error;
  }
  return { ask, skip, close };
}
