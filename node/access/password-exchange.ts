// Shares checked passwords between the nodes. After the death of a node its clients log in to other nodes all at once, and to compute a hash for each would
// take minutes.
//
//   node ── which proofs are new since number n? ──► other node: answers when there are some, or after a while ──► ask again
//
// With the proofs and their key (`known-passwords.ts`) an attacker could guess passwords fast, and connections between nodes are not encrypted. So answers are
// encrypted, with a key from a key exchange of both processes (X25519) and the cluster's secret. To read an answer, an attacker must know the secret and have
// manipulated the connection at that time. Recorded traffic reveals nothing, even with the secret.
//
// State owned: this process's key pair, the keys shared with other processes, and how far the proofs of each node are known.

import {
  createCipheriv,
  createDecipheriv,
  createPublicKey,
  diffieHellman,
  generateKeyPairSync,
  hkdfSync,
  randomBytes,
} from 'node:crypto';
import type { Clock, Cluster } from '../../cluster/index.ts';
import type { KnownPasswords, ProofKey } from './known-passwords.ts';

const question = 'known-passwords';
/** How long an answer waits for new proofs. The asking node's timeout is longer. */
const newsMilliseconds = 5_000;
const askMilliseconds = 10_000;
/** Nodes that did not answer are asked again after this time. */
const roundMilliseconds = 1_000;
/** The most proofs in one answer: some 300 KB. */
const proofsAtOnce = 5_000;

/** More than there are nodes in any cluster. */
const sharedKeysMax = 1_024;

const algorithm = 'aes-256-gcm';
const nonceBytes = 12;
const tagBytes = 16;

interface Question {
  /** Public key of the asking process. */
  readonly publicKey: string;
  /** The process that `after` belongs to, by its public key. */
  readonly process: string;
  readonly after: number;
}
interface Answer {
  readonly publicKey: string;
  readonly sealed: string;
}
interface Content {
  readonly key: ProofKey;
  readonly proofs: readonly string[];
  readonly last: number;
}

export class PasswordExchange {
  readonly #cluster: Pick<Cluster, 'node' | 'metadata' | 'ask' | 'answer'>;
  readonly #clock: Pick<Clock, 'after'>;
  readonly #known: KnownPasswords;
  readonly #secret: string;
  readonly #sharedKeys = new Map<string, Buffer>();
  readonly #keys = generateKeyPairSync('x25519');
  readonly #publicKey = this.#keys.publicKey.export({ format: 'der', type: 'spki' }).toString('base64');
  readonly #asked = new Set<number>();
  #isStopped = false;

  /** Answers the questions of other nodes from now on. `secret`: the cluster's secret. */
  constructor(
    cluster: Pick<Cluster, 'node' | 'metadata' | 'ask' | 'answer'>,
    clock: Pick<Clock, 'after'>,
    known: KnownPasswords,
    secret: string,
  ) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#known = known;
    this.#secret = secret;
    cluster.answer(question, (body) => this.#answer(body as Question));
  }

  /** Asks the other nodes until `stop`. */
  start(): void {
    if (this.#isStopped) return;
    for (const { node } of this.#cluster.metadata.nodes())
      if (node !== this.#cluster.node && !this.#asked.has(node)) void this.#follow(node);
    this.#clock.after(roundMilliseconds, () => this.start());
  }

  stop(): void {
    this.#isStopped = true;
  }

  async #follow(node: number): Promise<void> {
    this.#asked.add(node);
    let [process, after] = ['', 0];
    while (!this.#isStopped) {
      const body: Question = { publicKey: this.#publicKey, process, after };
      const { answers } = await this.#cluster.ask(question, body, { milliseconds: askMilliseconds, nodes: [node] });
      const answer = answers[0]?.value as Answer | undefined;
      const content = answer === undefined ? null : this.#open(answer);
      if (content === null) break;
      if (this.#known.agree(content.key)) this.#known.addRight(content.proofs);
      [process, after] = [answer!.publicKey, content.last];
    }
    this.#asked.delete(node);
  }

  async #answer({ publicKey, process, after }: Question): Promise<Answer> {
    const from = process === this.#publicKey ? after : 0;
    const isNew = process !== this.#publicKey || this.#known.after(from, 1).proofs.length > 0;
    if (!isNew) await this.#known.whenNews(newsMilliseconds, this.#clock);
    return this.#seal(publicKey, { key: this.#known.key, ...this.#known.after(from, proofsAtOnce) });
  }

  /** Computed once for each process: nodes ask each other every few seconds, and this takes longer than the rest. */
  #sharedKey(publicKey: string): Buffer {
    const known = this.#sharedKeys.get(publicKey);
    if (known !== undefined) return known;
    const key = this.#computeKey(publicKey);
    // The keys of ended processes are not needed again.
    if (this.#sharedKeys.size >= sharedKeysMax) this.#sharedKeys.clear();
    this.#sharedKeys.set(publicKey, key);
    return key;
  }

  #computeKey(publicKey: string): Buffer {
    const theirs = createPublicKey({ key: Buffer.from(publicKey, 'base64'), format: 'der', type: 'spki' });
    const shared = diffieHellman({ privateKey: this.#keys.privateKey, publicKey: theirs });
    const purpose = ['warren known passwords', ...[this.#publicKey, publicKey].sort()].join(' ');
    return Buffer.from(hkdfSync('sha256', shared, this.#secret, purpose, 32));
  }

  #seal(publicKey: string, content: Content): Answer {
    const nonce = randomBytes(nonceBytes);
    const cipher = createCipheriv(algorithm, this.#sharedKey(publicKey), nonce);
    const sealed = Buffer.concat([cipher.update(JSON.stringify(content), 'utf8'), cipher.final()]);
    return {
      publicKey: this.#publicKey,
      sealed: Buffer.concat([nonce, cipher.getAuthTag(), sealed]).toString('base64'),
    };
  }

  /** Decrypts an answer. Null: it was not encrypted for this process by a node that knows the secret. */
  #open({ publicKey, sealed }: Answer): Content | null {
    const bytes = Buffer.from(sealed, 'base64');
    const tagEnd = nonceBytes + tagBytes;
    try {
      const nonce = bytes.subarray(0, nonceBytes);
      const decipher = createDecipheriv(algorithm, this.#sharedKey(publicKey), nonce);
      decipher.setAuthTag(bytes.subarray(nonceBytes, tagEnd));
      const text = decipher.update(bytes.subarray(tagEnd), undefined, 'utf8') + decipher.final('utf8');
      return JSON.parse(text) as Content;
    } catch {
      return null;
    }
  }
}
