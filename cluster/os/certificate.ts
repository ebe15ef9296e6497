// The names in a client's certificate, as RabbitMQ writes them: its users are called so. Pure.

import type { CertifiedName } from '../ports.ts';

/** RabbitMQ's names of attributes, by OpenSSL's names. For all other attributes RabbitMQ writes their numbers. */
const attributes: Readonly<Record<string, string>> = {
  GN: 'GIVENNAME',
  initials: 'INITIALS',
  generationQualifier: 'GENERATIONQUALIFIER',
  title: 'TITLE',
  serialNumber: 'SERIALNUMBER',
  pseudonym: 'PSEUDONYM',
  emailAddress: 'EMAILADDRESS',
  name: '2.5.4.41',
  street: '2.5.4.9',
  description: '2.5.4.13',
  businessCategory: '2.5.4.15',
  postalCode: '2.5.4.17',
  telephoneNumber: '2.5.4.20',
  dnQualifier: '2.5.4.46',
  organizationIdentifier: '2.5.4.97',
  jurisdictionL: '1.3.6.1.4.1.311.60.2.1.1',
  jurisdictionST: '1.3.6.1.4.1.311.60.2.1.2',
  jurisdictionC: '1.3.6.1.4.1.311.60.2.1.3',
};

/** Reads a subject as Node.js gives it: a line for each part, the most general first, values escaped as in RFC 2253. */
export function namesOf(subject: string): CertifiedName {
  const parts = subject.split('\n').reverse();
  const pairs = parts.map((part) => part.split(' + ').map(splitPair));
  const commonNames = pairs.flat().filter(([name]) => name === 'CN');
  const released = parts.find((part) => part.startsWith('CN='))?.slice(3) ?? '';
  return {
    subject: pairs
      .map((pair) => pair.map(([name, value]) => `${attributes[name] ?? name}=${hexed(value)}`).join('+'))
      .join(','),
    commonName: commonNames
      .reverse()
      .map(([, value]) => unescaped(value))
      .join(','),
    released: { subject: parts.join(','), commonName: released },
  };
}

/** Reads `subjectAltName` of Node.js, which writes a value as a JSON string, with its commas escaped, if the list would be ambiguous otherwise. */
export const alternativeNamesOf = (list: string): string[] =>
  list.split(', ').map((name) => name.replace(/^([^:]+:)(".*")$/s, (_, type, quoted) => type + JSON.parse(quoted)));

function splitPair(part: string): readonly [name: string, value: string] {
  const equals = part.indexOf('=');
  return [part.slice(0, equals), part.slice(equals + 1)];
}

/** `Müller` is `M\C3\BCller`. */
const hexed = (value: string): string =>
  value.replace(/[^\0-}]+/g, (text) =>
    [...Buffer.from(text)].map((byte) => `\\${byte.toString(16).toUpperCase().padStart(2, '0')}`).join(''),
  );

/** Removes the backslashes before escaped characters, and decodes those written as two hexadecimal digits. */
const unescaped = (value: string): string =>
  value.replace(/\\([0-9A-F]{2}|.)/g, (_, text: string) =>
    text.length === 2 ? String.fromCharCode(Number.parseInt(text, 16)) : text,
  );
