// The query of a request, read by the schemas of its parameters. Pure.

import { check, type Fields, type Values } from './fields.ts';
import { badRequest } from './values.ts';

const given = Symbol('the query as it was sent');

/**
 * Returns a function that makes the query for a handler. Reading a parameter checks it, and throws if it is wrong: tools send parameters that have no
 * meaning for their request, such as `page_size` without `page`, and these do no harm.
 */
export function queryReader<Parameters extends Fields>(
  parameters: Parameters,
): (query: URLSearchParams) => Values<Parameters> {
  const getters = {};
  for (const [name, schema] of Object.entries(parameters))
    Object.defineProperty(getters, name, {
      get(this: { readonly [given]: URLSearchParams }) {
        return check(schema, this[given].get(name) ?? undefined, name);
      },
    });
  return (query) => Object.assign(Object.create(getters), { [given]: query });
}

/** Throws for a parameter that is unknown, or given more than once. */
export function checkExact(parameters: Fields, query: URLSearchParams): void {
  const names = Object.keys(parameters);
  const unknown = [...query.keys()].find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw badRequest(`unknown query parameter ${unknown}: the valid parameters are ${names.join(', ')}`);
  const repeated = names.find((name) => query.getAll(name).length > 1);
  if (repeated !== undefined) throw badRequest(`query parameter ${repeated} may be given only once`);
}
