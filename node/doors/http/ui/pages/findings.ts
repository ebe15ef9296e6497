// The list of problems that the cluster finds, the worst first. Alerts and health checks use the same list.

import type { Finding } from '../../../../http-answers/index.ts';
import { duration } from './format.ts';
import { html } from './html.ts';
import { useLive } from './live.ts';
import { linkTo } from './router.ts';

/** Returns the present findings. Null: not loaded yet. */
export function useFindings(): readonly Finding[] | null {
  const told = useLive<{ readonly findings: readonly Finding[] }>('/api/findings');
  return told?.status === 200 ? told.body.findings : null;
}

function linkOf({ kind: rule, object }: Finding): readonly [title: string, link: string] {
  const { kind, name, vhost = '/', topic } = object;
  if (topic !== undefined) return ['Open topic', linkTo('topics', vhost, topic)];
  if (rule === 'topics-not-listed') return ['Open topics', linkTo('topics')];
  if (rule === 'losses-not-listed') return ['Open queues', linkTo('queues')];
  if (rule === 'delayed-messages-dropped') return ['Open exchanges', linkTo('exchanges')];
  if (rule.startsWith('federation-')) return ['Open federation', linkTo('federation')];
  if (kind === 'transaction') return ['Show transactions', linkTo('transactions')];
  if (kind === 'push') return ['Open push', linkTo('pushes', vhost, name)];
  if (kind === 'shovel') return ['Open shovel', linkTo('shovels', vhost, name)];
  if (kind === 'queue') return ['Open queue', linkTo('queues', vhost, name)];
  return kind === 'group' ? ['Open group', linkTo('groups', vhost, name)] : ['Open nodes', linkTo('nodes')];
}

export const sentence = (text: string): string => `${text.slice(0, 1).toUpperCase()}${text.slice(1)}.`;

/** Shows the findings about one topic, if it has any. */
export function FindingsOfTopic({ vhost, name }: { vhost: string; name: string }) {
  return useFindings()
    ?.filter(({ object }) => object.vhost === vhost && object.topic === name)
    .map(
      ({ kind, text, cause, hint }) =>
        html`<p key=${kind} class="panel pad" role="status"><b>${sentence(text)}</b> ${sentence(cause)} ${sentence(hint)}</p>`,
    );
}

/** Shows the findings, each with a link to its object. `calm`: a last line that says what works. */
export function Findings({ findings, calm }: { findings: readonly Finding[]; calm: string }) {
  return html`<ul class="panel findings">${findings.map((finding) => {
    const { severity, text, cause, hint, since, kind, object } = finding;
    const isBad = severity === 'critical';
    const [title, link] = linkOf(finding);
    return html`<li key=${`${kind} ${object.vhost} ${object.name} ${object.node}`} class=${isBad ? 'bad' : 'warn'}><span class="sev" aria-hidden="true"></span>
      <div><b><span class="sr">${isBad ? 'Critical: ' : 'Warning: '}</span>${text}</b>
        <p class="muted">${sentence(cause)} ${sentence(hint)} <span title=${new Date(since).toLocaleString('en-GB')}>Started ${duration((Date.now() - since) / 1000)} ago.</span></p></div>
      <a class="btn" href=${link}>${title}</a></li>`;
  })}<li class="calm">${calm}</li></ul>`;
}
