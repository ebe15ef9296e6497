// The violations that the checks of a history report. Types only.

export type ViolationKind =
  /** The message was confirmed, but neither delivered nor settled. */
  | 'lost'
  /** The message was delivered, but never sent, or not in the queue. */
  | 'phantom'
  | 'corrupt'
  /** More first deliveries than attempts to publish. */
  | 'duplicate'
  /** A transaction that was refused, rolled back or never committed has published. */
  | 'uncommitted'
  /** Only some messages of a transaction exist. */
  | 'torn'
  /** A delivery count without the redelivered flag. */
  | 'flag'
  /** The message was delivered while another consumer held it. */
  | 'two holders'
  /** The message was delivered after it was settled, purged or deleted. */
  | 'back'
  | 'order'
  /** The message was delivered before its time. */
  | 'early'
  /** The message was returned though its queue existed; or delivered though it was returned. */
  | 'unroutable'
  /** Mandatory, and confirmed without a return though no queue existed. */
  | 'unreturned'
  /** The message was returned after the confirm. */
  | 'late return'
  /** "No such queue" for an existing one, or the reverse. */
  | 'existence'
  /** A get found nothing in a queue with a message. */
  | 'hidden'
  /** A purge removed more than it reported. */
  | 'purge'
  /** More deliveries count as failed than consumers can have had. */
  | 'overcounted'
  /** No answer though the channel stayed open. */
  | 'unanswered'
  /** Messages were left after the drain, or nodes report different counts. */
  | 'leftover'
  | 'divergent'
  | 'nonsense';

export interface Violation {
  readonly kind: ViolationKind;
  /** The event that shows the violation; the number of events, if the end of the history does. */
  readonly place: number;
  /** The message or queue. */
  readonly subject: string;
  readonly text: string;
}

export type ReportViolation = (kind: ViolationKind, place: number, subject: string, text: string) => void;
