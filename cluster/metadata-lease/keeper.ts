// The metadata's leader grants leases on the metadata, and announces the version that every node with a lease has applied.
//
//   request → ReadIndex round → its node has applied the read index → granted: a row that counts until it expires
//   visible = the lowest version applied by this node and by every node with a row
//
// State owned: pending requests, the rows of leases granted in this term, and until when leases of earlier terms may count.
//
// Invariant: once `visible(v)` was announced, in any term, no node that may route, now or later, has applied less than v. So the announcement
// stays true for ever: it needs no term, and may arrive late or from a deposed leader. Proof: v is committed, because it was applied here by the
// leader of term T. Take a lease granted by the leader of term G:
//   G > T  v is in the log of every later leader, below the first entry of its own term, and no leader returns a read index below that entry.
//          So the holder, which has applied its read index, has applied v. This needs no clock, and holds even if this leader does not know G.
//   G = T  the lease is a row here, or was granted after the announcement: then its read index is at least `visible`. A row counts from the
//          arrival of its request, the lease from the earlier sending; and the margin covers clocks that run at different rates.
//   G < T  its round was confirmed by a quorum in which some node later voted for term T. So its request was sent before this node became
//          leader, and the lease ends within its duration from then. Until then every node is assumed to hold one.
// ReadIndex gives G's leader an index at or above all that was committed when the round began; a deposed leader gets no quorum.
//
// A lease may end sooner, when its process is fenced (`fencedTo`). Let version F of the metadata record that. The process may route only while one of
// another node with a lease confirms that it hears it (`contact.ts`), and a process that has applied F no longer does. So once all possible holders of a
// lease on other nodes have applied F, the fenced process loses contact after the time for which contact counts. Possible holders include processes
// without contact, which still confirm others; and no lease is granted below F afterwards. From then on nothing waits for the leases that the fenced
// process took before F, whether it has died or not. It may route again once a version O opens its next incarnation, or no longer requires contact,
// and it has applied O itself (`metadata-lease.ts`). So it has all versions announced before O; from O on its leases count here again.
//
// A node that lags must not delay the declarations of all others: it is granted no lease until it has applied the read index of its request.

import type { Peer } from '../peers/peers.ts';
import { clockRateMargin } from './holder.ts';
import type { LeaseGrant, LeaseRequest } from './lease-wire.ts';

export interface LeaseKeeperHost {
  /** This node. */
  readonly node: number;
  readonly leaseMilliseconds: number;
  /** How long contact counts after a status was sent. */
  readonly contactMilliseconds: number;
  now(): number;
  /** Fenced nodes, each with a version of the metadata that contains the fence; only nodes that are required to have contact. */
  fenced(): ReadonlyMap<number, number>;
  /** The node of a process. Processes of one node do not confirm each other. */
  nodeOf(member: number): number;
  /** The other nodes of the cluster, connected or not. */
  peers(): Iterable<Pick<Peer, 'node' | 'incarnation' | 'metadataApplied'>>;
  /** The term in which this node leads the metadata; 0: it does not. */
  leadingTerm(): number;
  /** The version of the metadata applied here. */
  applied(): number;
  /** The highest version that any leader has announced as visible. */
  visible(): number;
  /** Asks the core for a read index. `read` is called with it if this node still leads. */
  readIndex(context: number): void;
  grant(node: number, grant: LeaseGrant): void;
  /** Announces the version to all nodes, including this one. */
  tell(visible: number): void;
}

interface Request extends LeaseRequest {
  readonly node: number;
  readonly arrivedAt: number;
  /** The commit index that the request's ReadIndex round found; null until the round has ended. */
  readIndex: number | null;
}

interface Row {
  readonly node: number;
  readonly incarnation: number;
  /** The version that this process had applied when it got the lease. */
  readonly applied: number;
  readonly until: number;
}

interface Holder {
  readonly node: number;
  /** The latest version that the node is known to have applied. */
  readonly applied: number;
  /** The version that the node had applied when it got the lease; 0 for a lease of an earlier term. */
  readonly appliedAtGrant: number;
}

/** Maximum of pending requests; a node has a handful at most. */
const requestsMax = 1_024;

export class LeaseKeeper {
  readonly #host: LeaseKeeperHost;
  #term = 0;
  /** Until this time, leases of earlier terms may count. */
  #assumedUntil = 0;
  #rows: Row[] = [];
  /** Fenced nodes that no other holder of a lease confirms any more: the version of the fence, and since when. */
  readonly #unheard = new Map<number, { readonly version: number; readonly since: number }>();
  /** Fenced nodes that have lost contact, each with the version of its fence. Declarations do not wait for their leases from before that version. */
  readonly #ended = new Map<number, number>();
  /** Pending requests, by their ReadIndex context. */
  readonly #requests = new Map<number, Request>();
  #nextContext = 1;

  constructor(host: LeaseKeeperHost) {
    this.#host = host;
  }

