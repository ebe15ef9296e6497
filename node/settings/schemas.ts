// Settings: the schema registry whose schemas the web UI decodes records with.

import { list, path, secret, type Table, text } from './spec.ts';

export const schemaSettings = {
  'schema.registry.url': text(
    '',
    /^$|^https?:\/\/[^\s/@?#,][^\s@?#,]*$/,
    'a single http:// or https:// URL without a user name, password or query string',
    "The URL of a Confluent-compatible schema registry. If set, the web UI uses the registry's schemas to decode records.",
  ),
  'schema.registry.user': text(
    '',
    /^[^\0:]{0,255}$/,
    'up to 255 characters without a colon',
    'The user name for logging in to the schema registry.',
  ),
  'schema.registry.password': secret(
    '',
    /^[^\0]{0,1024}$/,
    'up to 1024 characters',
    'The password for logging in to the schema registry as schema.registry.user.',
  ),
  'schema.registry.password.file': path('', 'A file that contains the value of schema.registry.password.'),
  'schema.registry.ca.file': path(
    '',
    "A file with the CA certificates that verify the schema registry's TLS certificate. If empty, the default CAs are used.",
  ),
  'schema.registry.vhosts': list(
    [],
    256,
    /^.+$/,
    'virtual host names, separated by commas',
    'The virtual hosts that use the schema registry. A user who can read a queue or topic in any of them may see all schemas in the registry. The web UI decodes records only in the listed virtual hosts. If the list is empty, only users who can see every virtual host may see the schemas.',
  ),
} as const satisfies Table;
