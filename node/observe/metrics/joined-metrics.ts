// The metrics of a node's processes as one answer. PURE.

export interface ProcessMetricsText {
  /** 1 for the first process of the node. */
  readonly process: number;
  readonly text: string;
}

/**
 * Gives each sample the label `process`, because a sum over processes would fall whenever one restarts. Each family is written once. Those that identify the
 * node (`…_info`) stay without the label, because dashboards join others with them.
 */
export function joinMetrics(texts: readonly ProcessMetricsText[]): string {
  const families = new Map<string, { readonly head: string[]; readonly samples: string[] }>();
  for (const { process, text } of texts) {
    let family = { head: [] as string[], samples: [] as string[] };
    let isKnown = false;
    for (const line of text.split('\n')) {
      if (line === '') continue;
      const [, name = null] = /^# HELP (\S+)/.exec(line) ?? [];
      if (name !== null) {
        const known = families.get(name);
        isKnown = known !== undefined;
        family = known ?? { head: [], samples: [] };
        families.set(name, family);
        if (name.endsWith('_info') && isKnown) family = { head: [], samples: [] };
      }
      if (!line.startsWith('#')) family.samples.push(/^\w+_info[{ ]/.test(line) ? line : withProcess(line, process));
      else if (!isKnown) family.head.push(line);
    }
  }
  const lines = [...families.values()].flatMap(({ head, samples }) => [...head, ...samples]);
  return `${lines.join('\n')}\n`;
}

function withProcess(sample: string, process: number): string {
  const end = sample.search(/[{ ]/);
  const rest = sample.slice(end);
  const isLabelled = rest.startsWith('{') && !rest.startsWith('{}');
  return `${sample.slice(0, end)}{process="${process}"${isLabelled ? `,${rest.slice(1)}` : `}${rest.replace(/^\{\}/, '')}`}`;
}
