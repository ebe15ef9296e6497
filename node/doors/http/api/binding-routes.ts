// Routes for bindings. Each queue has an implicit binding: the default exchange routes to it by its name.

import type { BindingRecord, QueueRecord } from '../../../../cluster/index.ts';
import { only, visibleVhosts } from '../../../access/roles.ts';
import { BrokerError } from '../../../base/errors.ts';
import { collect } from '../../../base/turns.ts';
import { isHidden } from '../../../broker/hidden-queues.ts';
import { Binding } from '../../../http-answers/index.ts';
import { type ListQuery, list, listing } from '../../http-kit/lists.ts';
import type { ApiRequest } from '../../http-kit/requests.ts';
import { created, done, ok, type Route, route, whenDone } from '../../http-kit/routes.ts';
import type { Context } from './context.ts';
import { bindingBody, readBinding } from './declarations.ts';
import { bindingKey, bindingKind, describeBinding } from './objects.ts';

const implied = ({ vhost, name }: QueueRecord): BindingRecord => ({
  vhost,
  source: '',
  destination: { kind: 'queue', name },
  routingKey: name,
  arguments: {},
});

/** The kinds of destinations, as paths name them. */
const kinds = [
  ['q', 'queue'],
  ['e', 'exchange'],
] as const;

interface Ends {
  readonly vhost: string;
  readonly source: string;
  readonly name: string;
}

export function bindingRoutes(context: Context): Route[] {
  const { admin, options, turns } = context;
  const { metadata } = admin;
  function* bindingsOf(isWanted: (vhost: string) => boolean): Generator<BindingRecord> {
    for (const queue of metadata.queues()) if (isWanted(queue.vhost) && !isHidden(queue)) yield implied(queue);
    for (const binding of metadata.bindings()) if (isWanted(binding.vhost)) yield binding;
  }
  function* from(vhost: string, exchange: string): Generator<BindingRecord> {
    const { name } = context.exchange(vhost, exchange);
    if (name !== '') return yield* metadata.bindingsFrom(vhost, name);
    for (const queue of metadata.queues()) if (queue.vhost === vhost && !isHidden(queue)) yield implied(queue);
  }
  const answer = async ({ query }: ApiRequest<ListQuery>, bindings: Iterable<BindingRecord>) =>
    ok(await list(bindings, bindingKind, query, options, turns));
  return [
    route('GET', 'bindings', listing('Lists all bindings.', Binding), (request) =>
      answer(request, bindingsOf(visibleVhosts(metadata.access, request.principal))),
    ),
    route('GET', 'bindings/:vhost', listing('Lists the bindings in a virtual host.', Binding), (request, { vhost }) =>
      answer(request, bindingsOf(only(context.admin.vhost(vhost)))),
    ),
    route(
      'GET',
      'queues/:vhost/:queue/bindings',
      listing("Lists a queue's bindings.", Binding),
      (request, { vhost, queue }) => {
        const record = context.queue(vhost, queue);
        return answer(request, [implied(record), ...metadata.bindingsTo(vhost, 'queue', record.name)]);
      },
    ),
    route(
      'GET',
      'exchanges/:vhost/:exchange/bindings/source',
      listing('Lists the bindings that have this exchange as their source.', Binding),
      (request, { vhost, exchange }) => answer(request, from(vhost, exchange)),
    ),
    route(
      'GET',
      'exchanges/:vhost/:exchange/bindings/destination',
      listing('Lists the bindings that have this exchange as their destination.', Binding),
      (request, { vhost, exchange }) =>
        answer(request, metadata.bindingsTo(vhost, 'exchange', context.exchange(vhost, exchange).name)),
    ),
    ...kinds.flatMap(([letter, kind]) => {
      const path = `bindings/:vhost/e/:source/${letter}/:name` as const;
      const article = kind === 'queue' ? 'a queue' : 'another exchange';
      /** Returns the name as declared: in a path, names may contain line breaks. */
      const nameOf = ({ vhost, name }: Ends): string =>
        kind === 'queue' ? context.queue(vhost, name).name : context.exchange(vhost, name).name;
      const between = (ends: Ends): Promise<BindingRecord[]> => {
        const name = nameOf(ends);
        const leadsThere = ({ destination }: BindingRecord) => destination.kind === kind && destination.name === name;
        return collect(from(ends.vhost, ends.source), leadsThere, turns);
      };
      const one = async (names: Ends & { readonly key: string }): Promise<BindingRecord> => {
        const bindings = await between(names);
        // Some clients put the binding's key into the path without encoding it, so it arrives decoded once too often.
        for (const keyOf of [bindingKey, (binding: BindingRecord) => decodeURIComponent(bindingKey(binding))]) {
          const [found] = await collect(bindings, (binding) => keyOf(binding) === names.key, turns);
          if (found !== undefined) return found;
        }
        throw new BrokerError('not-found', `no binding '${names.key}' from '${names.source}' to '${names.name}'`);
      };
      return [
        route(
          'GET',
          path,
          listing(`Lists the bindings between an exchange and ${article}.`, Binding),
          async (request, names) => answer(request, await between(names)),
        ),
        route(
          'POST',
          path,
          {
            about: `Binds ${article} to an exchange.`,
            body: bindingBody,
            bodyName: 'binding',
            answers: { 201: null },
            answerHeaders: {
              location: 'The relative URL of the new binding, in the form `DESTINATION/PROPERTIES_KEY`.',
            },
          },
          async (request, { vhost, source, name }) => {
            const given = await request.body();
            const ends = { kind, name: nameOf({ vhost, source, name }) };
            const binding = readBinding(context.exchange(vhost, source).name, ends, given, 'binding.');
            await context.admin.as(request, vhost, (client) =>
              client.ask((channel, reply) => channel.bind(binding, reply)),
            );
            const key = bindingKey({ vhost, ...binding });
            return { ...created, location: `${encodeURIComponent(ends.name)}/${encodeURIComponent(key)}` };
          },
        ),
        route(
          'GET',
          `${path}/:key`,
          {
            about: `Returns a binding between an exchange and ${article}.`,
            names: { key: "The binding's `properties_key`." },
            answers: { 200: Binding },
          },
          async (_, names) => ok(describeBinding(await one(names))),
        ),
        route(
          'DELETE',
          `${path}/:key`,
          { about: `Unbinds ${article} from an exchange.`, answers: whenDone },
          async (request, names) => {
            const binding = await one(names);
            await context.admin.as(request, names.vhost, (client) =>
              client.ask((channel, reply) => channel.unbind(binding, reply)),
            );
            return done;
          },
        ),
      ];
    }),
  ];
}