  requested(node: number, request: LeaseRequest): void {
    if (!this.#leads() || this.#requests.size >= requestsMax) return;
    const context = this.#nextContext++;
    this.#requests.set(context, { ...request, node, arrivedAt: this.#host.now(), readIndex: null });
    this.#host.readIndex(context);
  }

  /** A ReadIndex round has ended. `readIndex`: null if this node no longer leads. */
  read(context: number, readIndex: number | null): void {
    const request = this.#requests.get(context);
    if (request === undefined) return;
    if (readIndex === null) this.#requests.delete(context);
    else request.readIndex = readIndex;
    this.moved();
  }

  /** Called when a node has applied more, when time has passed, or when this node has become leader. */
  moved(): void {
    if (!this.#leads()) return;
    this.#grantWhatIsDue();
    const visible = this.#visible();
    if (visible > this.#host.visible()) this.#host.tell(visible);
  }

  #leads(): boolean {
    const term = this.#host.leadingTerm();
    if (term !== this.#term) {
      this.#term = term;
      this.#rows = [];
      this.#unheard.clear();
      this.#ended.clear();
      this.#requests.clear();
      // The new term is noticed a little late, which only makes this time longer.
      this.#assumedUntil = this.#host.now() + this.#countedMilliseconds;
    }
    return term !== 0;
  }

  get #countedMilliseconds(): number {
    return this.#host.leaseMilliseconds * (1 + clockRateMargin);
  }

  #grantWhatIsDue(): void {
    const now = this.#host.now();
    for (const [context, request] of this.#requests) {
      const { node, number, incarnation, arrivedAt, readIndex } = request;
      const isOver = now >= arrivedAt + this.#host.leaseMilliseconds;
      if (!isOver && (readIndex === null || this.#appliedBy(request) < readIndex)) continue;
      this.#requests.delete(context);
      if (isOver || readIndex === null) continue;
      this.#count(request);
      const visible = this.#host.visible();
      // Versions announced during the round did not take this node into account, so its lease must reach them too.
      // The lease must also reach the fences that have ended other leases: below them, its holder would confirm the fenced processes.
      const least = Math.max(readIndex, visible, ...this.#ended.values());
      this.#host.grant(node, { number, incarnation, readIndex: least, visible });
    }
  }

  /**
   * Records a granted lease. This node needs no row: it is never behind itself. A lease of an earlier process of the same node keeps its row until it
   * expires.
   */
  #count(request: Request): void {
    const { node, incarnation, arrivedAt } = request;
    if (node === this.#host.node) return;
    const isSame = (row: Row) => row.node === node && row.incarnation === incarnation;
    const until = Math.max(arrivedAt + this.#countedMilliseconds, this.#rows.find(isSame)?.until ?? 0);
    this.#rows = this.#rows.filter((row) => !isSame(row));
    this.#rows.push({ node, incarnation, applied: this.#appliedBy(request), until });
  }

  /** The latest version that the process is known to have applied. */
  #appliedBy({ node, incarnation, applied }: Pick<Row, 'node' | 'incarnation' | 'applied'>): number {
    if (node === this.#host.node) return this.#host.applied();
    for (const peer of this.#host.peers())
      if (peer.node === node && peer.incarnation === incarnation) return Math.max(applied, peer.metadataApplied);
    return applied;
  }

  #visible(): number {
    const now = this.#host.now();
    this.#rows = this.#rows.filter(({ until }) => now < until);
    this.#forgetFenced(now);
    let visible = this.#host.applied();
    for (const { node, applied, appliedAtGrant } of this.#holders(now))
      if (appliedAtGrant >= (this.#ended.get(node) ?? 0)) visible = Math.min(visible, applied);
    return visible;
  }

  /** All other nodes that may hold a lease, also those without contact: they still confirm others. A node may appear more than once. */
  *#holders(now: number): Generator<Holder> {
    if (now < this.#assumedUntil)
      for (const { node, metadataApplied } of this.#host.peers())
        yield { node, applied: metadataApplied, appliedAtGrant: 0 };
    for (const row of this.#rows) yield { node: row.node, applied: this.#appliedBy(row), appliedAtGrant: row.applied };
  }

  /** The node may route again. The ended leases of a process that a later one has replaced stay ended. */
  #countAgain(node: number, version: number): void {
    this.#ended.delete(node);
    const latest = [...this.#host.peers()].find((peer) => peer.node === node)?.incarnation ?? 0;
    this.#rows = this.#rows.filter((row) => row.node !== node || row.applied >= version || row.incarnation >= latest);
  }

  #forgetFenced(now: number): void {
    const fenced = this.#host.fenced();
    for (const [node, { version }] of this.#unheard) if (fenced.get(node) !== version) this.#unheard.delete(node);
    for (const [node, version] of this.#ended) if (fenced.get(node) !== version) this.#countAgain(node, version);
    for (const [node, version] of fenced) {
      let [mayHold, isHeard] = [false, false];
      for (const { node: holder, applied } of this.#holders(now)) {
        if (applied >= version) continue;
        if (holder === node) mayHold = true;
        else if (this.#host.nodeOf(holder) !== this.#host.nodeOf(node)) isHeard = true;
      }
      if (isHeard || !mayHold) {
        this.#unheard.delete(node);
        continue;
      }
      const since = this.#unheard.get(node)?.since ?? now;
      this.#unheard.set(node, { version, since });
      if (now - since >= this.#host.contactMilliseconds * (1 + clockRateMargin)) this.#ended.set(node, version);
    }
  }
}
