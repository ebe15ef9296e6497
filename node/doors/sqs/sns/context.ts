// The context that operations of SNS get. Types only.

import type { PushStore } from '../../door.ts';
import type { Caller, SqsContext } from '../context.ts';
import type { Input, Output } from '../protocol.ts';
import type { Signatures } from './signatures.ts';
import type { Subscriptions } from './subscriptions.ts';
import type { TopicName, Topics } from './topics.ts';

/** `settings/http.ts` explains each. */
export interface SnsOptions {
  readonly messageBytesMax: number;
  readonly subscriptionsMax: number;
  readonly windowBytes: number;
  readonly certificateUrl: string;
  readonly signsForQueues: boolean;
}

export interface SnsContext extends Pick<SqsContext, 'admin' | 'clients' | 'queues' | 'rights' | 'turns' | 'wall'> {
  readonly options: SnsOptions;
  readonly topics: Topics;
  readonly subscriptions: Subscriptions;
  readonly pushes: PushStore;
  readonly signatures: Signatures;
  /** The running writes of missing subscription records, by topic and virtual host. */
  readonly recording: Map<string, Promise<unknown>>;
  /** Returns 20 digits that rise in this process, and follow its clock. */
  nextSequence(): string;
}

/** `topic`: the one that the request names, on which the caller has the right of `access/operations.ts`. It may not exist. */
export type SnsOperations = {
  readonly [name: string]: (context: SnsContext, caller: Caller, input: Input, topic: TopicName) => Promise<Output>;
};
