// Calls between the nodes that take part in a backup. A `BackupError` of the called node reaches the caller, with that node's name. No state.

import type { MetadataView } from '../machine/metadata-types.ts';
import type { Questions } from '../questions/questions.ts';
import { BackupError } from './api.ts';

type Outcome<Value> = { readonly value: Value } | Pick<BackupError, 'code' | 'message'>;

export interface CallsContext {
  readonly questions: Pick<Questions, 'ask' | 'answer'>;
  readonly metadata: Pick<MetadataView, 'member'>;
}

export type Call<Request, Value> = (node: number, request: Request, milliseconds: number) => Promise<Value>;

/** Serves calls of this name on this node, and returns the function that makes such a call. Requests and values must be JSON. */
export function defineCall<Request, Value>(
  { questions, metadata }: CallsContext,
  name: string,
  serve: (request: Request) => Value | Promise<Value>,
): Call<Request, Value> {
  questions.answer(name, async (request): Promise<Outcome<Value | null>> => {
    try {
      return { value: (await serve(request as Request)) ?? null };
    } catch (error) {
      if (!(error instanceof BackupError)) throw error;
      return { code: error.code, message: error.message };
    }
  });
  return async (node, request, milliseconds) => {
    const { answers, missing } = await questions.ask(name, request, { nodes: [node], milliseconds });
    const message =
      missing[0]?.reason === 'older'
        ? 'the node runs an older release: upgrade all nodes first'
        : 'the node is not responding';
    const outcome = (answers[0]?.value as Outcome<Value> | undefined) ?? { code: 'unavailable', message };
    if ('value' in outcome) return outcome.value;
    throw new BackupError(outcome.code, `node ${metadata.member(node)?.name ?? node}: ${outcome.message}`);
  };
}
