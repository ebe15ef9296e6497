// Reads the certificates and keys that a URI names, only below `bridges.tls.folder`. No error tells of a file outside it.
//
// State owned: the latest contexts, because one with the usual authorities takes tens of milliseconds.

import { readFile } from 'node:fs/promises';
import { isAbsolute, relative, resolve, sep } from 'node:path';
import { createSecureContext, getCACertificates, type SecureContext } from 'node:tls';
import { Memo } from '../../../cluster/index.ts';
import type { TlsWishes } from '../ports.ts';
import { codeOf, DialFailure } from './failure.ts';

const contextsMax = 64;

const filesOf = ({ authorityFile, certificateFile, keyFile }: TlsWishes) =>
  Object.entries({ cacertfile: authorityFile, certfile: certificateFile, keyfile: keyFile ?? certificateFile });

export class TlsFiles {
  readonly #folder: string;
  readonly #authorities: readonly string[];
  readonly #contexts = new Memo<string, SecureContext>(contextsMax);

  /** `authorities`: certificates in PEM that are trusted beside the usual ones, unless a URI names its own. */
  constructor(folder: string, authorities: readonly string[]) {
    this.#folder = folder;
    this.#authorities = authorities;
  }

  /** Returns why a definition of this virtual host may not name these files, or null. Reads nothing. */
  refusal(wishes: TlsWishes, vhost: string): string | null {
    for (const [name, file] of filesOf(wishes)) {
      if (file === undefined) continue;
      const path = relative(this.#folder, resolve(this.#folder, file));
      const [first, second] = path.split(sep);
      if (this.#folder === '' || first === '..' || isAbsolute(path))
        return `the ${name} in the URI must be inside the directory set by bridges.tls.folder`;
      if (first!.toLowerCase() === 'vhosts' && second !== encodeURIComponent(vhost))
        return `the ${name} in the URI is in a directory that is reserved for another vhost: use a file in the subdirectory vhosts/${encodeURIComponent(vhost)}/ of bridges.tls.folder`;
    }
    return null;
  }

  /** Rejects with a `DialFailure`. Undefined: the URI names no file. */
  async contextOf(wishes: TlsWishes, vhost: string): Promise<SecureContext | undefined> {
    const refusal = this.refusal(wishes, vhost);
    if (refusal !== null) throw new DialFailure('forbidden', refusal);
    const texts: (string | undefined)[] = [];
    for (const [name, file] of filesOf(wishes)) texts.push(file && (await this.#read(name, file)));
    const [authority, cert, key] = texts;
    if ((authority ?? cert) === undefined) return undefined;
    const usual = this.#authorities.length === 0 ? undefined : [...getCACertificates(), ...this.#authorities];
    const { keyPassword: passphrase } = wishes;
    const create = () => {
      // A key that cannot be used fails before the authorities take their time.
      createSecureContext({ cert, key, passphrase, ca: [] });
      return createSecureContext({ cert, key, passphrase, ca: authority === undefined ? usual : [authority] });
    };
    try {
      return this.#contexts.get(JSON.stringify([texts, key?.includes('ENCRYPTED') && passphrase]), create);
    } catch (error) {
      throw new DialFailure(
        'forbidden',
        `the certfile, keyfile and password in the URI do not match (${codeOf(error)})`,
      );
    }
  }

  async #read(name: string, file: string): Promise<string> {
    try {
      return await readFile(resolve(this.#folder, file), 'utf8');
    } catch (error) {
      throw new DialFailure('forbidden', `the ${name} in the URI cannot be read (${codeOf(error)})`);
    }
  }
}
