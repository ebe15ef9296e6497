// Finds the queues of dead letters and of the other messages that a shard passes on, by the metadata here. Makes the message that they store.
//
// State owned, for the process: the time that selectors have taken since the last tick, and the ways of the last dead letters that were moved before,
// since each transfer makes its letter anew.

import type { MessageView } from '../machine/message-view.ts';
import type { Letter, LetterPolicy } from '../machine/messages/letters.ts';
import { type Destination, toSubscribers } from '../machine/messages/outbox.ts';
import type { MetadataView, Route } from '../machine/metadata-types.ts';
import { isInForce } from '../machine/versions.ts';
import type { OutboxOptions } from '../options.ts';
import { type DeadLetter, type DeadMessage, deadLetterOf, type PropertyFormat, type Way } from './dead-letter.ts';
import { awaitedMessage, committedMessage, movedMessage, postponedMessage, redrivenMessage } from './relayed.ts';

export interface RouterContext {
  readonly limits: OutboxOptions;
  readonly metadata: MetadataView;
  readonly format: PropertyFormat;
  /** As in `ClusterOptions`. */
  selectRoute(route: Route, properties: Buffer): Route;
  /** Milliseconds since 1970. */
  wall(): number;
}

/** Sends a message to the subscribers of a route that have no rows. */
type Broadcast = (route: Route, made: DeadLetter) => void;

/** Routes the variants of one message. */
interface Routing {
  routeOf(made: DeadLetter): Route | undefined;
  /** A variant has met selectors that it may not evaluate, so no route counts. */
  isPutOff: boolean;
}

/** Once selectors have taken this long, messages that meet them wait for the next tick, in all shards. */
const selectingMillisecondsMax = 25;

/** Ways are remembered for this many full routes. */
const rememberedRoutes = 16;

export class LetterRouter {
  readonly #context: RouterContext;
  #selectingMilliseconds = 0;
  /** By `placeOf`, oldest first. */
  readonly #ways = new Map<string, Way>();

  constructor(context: RouterContext) {
    this.#context = context;
  }

  /** Since the last tick. */
  get selectingMilliseconds(): number {
    return this.#selectingMilliseconds;
  }

  get isSpent(): boolean {
    return this.#selectingMilliseconds >= selectingMillisecondsMax;
  }

  tick(): void {
    this.#selectingMilliseconds = 0;
  }

  /** Returns the queues that get a row. Null, with no effect: the message meets selectors, and their time is spent. */
  route(letter: Letter, view: MessageView, broadcast: Broadcast): Destination[] | null {
    const heldFor = letter.kind === 'dead' ? undefined : letter.heldFor;
    // The other queues have their copies: a new route would double the message there.
    const routed = heldFor?.isCopy ? [] : this.#byBindings(letter, view, broadcast);
    // A message that was routed to a queue stays for it, also when the binding has gone.
    const queue =
      routed?.length === 0 && heldFor !== undefined ? this.#context.metadata.queueByUid(heldFor.uid) : undefined;
    return queue === undefined ? routed : [[queue.shard, [queue.uid]]];
  }

  /** Makes a routed message again, for a transfer. `index`: its entry. It takes the way that it was routed by, if that is remembered. */
  remake(message: DeadMessage, index: number): DeadLetter {
    const known = this.#ways.size > 0 ? this.#ways.get(placeOf(message, index)) : undefined;
    const made = this.#make(message, null, known);
    this.#remember(message, index, made);
    return made;
  }

