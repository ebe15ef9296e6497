// What a lease and a returned message store besides the message: its history and its standing, one word each. PURE.
//
//   history:  bit 30: it was delivered before | bit 29: no client is known to have it | bits 28 and 27: marks of a session | number of failed deliveries (24 bits)
//   standing: bit 31: its time to live is in `expirations` alone | priority + 1 (9 bits), 0 if unknown | how often a consumer returned it (22 bits)
//
// Standings are stored from machine version 5 on. Before that all are 0, so that equal states have equal words, whichever version wrote them.

export const deliveryCountMax = 0xff_ffff;
export const redeliveredBit = 0x4000_0000;
/** Only in leases: those that were picked, and those in the reserve of a removed consumer. Their return counts as no failure. */
export const reservedBit = 0x2000_0000;
/** Only in leases of lasting consumers (`shard/sessions.ts`). `NewLease.deliveryCount` has them too. */
export const answeredBit = 0x1000_0000;
export const pinnedBit = 0x0800_0000;
export const sessionBits = answeredBit | pinnedBit;
export const acquiredCountMax = 0x3f_ffff;
const priorityShift = 22;
/** The message was delayed: its time to live counts from when it was due, not from its arrival. */
export const ownLifeBit = 0x8000_0000;

export const hasOwnLife = (standing: number): boolean => (standing & ownLifeBit) !== 0;

/** The standing of a message that was never returned. */
export const standingOf = (priority: number): number => (priority + 1) << priorityShift;

/** The priority that a standing tells; -1 if unknown. */
export const priorityIn = (standing: number): number => ((standing & ~ownLifeBit) >>> priorityShift) - 1;

/** How often consumers returned the message. If that was before counting began, this is the minimum that its history proves. */
export function acquiredCountOf(history: number, standing: number): number {
  const counted = standing & acquiredCountMax;
  if (counted > 0 || (history & redeliveredBit) === 0) return counted;
  return Math.min(acquiredCountMax, Math.max(1, history & deliveryCountMax));
}

/** The history of a message after its consumer has returned it. */
export function returnedHistory(history: number, failed: boolean): number {
  const count = history & deliveryCountMax;
  return redeliveredBit | (failed && count < deliveryCountMax ? count + 1 : count);
}

/** The standing of a message after its consumer has returned it. `history`: before the return. */
export function returnedStanding(history: number, standing: number): number {
  const count = acquiredCountOf(history, standing);
  return (standing & ~acquiredCountMax) | Math.min(acquiredCountMax, count + 1);
}
