// The links through a Toxiproxy server, by name: applies and removes their faults.
//
// State owned: the proxies that were created or adopted here, and the faults that each should have. The actual faults are read from the server before
// each change, so the next change repairs one that failed halfway or was made by another client. Changes of one link are made one after the other.
//
// Healing a `cut` closes the affected connections, because bytes are missing in them. A server other than the embedded one may delay a change while
// the receiver of a link reads nothing (a paused process), and gives up after 25 s.

import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Toxiproxy } from 'toxiproxy-node-client';
import type { LinkFault } from '../types.ts';
import { type Address, addressText, splitAddress } from './proxy.ts';
import { type Direction, directions } from './toxics.ts';

/** A paused receiver delays the server's answer; retry after up to two such timeouts. */
const attemptsMax = 3;
const retryMilliseconds = 200;

interface Link {
  readonly name: string;
  /** The link existed before, and is not deleted. */
  readonly isAdopted: boolean;
  readonly faults: Record<Direction, LinkFault | null>;
  turn: Promise<void>;
}

interface ToxicBody {
  readonly name: string;
  readonly type: 'latency' | 'bandwidth' | 'slow_close' | 'timeout' | 'reset_peer' | 'slicer' | 'limit_data';
  readonly stream: Direction;
  readonly toxicity: number;
  readonly attributes: Readonly<Record<string, number>>;
}

interface ProxyBody {
  readonly enabled: boolean;
  readonly toxics: readonly ToxicBody[];
}

export class Links {
  readonly #api: Toxiproxy;
  readonly #links = new Map<string, Link>();

  constructor(api: Toxiproxy) {
    this.#api = api;
  }

  /**
   * Creates a link to `upstream`, which is host:port. Port 0: a free one. Resolves with the address where it listens. Replaces a proxy of that name.
   */
  async add(name: string, listenHost: string, listenPort: number, upstream: string): Promise<Address> {
    if (this.#links.has(name)) throw new Error(`link ${name} already exists`);
    this.#addLink(name, false);
    try {
      const old = (await this.#api.getAll())[name];
      await old?.remove();
      const { listen } = await this.#api.createProxy({ name, listen: addressText(listenHost, listenPort), upstream });
      const address = splitAddress(listen);
      if (typeof address === 'string') throw new Error(address);
      return address;
    } catch (error) {
      this.#links.delete(name);
      throw error;
    }
  }

  /** Takes over an existing proxy. Heals it now, and when `close` releases it. Resolves with the address where it listens. */
  async adopt(name: string): Promise<Address> {
    const { listen } = await this.#api.get(name);
    const address = splitAddress(listen);
    if (typeof address === 'string') throw new Error(address);
    const link = this.#addLink(name, true);
    await this.#inTurn(link, () => this.#apply(link));
    return address;
  }

  /** Replaces the fault of one direction; `upstream`: the bytes sent to the link's upstream. `refused` affects both directions. */
  async set(name: string, fault: LinkFault | null, direction: Direction): Promise<void> {
    const link = this.#links.get(name);
    if (!link) throw new Error(`there is no link ${name}`);
    await this.#inTurn(link, () => {
      link.faults[direction] = fault;
      return this.#apply(link);
    });
  }

  /** Heals all links. Tries every one, even after errors; then rejects with these errors. */
  async healAll(): Promise<void> {
    const healed = [...this.#links.values()].map((link) =>
      this.#inTurn(link, () => {
        for (const direction of directions) link.faults[direction] = null;
        return this.#apply(link);
      }),
    );
    const failed = (await Promise.allSettled(healed)).filter((result) => result.status === 'rejected');
    if (failed.length === 0) return;
    const errors = failed.map(({ reason }) => reason as Error);
    throw new AggregateError(errors, errors.map(({ message }) => message).join('; '));
  }

  /** Deletes the proxies that were created here, and heals the others, if the server still answers. */
  async close(): Promise<void> {
    const links = [...this.#links.values()];
    this.#links.clear();
    const leave = (link: Link): Promise<void> => {
      if (!link.isAdopted) return this.#api.api.delete(this.#path(link));
      for (const direction of directions) link.faults[direction] = null;
      return this.#apply(link);
    };
    await Promise.allSettled(links.map((link) => this.#inTurn(link, () => leave(link))));
  }

  #addLink(name: string, isAdopted: boolean): Link {
    const link: Link = { name, isAdopted, faults: { upstream: null, downstream: null }, turn: Promise.resolve() };
    this.#links.set(name, link);
    return link;
  }

  /** A failed change does not block later ones. */
  #inTurn(link: Link, act: () => Promise<void>): Promise<void> {
    const done = link.turn.then(act);
    link.turn = done.catch(() => {});
    return done;
  }

  async #apply(link: Link): Promise<void> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#reconcile(link);
      } catch (error) {
        if (attempt === attemptsMax) {
          const reason = error instanceof Error ? error.message : error;
          throw new Error(`link ${link.name}: ${reason}`, { cause: error });
        }
        await sleep(retryMilliseconds);
      }
    }
  }

  async #reconcile(link: Link): Promise<void> {
    const { api } = this.#api;
    const path = this.#path(link);
    const faults = directions.flatMap((direction) => {
      const fault = link.faults[direction];
      return fault ? [{ fault, direction }] : [];
    });
    const enabled = !faults.some(({ fault }) => fault.kind === 'refused');
    const wanted = faults.flatMap(({ fault, direction }) => toxicOf(fault, direction) ?? []);
    const { data: proxy } = await api.get<ProxyBody>(path);
    if (proxy.enabled && !enabled) await api.post(path, { enabled });
    // Add new toxics before removing old ones: the link must not work between two faults.
    for (const toxic of wanted) {
      const present = proxy.toxics.find(({ name }) => name === toxic.name);
      if (!present) await api.post(`${path}/toxics`, toxic);
      else if (!isDeepStrictEqual(present.attributes, toxic.attributes) || present.toxicity !== 1)
        await api.post(`${path}/toxics/${toxic.name}`, { attributes: toxic.attributes, toxicity: 1 });
    }
    for (const { name } of proxy.toxics) {
      if (!wanted.some((toxic) => toxic.name === name)) await api.delete(`${path}/toxics/${name}`);
    }
    if (!proxy.enabled && enabled) await api.post(path, { enabled });
  }

  #path(link: Link): string {
    return `${this.#api.host}/proxies/${encodeURIComponent(link.name)}`;
  }
}

/** Returns null if no toxic has this effect. */
function toxicOf(fault: LinkFault, stream: Direction): ToxicBody | null {
  const toxic = (type: ToxicBody['type'], attributes: ToxicBody['attributes']): ToxicBody => {
    return { name: `${type}_${stream}`, type, stream, toxicity: 1, attributes };
  };
  switch (fault.kind) {
    case 'refused':
      return null;
    case 'cut':
      return toxic('timeout', { timeout: 0 });
    case 'latency':
      return toxic('latency', { latency: fault.milliseconds, jitter: fault.jitter });
    case 'bandwidth':
      return toxic('bandwidth', { rate: fault.kilobytesPerSecond });
    case 'slicer':
      return toxic('slicer', {
        average_size: fault.bytes,
        size_variation: Math.floor(fault.bytes / 2),
        delay: fault.microseconds,
      });
    case 'reset':
      return toxic('reset_peer', { timeout: fault.milliseconds });
    case 'limit':
      return toxic('limit_data', { bytes: fault.bytes });
    case 'slowClose':
      return toxic('slow_close', { delay: fault.milliseconds });
    default:
      throw new Error(`no such fault: ${fault satisfies never}`);
  }
}
