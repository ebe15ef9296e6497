// Parts that the pages of queues and of streams have in common.

import type { Binding, Queue } from '../../../../http-answers/index.ts';
import { bindingLabel, bindingRemoval, whyNoList } from './bindings.ts';
import { counted, dash } from './format.ts';
import { html } from './html.ts';
import type { Answer } from './live.ts';
import { linkTo } from './router.ts';

export function describe({ vhost, durable, type, members, leader, node, exclusive }: Queue): string {
  const parts = [
    `Virtual host ${vhost}`,
    durable === true ? 'durable' : 'non-durable',
    type && `type ${type}`,
    exclusive === true && 'exclusive',
  ];
  const home = leader ?? node;
  return [...parts, members && counted(members.length, 'replica'), home && `leader ${home}`].filter(Boolean).join(', ');
}

export function Bindings({ bindings }: { bindings: Answer<readonly Binding[]> | null }) {
  const why = whyNoList(bindings);
  if (why !== null) return html`<p class="pad muted">${why}</p>`;
  const own = bindings!.body.filter(({ source }) => source !== '');
  if (own.length === 0)
    return html`<p class="pad muted">No bindings. Messages arrive only through the default exchange, with the queue name as the routing key.</p>`;
  return html`<dl class="kv">${own.map(
    (binding) => html`<dt><a href=${linkTo('exchanges', binding.vhost, binding.source)}>${binding.source}</a></dt>
      <dd><span class="mono">${bindingLabel(binding) || '(no key)'}</span> <button class="link small" onClick=${() => bindingRemoval(binding)}>unbind</button></dd>`,
  )}</dl>`;
}

export function Replicas({ queue: { members, online, leader, node } }: { queue: Queue }) {
  if (members === undefined)
    return html`<div class="panel"><h2>Replicas</h2><p class="pad muted">${node ? `Only on ${node}.` : dash}</p></div>`;
  const stateOf = (name: string) => {
    if (!(online ?? []).includes(name)) return html`<span class="tag bad lone">unreachable</span>`;
    return name === leader ? 'leader' : 'follower';
  };
  return html`<div class="panel"><h2>Replicas</h2><dl class="kv">${members.map((name) => html`<dt>${name}</dt><dd>${stateOf(name)}</dd>`)}</dl></div>`;
}
