// Fetches the schemas of the messages on a page, and decodes their keys and values.
//
// State owned: the results. One request is in flight at a time, so a silent registry does not use up the browser's connections to the node.

import { useEffect, useState } from 'preact/hooks';
import type { Message } from '../../../../http-answers/index.ts';
import { bytesOf, keyBytesOf } from './payload.ts';
import { ask, session } from './requests.ts';
import { createDecode, type Decode, type Decoded, notDecoded, schemaIdOf } from './wire-format.ts';

/** Null: it does not begin with a zero byte, or no registry is set. */
export type Parts = { readonly key: Decoded | null; readonly value: Decoded | null };

const results = new WeakMap<Message, Parts>();
let running = Promise.resolve();

/** `path`: of the messages' queue or topic in the API. The parts of a message are null until it is decoded. */
export function useDecoded(path: string, messages: readonly Message[]) {
  const [, setLatest] = useState<Parts | null>(null);
  /** The id of the schema that is being fetched. */
  const [awaited, setAwaited] = useState<number | null>(null);
  useEffect(() => {
    if (!session.value?.schemas) return;
    let isWanted = true;
    const decoders = new Map<number, Decode | null>();
    const decode = async (bytes: Uint8Array, size = bytes.length) => {
      if (bytes[0] !== 0) return null;
      const id = schemaIdOf(bytes);
      if (id === null) return notDecoded('the data starts with a zero byte but is too short to contain a schema ID');
      if (!decoders.has(id)) {
        setAwaited(id);
        decoders.set(id, await fetchDecode(path, id));
        setAwaited(null);
      }
      // The page handles input between two records.
      await new Promise((resolve) => setTimeout(resolve));
      return decoders.get(id)?.(bytes, size) ?? null;
    };
    const decodeAll = async () => {
      for (const message of messages) {
        if (!isWanted || results.has(message)) continue;
        const parts = {
          key: await decode(keyBytesOf(message)),
          value: await decode(bytesOf(message), message.payload_bytes),
        };
        results.set(message, parts);
        if (parts.key ?? parts.value) setLatest(parts);
      }
    };
    running = running.then(decodeAll, decodeAll);
    return () => {
      isWanted = false;
    };
  }, [path, messages]);
  return { awaited, partsOf: (message: Message): Parts => results.get(message) ?? { key: null, value: null } };
}

const fetchDecode = (path: string, id: number): Promise<Decode | null> =>
  ask(`${path}/schemas/${id}`).then(
    (schema) => schema && createDecode(id, schema),
    (error: Error) => () => notDecoded(error.message),
  );
