// The cluster's time, for the stamps of entries. PURE: clock readings are passed in.
//
// Each node estimates the time by its monotonic clock plus an offset. The offset begins as the wall clock's and follows it slowly: if the wall clock
// jumps, the estimate moves by at most a twentieth of the passed time, and never backwards. Nodes send each other their estimates. A stamp is the
// lower median of this node's estimate and those heard lately, one of each node, and never below the previous stamp. So of three clocks one may be wrong by any amount,
// even the leader's. A leader without any estimate from others, as after its start, does not trust its own: time then passes slowly from the last
// stamp.
//
// An estimate may arrive late, but never early. After a pause of this process all of them are late. So the highest recent estimate of each peer
// counts. Otherwise time would fall behind and then jump, and delayed messages would become due too early.
//
// State owned: this node's offset, and for each peer the offsets of its estimates to this node's monotonic clock. All times in milliseconds.

/** The offset moves by at most this share of the passed time. */
const slewShare = 0.05;
/** How fast time passes in a log whose last stamp lies in the future. */
const aheadPace = 0.5;

interface Peer {
  heardAt: number;
  /** When the present half of the fresh time began. */
  begunAt: number;
  /** The highest offset in the present half of the fresh time. */
  latest: number;
  /** The highest offset in the previous half of the fresh time. */
  earlier: number;
}

export class ClusterTime {
  readonly #freshMilliseconds: number;
  readonly #hasPeers: () => boolean;
  /** Estimate minus this node's monotonic clock. */
  #own: number;
  #readAt: number;
  readonly #peers = new Map<number, Peer>();
  #median: number;
  /** The last stamp came from a cluster of this node alone: its time goes on while the first other node has joined and was not heard yet. */
  #isOwnAgreed = false;

  /** Estimates of peers count for `freshMilliseconds` after they were heard. `hasPeers`: the cluster has other nodes. */
  constructor(now: number, wall: number, freshMilliseconds: number, hasPeers: () => boolean = () => false) {
    this.#freshMilliseconds = freshMilliseconds;
    this.#hasPeers = hasPeers;
    this.#own = wall - now;
    this.#readAt = now;
    this.#median = this.#own;
  }

  /** Call this often: the time follows the wall clock, and peers that were not heard for long are dropped. */
  tick(now: number, wall: number): void {
    const slewMax = Math.max(0, now - this.#readAt) * slewShare;
    this.#readAt = now;
    this.#own += Math.min(slewMax, Math.max(-slewMax, wall - now - this.#own));
    const agreed = this.#median;
    const isAlone = this.#peers.size === 0;
    for (const [node, { heardAt }] of this.#peers)
      if (now - heardAt > this.#freshMilliseconds) this.#peers.delete(node);
    // The last other node has left the cluster. Time continues from the agreed value, even if this node's clock is ahead.
    if (!isAlone && this.#peers.size === 0 && !this.#hasPeers()) this.#own = Math.min(this.#own, agreed);
    this.#measure();
  }

  /** A process of another node has sent its estimate. */
  heard(node: number, estimate: number, now: number): void {
    const offset = estimate - now;
    this.#isOwnAgreed = false;
    const peer = this.#peers.get(node);
    if (peer === undefined)
      this.#peers.set(node, { heardAt: now, begunAt: now, latest: offset, earlier: Number.NEGATIVE_INFINITY });
    else {
      peer.heardAt = now;
      if (now - peer.begunAt < this.#freshMilliseconds / 2) {
        // Mostly it arrived later than an earlier one, and changes nothing.
        if (offset <= peer.latest) return;
        peer.latest = offset;
      } else Object.assign(peer, { begunAt: now, latest: offset, earlier: peer.latest });
    }
    this.#measure();
  }

  /** This node's estimate, for the other nodes. */
  own(now: number): number {
    return now + this.#own;
  }

  /** The present, and `least` if that is later. `least`: by `LogTime`. */
  stamp(now: number, least: number): number {
    if (this.#peers.size === 0) {
      if (!this.#hasPeers()) this.#isOwnAgreed = true;
      else if (least > 0 && !this.#isOwnAgreed) return least;
    }
    return Math.max(least, Math.floor(now + this.#median));
  }

  #measure(): void {
    const offsets = [this.#own];
    for (const { latest, earlier } of this.#peers.values()) offsets.push(Math.max(latest, earlier));
    offsets.sort((a, b) => a - b);
    this.#median = offsets[(offsets.length - 1) >> 1]!;
  }
}

/** The time of one log while its last stamp lies in the future. */
export class LogTime {
  #last = 0;
  #seenAt = 0;

  /** Returns the lowest stamp that the log's next entry may have. `last`: the stamp of its last entry; 0: it has none. */
  least(now: number, last: number): number {
    if (last === 0) return 0;
    const slow = this.#last + Math.floor((now - this.#seenAt) * aheadPace);
    if (slow >= last) return slow;
    this.#last = last;
    this.#seenAt = now;
    return last;
  }
}