  #byBindings(letter: Letter, view: MessageView, broadcast: Broadcast): Destination[] | null {
    const { ordinal, reason } = letter;
    const message = { view, ordinal, policy: letter, reason, heldFor: letter.heldFor?.uid };
    const routing = this.#routingFor(letter, !this.isSpent);
    const made = this.#make(message, routing);
    const route = routing.routeOf(made);
    if (routing.isPutOff) return null;
    this.#remember(message, letter.index, made);
    // Rows give each subscriber one copy, whoever leads meanwhile.
    if (letter.kind === 'awaited' && !letter.isRetried)
      return [...(route?.shards ?? []), ...(route?.broadcasts ?? [])].map(({ shard, queues }) => [shard, queues]);
    // The node of a transaction broadcasts its messages itself.
    if (route !== undefined && !letter.isRetried && letter.kind !== 'relayed') broadcast(route, made);
    const isOnlyBroadcast =
      letter.kind === 'postponed' && !letter.isRetried && route?.broadcasts && route.shards.length === 0;
    if (isOnlyBroadcast && isInForce('balances', this.#context.metadata.machineVersion)) return [toSubscribers];
    const { source, forbidden } = made;
    // A kept dead letter waits for its binding instead, and one that closes a cycle is dropped.
    const returns = source !== undefined && !letter.isKept && this.#openOf(route, letter, new Set()).length === 0;
    const taken = returns ? this.#lookUp(letter, { ...made, exchange: '', routingKeys: [source] }) : route;
    return this.#openOf(taken, letter, forbidden);
  }

  /** Without `routing`, selectors run whatever the time. */
  #make(message: DeadMessage, routing: Routing | null, known?: Way): DeadLetter {
    const { metadata, format } = this.#context;
    const { policy } = message;
    if (policy.kind === 'relayed') return committedMessage(message, format);
    if (policy.kind === 'awaited') return awaitedMessage(message, format);
    if (policy.kind === 'moved' || policy.kind === 'forwarded') return movedMessage(message, format);
    if (policy.kind === 'postponed') return postponedMessage(message, format);
    if (policy.kind === 'redriven') return redrivenMessage(message, format);
    const takesNotes = isInForce('hiddenHeaders', metadata.machineVersion);
    let used = routing;
    const reach = (made: DeadLetter) => {
      const route = (used ??= this.#routingFor(policy, true)).routeOf(made);
      return this.#openOf(route, policy, made.forbidden).flatMap(([, queues]) => queues);
    };
    return deadLetterOf(message, Math.floor(this.#context.wall() / 1000), takesNotes, format, reach, known);
  }

  #remember(message: DeadMessage, index: number, { way }: DeadLetter): void {
    if (way === undefined) return;
    const ways = this.#ways.set(placeOf(message, index), way);
    if (ways.size > rememberedRoutes * this.#context.limits.lettersPerRouteMax) ways.delete(ways.keys().next().value!);
  }

  /** Selectors give the same result for all variants, so they run once for the same keys. */
  #routingFor(policy: LetterPolicy, maySelect: boolean): Routing {
    let selected: Map<string, Route> | undefined;
    const routing: Routing = {
      isPutOff: false,
      routeOf: (made) => {
        const route = routing.isPutOff ? undefined : this.#lookUp(policy, made);
        if (route?.selective === undefined) return route;
        routing.isPutOff = !maySelect;
        if (routing.isPutOff) return undefined;
        const [keys, began] = [JSON.stringify(made.routingKeys), this.#context.wall()];
        if (!(selected ??= new Map()).has(keys))
          selected.set(keys, this.#context.selectRoute(route, made.message.properties));
        this.#selectingMilliseconds += this.#context.wall() - began;
        return selected.get(keys);
      },
    };
    return routing;
  }

  /** Before selectors. */
  #lookUp({ vhost }: LetterPolicy, { exchange, routingKeys, headers }: DeadLetter): Route | undefined {
    const [key, ...moreKeys] = routingKeys;
    if (key === undefined) return undefined;
    const began = this.#context.wall();
    const route = this.#context.metadata.routeLetter(vhost, exchange, key, () => headers, moreKeys);
    // Thousands of subscriptions may match, and lead to no row that would bound the work.
    if (route?.selective !== undefined) this.#selectingMilliseconds += this.#context.wall() - began;
    return route;
  }

  /** The queues of the route that are not forbidden. */
  #openOf(route: Route | undefined, { uid }: LetterPolicy, forbidden: ReadonlySet<string>): Destination[] {
    const isOpen = (to: number) => {
      if (forbidden.size === 0) return true;
      if (to === uid || forbidden.size === 1) return to !== uid;
      return !forbidden.has(this.#context.metadata.queueByUid(to)?.name ?? '');
    };
    const destinations = (route?.shards ?? []).map(({ shard, queues }): Destination => [shard, queues.filter(isOpen)]);
    return destinations.filter(([, queues]) => queues.length > 0);
  }
}

/** Names a message by its queue and its place in the log. */
const placeOf = ({ policy, ordinal }: DeadMessage, index: number): string => `${policy.uid} ${index} ${ordinal}`;
