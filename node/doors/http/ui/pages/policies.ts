// Policies: settings for all queues and exchanges whose names match a pattern.

import type { Policy } from '../../../../http-answers/index.ts';
import { ask, readTable } from './dialogs.ts';
import { html } from './html.ts';
import { type Looked, useLookup } from './lookup.ts';
import { apiPath, checkAbsent, hasTag, put, remove } from './requests.ts';
import { Table } from './table.ts';
import { useVhosts, vhostField } from './vhosts.ts';

const targets = ['queues', 'exchanges', 'all', 'classic_queues', 'quorum_queues', 'streams'];

const kinds = [
  { list: 'policies', title: 'Policies', noun: 'policy', tag: 'policymaker' },
  { list: 'operator-policies', title: 'Operator policies', noun: 'operator policy', tag: 'administrator' },
] as const;
type Kind = (typeof kinds)[number];

export const Policies = () =>
  html`${kinds.map((kind, index) => html`<${PolicyTable} key=${kind.list} kind=${kind} level=${index + 1} />`)}`;

function PolicyTable({ kind, level }: { kind: Kind; level: number }) {
  const { list, title, noun, tag } = kind;
  const policies = useLookup<Policy>(`api/${list}`);
  const vhosts = useVhosts();
  const mayChange = hasTag(tag);
  const why = mayChange ? undefined : `Requires the ${tag} tag`;
  const columns = [
    {
      title: 'Policy',
      kind: 'name',
      cell: ({ name, vhost }: Policy) => [name, vhosts.length > 1 && html`<small>${vhost}</small>`],
    },
    { title: 'Pattern', kind: 'mono w2', cell: ({ pattern }: Policy) => pattern },
    { title: 'Applies to', kind: 'w2', cell: (policy: Policy) => policy['apply-to'] },
    {
      title: 'Settings',
      kind: 'name',
      cell: ({ definition }: Policy) =>
        Object.entries(definition)
          .map(([name, value]) => `${name} ${typeof value === 'string' ? value : JSON.stringify(value)}`)
          .join('; '),
    },
    { title: 'Priority', kind: 'n w2', cell: ({ priority }: Policy) => `${priority}` },
    {
      title: '',
      kind: 'n',
      cell: (
        policy: Policy,
      ) => html`<span class="tools end"><button class="btn small" disabled=${!mayChange} title=${why} onClick=${() => edit(kind, policy, policies, vhosts)}>Edit…</button>
        <button class="btn small" disabled=${!mayChange} title=${why} onClick=${() => removePolicy(kind, policy, policies)}>Delete…</button></span>`,
    },
  ];
  const heading = level === 1 ? html`<h1>${title}</h1>` : html`<h2>${title}</h2>`;
  return html`<div class="head">${heading}<button class="btn" disabled=${!mayChange} title=${why} onClick=${() => edit(kind, null, policies, vhosts)}>Add ${noun}…</button></div>
    <div class="panel"><${Table} label=${title} columns=${columns} rows=${policies.rows ?? []} keyOf=${({ vhost, name }: Policy) => `${vhost}\n${name}`}
      empty=${policies.problem ?? (level === 1 ? 'No policies. Queues use only the arguments that clients declare.' : 'No operator policies. An operator policy sets limits that clients and other policies cannot exceed.')} /></div>`;
}

function edit({ list, noun }: Kind, known: Policy | null, policies: Looked<Policy>, vhosts: readonly string[]): void {
  ask({
    title: known === null ? `Add ${noun}` : `Edit ${noun} ${known.name}`,
    text: 'If several policies match a queue or exchange, only the policy with the highest priority applies. Changes apply to existing queues immediately.',
    fields: [
      ...(known === null ? ([vhostField('/', vhosts), { name: 'name', label: 'Name' }] as const) : []),
      {
        name: 'pattern',
        label: 'Name pattern',
        value: known?.pattern ?? '',
        help: 'A regular expression. For example, ^orders\\. matches all names that begin with "orders."',
      },
      { name: 'target', label: 'Applies to', type: 'choice', choices: targets, value: known?.['apply-to'] ?? 'queues' },
      {
        name: 'definition',
        label: 'Settings',
        type: 'area',
        value: known === null ? '' : JSON.stringify(known.definition, null, 2),
        help: 'JSON, such as {"max-length": 1000000, "overflow": "reject-publish"}',
      },
      { name: 'priority', label: 'Priority', type: 'number', value: `${known?.priority ?? 0}` },
    ],
    button: known === null ? `Add ${noun}` : 'Save changes',
    run: async ({
      vhost = known?.vhost ?? '',
      name = known?.name ?? '',
      pattern,
      target,
      definition = '',
      priority,
    }) => {
      const body = {
        pattern,
        'apply-to': target,
        definition: readTable(definition, 'Settings'),
        priority: Number(priority),
      };
      if (known === null) await checkAbsent(apiPath(list, vhost, name), `The ${noun} ${name}`);
      await put(apiPath(list, vhost, name), body);
      await policies.again();
      return `Saved ${noun} ${name}.`;
    },
  });
}

function removePolicy({ list, noun }: Kind, { vhost, name }: Policy, policies: Looked<Policy>): void {
  ask({
    title: `Delete ${noun} ${name}?`,
    text: 'The affected queues and exchanges will use the next matching policy. If no other policy matches, they will use only the arguments that clients declared.',
    button: `Delete ${noun}`,
    isDanger: true,
    run: async () => {
      await remove(apiPath(list, vhost, name));
      await policies.again();
      return `Deleted ${noun} ${name}.`;
    },
  });
}
