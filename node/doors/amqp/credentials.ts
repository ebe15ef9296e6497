// SASL: how a client proves its identity.
//
//   PLAIN     response = [authorization id], 0, user, 0, password
//   AMQPLAIN  response = the fields of a table without its length, LOGIN and PASSWORD among them
//   EXTERNAL  the client's certificate has said it; the response counts for nothing
//   ANONYMOUS every such client is the user of a setting; the response counts for nothing
//
// PURE. Error texts never contain credentials.

import { ByteReader } from '../../message/bytes.ts';
import { readTableFields } from '../../message/table.ts';

/** The SASL mechanisms for a login by password, and by certificate. */
export const mechanisms = ['PLAIN', 'AMQPLAIN', 'EXTERNAL'] as const;
export type Mechanism = (typeof mechanisms)[number] | 'ANONYMOUS';
type PasswordMechanism = Exclude<Mechanism, 'EXTERNAL' | 'ANONYMOUS'>;

/** Returns those of the allowed mechanisms that a client can use. `isOpen`: the client may also come without name and password. */
export const mechanismsFor = (
  isCertified: boolean,
  allowed: readonly string[],
  isOpen: boolean,
): readonly Mechanism[] => [
  ...mechanisms.filter((name) => allowed.includes(name) && (isCertified || name !== 'EXTERNAL')),
  ...(isOpen ? (['ANONYMOUS'] as const) : []),
];

export interface Credentials {
  readonly user: string;
  readonly password: string;
}

/** Returns null if the response does not follow its mechanism. */
export function readCredentials(mechanism: PasswordMechanism, response: Buffer): Credentials | null {
  return mechanism === 'PLAIN' ? readPlain(response) : readAmqPlain(response);
}

function readPlain(response: Buffer): Credentials | null {
  const first = response.indexOf(0);
  const second = first < 0 ? -1 : response.indexOf(0, first + 1);
  if (second < 0 || response.indexOf(0, second + 1) >= 0) return null;
  return { user: response.toString('utf8', first + 1, second), password: response.toString('utf8', second + 1) };
}

function readAmqPlain(response: Buffer): Credentials | null {
  const reader = new ByteReader(response);
  const { LOGIN: user, PASSWORD: password } = readTableFields(reader);
  return reader.isDone && typeof user === 'string' && typeof password === 'string' ? { user, password } : null;
}
