// The text format of Prometheus, version 0.0.4. Pure.

import type { Durations } from '../../../cluster/index.ts';

export type Labels = Readonly<Record<string, string | number>>;
export type Sample = readonly [labels: Labels, value: number];
/** `counts`: values up to each bound, and larger ones. */
type Buckets = readonly [labels: Labels, counts: ArrayLike<number>, sum: number];

/** Writes families of samples, each with its HELP and TYPE. A family without samples is left out. */
export class Exposition {
  readonly #lines: string[] = [];

  gauge(name: string, help: string, samples: readonly Sample[]): void {
    this.#family(name, 'gauge', help, samples);
  }
  counter(name: string, help: string, samples: readonly Sample[]): void {
    this.#family(name, 'counter', help, samples);
  }

  /** A histogram, in seconds. */
  durations(name: string, help: string, { bounds, counts, totalMilliseconds }: Durations): void {
    const seconds = bounds.map((bound) => `${bound / 1000}`);
    this.histogram(name, help, seconds, [[{}, counts, totalMilliseconds / 1000]]);
  }

  /** `bounds`: as written in the label. */
  histogram(name: string, help: string, bounds: readonly string[], series: readonly Buckets[]): void {
    this.#head(name, 'histogram', help);
    for (const [labels, counts, sum] of series) {
      let count = 0;
      for (const [bucket, le] of [...bounds, '+Inf'].entries()) {
        count += counts[bucket]!;
        this.#sample(`${name}_bucket`, { ...labels, le }, count);
      }
      this.#sample(`${name}_sum`, labels, sum);
      this.#sample(`${name}_count`, labels, count);
    }
  }

  text(): string {
    return `${this.#lines.join('\n')}\n`;
  }

  #family(name: string, type: 'gauge' | 'counter', help: string, samples: readonly Sample[]): void {
    if (samples.length === 0) return;
    this.#head(name, type, help);
    for (const [labels, value] of samples) this.#sample(name, labels, value);
  }

  #head(name: string, type: string, help: string): void {
    this.#lines.push(`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`);
  }

  #sample(name: string, labels: Labels, value: number): void {
    const words = Object.entries(labels).map(([label, of]) => `${label}="${escaped(String(of))}"`);
    this.#lines.push(`${name}${words.length === 0 ? '' : `{${words.join(',')}}`} ${value}`);
  }
}

/**
 * Removes the metric families that name objects of tenants, such as queues, consumer groups and shovels. Every such object belongs to a virtual host,
 * so its series has the label `vhost`.
 */
export const withoutTenantSeries = (text: string): string =>
  text
    .split(/^(?=# HELP )/m)
    .filter((family) => !/[{,]vhost="/.test(family))
    .join('');

/** Users choose the names of nodes and of the cluster, so escape them. */
export const escaped = (text: string): string =>
  text.replace(/[\\"\n]/g, (character) => (character === '\n' ? '\\n' : `\\${character}`));
