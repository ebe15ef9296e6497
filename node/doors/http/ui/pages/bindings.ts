// Dialogs that create and delete a binding.

import type { Binding } from '../../../../http-answers/index.ts';
import { ask, readTable } from './dialogs.ts';
import type { Answer } from './live.ts';
import { apiPath, post, remove } from './requests.ts';

const letterOf = (kind: string): string => (kind === 'queue' ? 'q' : 'e');

/** The key and the arguments of a subscription are internal to SNS. */
export const bindingLabel = (binding: Binding): string =>
  'x-sns' in binding.arguments ? 'SNS subscription' : binding.routing_key + conditionsOf(binding);

function conditionsOf({ arguments: table }: Binding): string {
  const selector = table['x-jms-selector'] ?? table.rjms_erlang_selector;
  const client = table['x-jms-no-local'];
  return (
    (selector === undefined ? '' : ` where ${selector}`) +
    (client === undefined ? '' : `, except messages from ${client}`)
  );
}

export function bindingRemoval({
  vhost,
  source,
  destination,
  destination_type: kind,
  routing_key: key,
  properties_key: id,
}: Binding): void {
  ask({
    title: `Unbind ${destination} from ${source}?`,
    text: `Exchange ${source} will no longer route messages ${key === '' ? 'through this binding' : `with the routing key ${key}`} to ${kind} ${destination}. Messages that are already in queues are not affected.`,
    button: 'Unbind',
    isDanger: true,
    run: async () => {
      await remove(apiPath('bindings', vhost, 'e', source, letterOf(kind), destination, id));
      return `${destination} is no longer bound to ${source}.`;
    },
  });
}

export function bindTo(vhost: string, exchange: string, type: string): void {
  ask({
    title: `Bind to exchange ${exchange}`,
    fields: [
      { name: 'kind', label: 'Destination type', type: 'choice', choices: ['queue', 'exchange'], value: 'queue' },
      { name: 'name', label: 'Queue or exchange name' },
      {
        name: 'key',
        label: 'Routing key',
        optional: true,
        ...(type === 'topic'
          ? { help: '* matches one word and # matches zero or more words. Example: order.*.paid' }
          : {}),
      },
      {
        name: 'arguments',
        label: 'Arguments',
        type: 'area',
        optional: true,
        ...(type === 'headers' ? { help: 'JSON, such as {"x-match": "all", "type": "invoice"}' } : {}),
      },
    ],
    button: 'Bind',
    run: async ({ kind = 'queue', name = '', key, arguments: table = '' }) => {
      const path = apiPath('bindings', vhost, 'e', exchange, letterOf(kind), name);
      await post(path, { routing_key: key, arguments: readTable(table, 'Arguments') });
      return `${name} is now bound to ${exchange}.`;
    },
  });
}

/** The status of an answer that is too long for live figures. */
const tooLong = 413;

/** Returns why the list is not shown, or null if this answer has it. */
export function whyNoList(answer: Answer<readonly Binding[]> | null): string | null {
  if (answer === null) return 'Loading…';
  if (answer.status === 200) return null;
  if (answer.status === tooLong) return 'There are too many bindings to show here. Run "warren bindings" to list them.';
  return `Cannot load the bindings: ${(answer.body as unknown as { reason?: string }).reason}`;
}
