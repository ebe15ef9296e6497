// The commands of Kafka's transactions, and their answers. Since machine version 25. PURE, without state.
//
// A transactional id lives in a slot: a hidden stream, whose machine decides (`slot.ts`). A participant is a partition, or the slot of a consumer
// group. It takes records and offsets only between `open` and the marker (`participant.ts`).
//
//   slot:          init ──► add ──────────────────────► end or revoke: the decision ──────────► done
//   participant:             └─► open ──► records, offsets            └─► marker (`marker.ts`) ──┘
//
// A slot counts each `add` as a step, and a transaction has the number of its first one. `open` names its step, a marker the last step of its
// transaction, and a participant opens nothing up to a marked step. So both may come twice, late and in any order, whatever the clocks of the groups say.

import { isCount, isListOf } from '../../metadata/checks.ts';
import { isFlag, optional, parseByKind, shaped, type Test } from '../../shapes.ts';

/** One life of a producer. */
export interface ProducerEpoch {
  /** The producer's id, as 8 bytes of latin1. */
  readonly producer: string;
  readonly epoch: number;
}

/** After this epoch a producer gets another id, as in Kafka. */
export const epochMax = 2 ** 15 - 2;

interface OfProducer extends ProducerEpoch {
  readonly id: string;
}
interface OfLeader {
  /** The command counts only in an entry of this term: a pipe delivers it also after its client has turned to another coordinator. */
  readonly term?: number;
}

interface Commands {
  /** Begins an epoch, and aborts what is open. */
  readonly init: OfLeader & {
    readonly id: string;
    readonly timeout: number;
    /** An unused producer id, for a new transactional id or after `epochMax`. */
    readonly spare: string;
    /** What the producer has had. Absent: it is a new one, and fences any other. */
    readonly held?: ProducerEpoch;
    readonly idsMax: number;
  };
  /** Adds participants, by uid, and begins a transaction if none is open. */
  readonly add: OfLeader &
    OfProducer & { readonly streams: readonly number[]; readonly streamsMax: number; readonly rowsMax: number };
  /** With a `number`, ends that transaction only. Without one the epoch names the transaction, and ends with it (KIP-890). */
  readonly end: OfProducer & { readonly commits: boolean; readonly number?: number; readonly spare?: string };
  /** Aborts a transaction that its producer has not ended. The epoch is then refused. */
  readonly revoke: { readonly id: string; readonly number: number };
  /** All participants have their markers. */
  readonly done: { readonly id: string; readonly number: number };
  /** Only answers whether the epoch is the present one. */
  readonly check: OfProducer;
  /** Only answers `invalid` unless markers of this transaction are still to come. */
  readonly find: { readonly producer: string; readonly number: number };
  /** For a participant. `isFirst`: no earlier transaction had this epoch, so its sequences begin at 0. */
  readonly open: ProducerState & {
    readonly slot: number;
    readonly isFirst: boolean;
    readonly rowsMax: number;
  };
}

export type TransactionCommand<Kind extends keyof Commands = keyof Commands> = {
  [One in Kind]: { readonly kind: One } & Commands[One];
}[Kind];

export type TransactionProblem =
  /** The id is not known, or belongs to another producer id. */
  | 'unknown-producer'
  | 'fenced'
  /** The transaction is in no state for this command. */
  | 'invalid'
  /** An earlier transaction is still ending: ask again. */
  | 'busy'
  /** The sender no longer leads the slot, or has seen an older state. */
  | 'not-coordinator'
  | 'too-many-ids'
  | 'too-many-partitions'
  | 'too-many-rows'
  /** Redis's consumer groups count on offsets without gaps. */
  | 'redis-groups';

/** The producer after the command, and the number and the last step of its latest transaction. */
export interface ProducerState extends ProducerEpoch {
  readonly number: number;
  readonly step: number;
  /** Milliseconds that a transaction may take. */
  readonly timeout: number;
}

export type TransactionAnswer = ProducerState | TransactionProblem;

const producer: Test = (value) =>
  typeof value === 'string' && value.length === 8 && Buffer.from(value, 'latin1').toString('latin1') === value;
const id: Test = (value) => typeof value === 'string';
const isSmall: Test = (value) => isCount(value) && value < 2 ** 32;
const [number, term] = [isCount, optional(isCount)];
const ofEpoch = { producer, epoch: Number.isSafeInteger };

export const isProducerEpoch = shaped(ofEpoch);

const shapes: { readonly [Kind in keyof Commands]: Test } = {
  init: shaped({ id, term, timeout: isSmall, spare: producer, held: optional(isProducerEpoch), idsMax: isCount }),
  add: shaped({
    ...{ id, term, ...ofEpoch },
    ...{ streams: (value) => isListOf(value, isSmall), streamsMax: isCount, rowsMax: isCount },
  }),
  end: shaped({ id, ...ofEpoch, commits: isFlag, number: optional(number), spare: optional(producer) }),
  revoke: shaped({ id, number }),
  done: shaped({ id, number }),
  check: shaped({ id, ...ofEpoch }),
  find: shaped({ producer, number }),
  open: shaped({
    ...ofEpoch,
    slot: isSmall,
    number,
    step: isCount,
    timeout: isSmall,
    isFirst: isFlag,
    rowsMax: isCount,
  }),
};

/** Null if the text is no command that this machine knows. */
export const parseTransactionCommand = (json: string): TransactionCommand | null => parseByKind(json, shapes);
