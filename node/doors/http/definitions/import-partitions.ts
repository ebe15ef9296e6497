// Decides which bindings of definitions make partitions: in the cluster that the file describes, and in this one.
//
// The file is read as the metadata reads a topic's parts (`topic-parts.ts`): the topic with the longer name comes first, and then the first binding of a number
// or a stream counts. Other bindings only route, and lose their number, so that no order of steps can make them count.

import { type MetadataView, orderArgument } from '../../../../cluster/index.ts';
import { flatMapInTurns, sortInTurns, type Turns } from '../../../base/turns.ts';
import type { Binding } from '../../../broker/api.ts';
import { type Item, keyOf } from './definitions.ts';

/** A binding that asks to make a stream a partition. */
export interface PartitionBinding {
  readonly item: Item<Binding>;
  readonly number: number;
  /** The age that the stream is declared with, and the one under its policy after the import, in milliseconds. */
  readonly age: number;
  readonly ageByPolicy: number;
  /** The exchange gives a new topic Kafka's defaults. */
  readonly isOfKafka: boolean;
  /** The marks of an export (`topic-definitions.ts`). */
  readonly routesOnly: boolean;
  readonly isUnbound: boolean;
}

const placeOf = (vhost: string, topic: string, number: number): string => `${keyOf(vhost, topic)}\0${number}`;

export class PartitionPlan {
  /** The bindings that make a new partition in this cluster. */
  readonly joining: PartitionBinding[] = [];
  /** The bindings of `joining`, by virtual host and topic. */
  readonly joiningByTopic = new Map<string, PartitionBinding[]>();
  /** The bindings that make a partition in the file, but whose stream stays outside of that topic here. */
  readonly displaced: PartitionBinding[] = [];
  readonly #metadata: MetadataView;
  readonly #asked = new Map<Item<Binding>, PartitionBinding>();
  /** The partitions of the file: the topic of each stream, and the stream in each place. */
  readonly #topics = new Map<string, string>();
  readonly #streams = new Map<string, string>();
  /** The numbers of the partitions in this cluster, by topic. */
  readonly #taken = new Map<string, ReadonlySet<number>>();

  constructor(metadata: MetadataView) {
    this.#metadata = metadata;
  }

  /** Also for a binding that the import does not take. */
  add(binding: PartitionBinding): void {
    this.#asked.set(binding.item, binding);
  }

  topicOf(vhost: string, stream: string): string | undefined {
    return this.#topics.get(keyOf(vhost, stream));
  }

  streamOf(vhost: string, topic: string, number: number): string | undefined {
    return this.#streams.get(placeOf(vhost, topic, number));
  }

  /** Comes after the last `add`. `taken`: all bindings that the import takes. Returns those to make. */
  async settle(taken: readonly Item<Binding>[], turns: Turns): Promise<Item<Binding>[]> {
    const longerFirst = (left: PartitionBinding, right: PartitionBinding) =>
      right.item.wanted.source.length - left.item.wanted.source.length;
    for (const { item, number, routesOnly } of await sortInTurns([...this.#asked.values()], longerFirst, turns)) {
      if (turns.isOver) await turns.next();
      const { source, destination } = item.wanted;
      const [stream, place] = [keyOf(item.vhost, destination.name), placeOf(item.vhost, source, number)];
      if (routesOnly || this.#topics.has(stream) || this.#streams.has(place)) continue;
      this.#topics.set(stream, source);
      this.#streams.set(place, destination.name);
    }
    const stepOf = (item: Item<Binding>) => {
      const binding = this.#asked.get(item);
      return binding === undefined ? item : (this.#stepOf(binding) ?? []);
    };
    return flatMapInTurns(taken, stepOf, turns);
  }

  /** Null: nothing is to be done. */
  #stepOf(binding: PartitionBinding): Item<Binding> | null {
    const metadata = this.#metadata;
    const { item, number, routesOnly, isUnbound } = binding;
    const { vhost, wanted } = item;
    const { source, destination } = wanted;
    const isBound = metadata.isBound({ vhost, ...wanted });
    const present = metadata.topics.partitionOf(metadata.queue(vhost, destination.name)?.uid ?? 0);
    if (present?.topic === source && present.number === number) return isBound || isUnbound ? null : item;
    const counts = !routesOnly && this.streamOf(vhost, source, number) === destination.name;
    if (counts && !isBound && present === undefined && !this.#numbersOf(vhost, source).has(number)) {
      const key = keyOf(vhost, source);
      if (!this.joiningByTopic.has(key)) this.joiningByTopic.set(key, []);
      this.joiningByTopic.get(key)!.push(binding);
      this.joining.push(binding);
      return item;
    }
    if (counts && present?.topic !== source) this.displaced.push(binding);
    const { [orderArgument]: _, ...others } = wanted.arguments;
    return isBound || isUnbound ? null : { ...item, wanted: { ...wanted, arguments: others } };
  }

  #numbersOf(vhost: string, topic: string): ReadonlySet<number> {
    const key = keyOf(vhost, topic);
    if (!this.#taken.has(key))
      this.#taken.set(
        key,
        new Set(this.#metadata.topics.inPartitions(vhost, topic)?.partitions.map(({ number }) => number)),
      );
    return this.#taken.get(key)!;
  }
}
