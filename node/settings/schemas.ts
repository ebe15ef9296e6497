// Settings: the schema registry whose schemas the web UI decodes records with.

import { list, path, secret, type Table, text } from './spec.ts';

export const schemaSettings = {
  'schema.registry.url': text(
    '',
    /^$|^https?:\/\/[^\s/@?#,][^\s@?#,]*$/,
    'one address with http:// or https://, without user, password and query',
    "address of a schema registry with Confluent's API; with it the web UI shows records decoded",
  ),
  'schema.registry.user': text(
    '',
    /^[^\0:]{0,255}$/,
    'up to 255 characters without a colon',
    'user at the schema registry',
  ),
  'schema.registry.password': secret(
    '',
    /^[^\0]{0,1024}$/,
    'up to 1024 characters',
    'password of schema.registry.user',
  ),
  'schema.registry.password.file': path('', 'file with schema.registry.password'),
  'schema.registry.ca.file': path(
    '',
    "file with the authorities that sign the registry's certificate; default: the usual ones",
  ),
  'schema.registry.vhosts': list(
    [],
    256,
    /^.+$/,
    'names, separated by commas',
    'virtual hosts whose readers may see all schemas of the registry; default: only users who see every virtual host may',
  ),
} as const satisfies Table;
