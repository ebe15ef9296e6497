// The page of one exchange: its bindings, and the queues that a routing key leads to.

import { useState } from 'preact/hooks';
import type { Binding, Exchange } from '../../../../http-answers/index.ts';
import { bindingLabel, bindingRemoval, bindTo, whyNoList } from './bindings.ts';
import { ask } from './dialogs.ts';
import { exchangeRate } from './figures.ts';
import { counted, dash, rate } from './format.ts';
import { html } from './html.ts';
import { useLive } from './live.ts';
import { publishTo } from './publish.ts';
import { visibleName } from './queue-rows.ts';
import { apiPath, remove } from './requests.ts';
import { go, linkTo, type Route } from './router.ts';
import { fits } from './routing.ts';
import { Table } from './table.ts';

interface Row {
  readonly binding: Binding;
  /** True if the typed routing key matches. Null: no key is typed, or this exchange ignores keys. */
  readonly isHit: boolean | null;
}

export function ExchangePage({ route }: { route: Route }) {
  const [vhost, name] = route.names as [string, string];
  const path = apiPath('exchanges', vhost, name);
  const answer = useLive<Exchange>(path);
  const bindings = useLive<readonly Binding[]>(`${path}/bindings/source`);
  const [key, setKey] = useState('');
  const shown = name === 'amq.default' ? 'Default exchange' : visibleName(name);
  const title = html`<a href="#/exchanges">Exchanges</a>`;
  if (answer?.status !== 200)
    return html`<section data-page="exchange"><div>${title}<h1>${shown}</h1></div>${answer !== null && html`<div class="panel pad">Exchange not found.</div>`}</section>`;
  const exchange = answer.body;
  const isDefault = exchange.name === '';
  const why = whyNoList(bindings);
  const rows = (why === null ? bindings!.body : [])
    .map(
      (binding): Row => ({
        binding,
        isHit: key === '' && exchange.type !== 'fanout' ? null : fits(exchange, binding, key),
      }),
    )
    .sort((a, b) => Number(b.isHit) - Number(a.isHit));
  const isOfSns = 'x-sns' in exchange.arguments;
  const routes = exchange.type !== 'headers' && !isOfSns;
  return html`<section data-page="exchange">
    <div>${title}<div class="head"><h1>${shown}</h1><div class="tools">
        <button class="btn" onClick=${() => publishTo(vhost, exchange.name, key)}>Publish…</button>
        ${!isDefault && !name.startsWith('amq.') && html`<button class="btn danger" onClick=${() => removeExchange(path, exchange, why === null ? rows.length : null)}>Delete…</button>`}</div></div>
      <p class="muted">${describe(exchange)}</p></div>
    ${isOfSns && html`<p class="panel pad">This exchange is an SNS topic. Its HTTP subscriptions are listed under <a href=${linkTo('pushes')}>Pushes</a>.</p>`}
    ${exchange.topic !== undefined && html`<p class="panel pad">This exchange routes messages to the partitions of <a href=${linkTo('topics', vhost, exchange.topic)}>topic ${shown}</a>. The topic page shows the rates and consumers for all protocols.</p>`}
    ${
      routes &&
      why === null &&
      html`<div class="panel pad stack"><h2><label for="rk">Test a routing key</label></h2>
      <div class="tools"><input id="rk" class="mono" type="search" value=${key} spellcheck=${false} placeholder="order.1042.paid" onInput=${(event: InputEvent) => setKey((event.target as HTMLInputElement).value)} />
        <span class="muted small">No message is published.</span></div>
      <p role="status">${key === '' && exchange.type !== 'fanout' ? 'Enter a routing key to see which queues would receive the message.' : html`<${Destination} rows=${rows} />`}</p></div>`
    }
    <div class="panel"><div class="head"><h2>Bindings</h2>${!isDefault && html`<button class="btn small" onClick=${() => bindTo(vhost, exchange.name, exchange.type)}>Bind…</button>`}</div>
      <${Table} label="Bindings" columns=${columnsOf(routes, isDefault)} rows=${rows} empty=${why ?? (isOfSns ? 'No queues are subscribed.' : 'No bindings. Messages are dropped, or returned to the publisher if they have the mandatory flag.')}
        keyOf=${({ binding }: Row) => `${binding.destination_type} ${binding.destination} ${binding.properties_key}`} rowClass=${({ isHit }: Row) => (isHit === false ? 'no' : '')} /></div></section>`;
}

function describe(exchange: Exchange): string {
  const { type, vhost, durable, internal, arguments: table } = exchange;
  const alternate = table['alternate-exchange'];
  const [enters, leaves] = [exchangeRate(exchange, 'publish_in'), exchangeRate(exchange, 'publish_out')];
  const parts = [
    `Type ${type}`,
    `virtual host ${vhost}`,
    durable ? 'durable' : 'non-durable',
    internal && 'internal',
    typeof alternate === 'string' && `alternate exchange ${alternate}`,
    enters !== undefined && `${rate(enters)}/s in`,
    leaves !== undefined && `${rate(leaves)}/s out`,
  ];
  return parts.filter(Boolean).join(', ');
}

const linkOf = ({ vhost, destination, destination_type: kind }: Binding) =>
  html`<a href=${linkTo(kind === 'queue' ? 'queues' : 'exchanges', vhost, destination)}>${visibleName(destination)}</a>`;

function Destination({ rows }: { rows: readonly Row[] }) {
  const found = new Map(
    rows
      .filter(({ isHit }) => isHit === true)
      .map(({ binding }) => [`${binding.destination_type} ${binding.destination}`, binding]),
  );
  if (found.size === 0)
    return html`<b>No binding matches. </b>The broker drops the message, or returns it if the publisher set the mandatory flag. To keep unroutable messages, configure an alternate exchange.`;
  return html`<b>Routed to </b>${[...found.values()].map((binding, index) => html`${index > 0 && ', '}${binding.destination_type === 'exchange' && 'exchange '}${linkOf(binding)}`)}.`;
}

function columnsOf(routes: boolean, isDefault: boolean) {
  return [
    routes && {
      title: 'Test result',
      cell: ({ isHit }: Row) =>
        isHit === null ? dash : isHit ? html`<span class="tag lead">matches</span>` : 'no match',
    },
    {
      title: 'Binding',
      kind: 'mono',
      cell: ({ binding }: Row) =>
        bindingLabel(binding) ||
        (Object.keys(binding.arguments).length > 0 ? JSON.stringify(binding.arguments) : '(no key)'),
    },
    {
      title: 'Destination',
      kind: 'name',
      cell: ({ binding }: Row) => [binding.destination_type === 'exchange' && 'exchange ', linkOf(binding)],
    },
    !isDefault && {
      title: '',
      kind: 'n w2',
      cell: ({ binding }: Row) =>
        html`<button class="btn small" onClick=${() => bindingRemoval(binding)}>Unbind…</button>`,
    },
  ];
}

/** `bindings` null: their number is not known. */
function removeExchange(path: string, { name }: Exchange, bindings: number | null): void {
  const deleted = bindings === null ? 'bindings' : counted(bindings, 'binding');
  ask({
    title: `Delete exchange ${name}?`,
    text: `${bindings === 0 ? 'The exchange has no bindings.' : `The exchange and its ${deleted} will be deleted.`} Publishing to a deleted exchange fails and closes the channel.`,
    name,
    button: 'Delete exchange',
    isDanger: true,
    run: async () => {
      await remove(path);
      go('#/exchanges');
      return `Exchange ${name} deleted.`;
    },
  });
}
