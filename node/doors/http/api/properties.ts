// Converts the properties of a message between JSON and the broker's values. Pure.

import type { ArgumentValue } from '../../../../cluster/index.ts';
import { BrokerError } from '../../../base/errors.ts';
import type { Properties } from '../../../http-answers/index.ts';
import { type MessageProperties, propertyKinds } from '../../../message/fields.ts';
import { isList } from '../../../message/table.ts';
import * as f from '../../http-kit/fields.ts';
import { argumentsAsJson, type Description, readArguments } from '../../http-kit/values.ts';

/** JSON names of the properties: `content_type` for `contentType`. */
const jsonNames = new Map(
  Object.keys(propertyKinds).map((name) => [
    name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
    name as keyof MessageProperties,
  ]),
);

const schemaOfKind = {
  text: f.nullish(f.shortText),
  table: f.table,
  octet: f.nullish(f.wholeNumber(0, 255)),
  time: f.nullish(f.wholeNumber(0)),
};

/** The properties in a request. */
export const givenProperties = f.exactObject(
  Object.fromEntries([...jsonNames].map(([name, field]) => [name, schemaOfKind[propertyKinds[field]]])),
);
export const propertiesField = f.orNothing(givenProperties);

/** `given`: as `propertiesField` has read them. `what` names them in errors. */
export function readProperties(given: Description | null | undefined, what: string): MessageProperties {
  const properties: Record<string, unknown> = {};
  for (const name in given) {
    const value = given[name];
    if (value === null || value === undefined) continue;
    properties[jsonNames.get(name)!] = typeof value === 'object' ? readArguments(value, `${what}.${name}`) : value;
  }
  return properties as MessageProperties;
}

export function propertiesAsJson(properties: MessageProperties): Properties {
  const values: Record<string, unknown> = {};
  for (const [name, field] of jsonNames) {
    const value = properties[field];
    if (value === undefined) continue;
    values[name] = typeof value === 'object' ? argumentsAsJson(value, 'shown') : value;
  }
  return values;
}

/** Throws if the headers of a message have more than `valuesMax` values. Encoding takes several microseconds for each. */
export function checkHeaders({ headers = {} }: MessageProperties, valuesMax: number): void {
  if (countValues(Object.values(headers)) > valuesMax)
    throw new BrokerError(
      'content-too-large',
      `the message headers have more than ${valuesMax} values (http.headers.values.max): put the data in the payload instead`,
    );
}

function countValues(values: readonly ArgumentValue[]): number {
  let count = values.length;
  for (const value of values)
    if (isList(value)) count += countValues(value);
    else if (typeof value === 'object' && value !== null && 'table' in value)
      count += countValues(Object.values(value.table));
  return count;
}
