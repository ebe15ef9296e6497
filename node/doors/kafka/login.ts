// How clients log in: by a user's name and password, or by a proof that they know it; or without both, as `guest`. PURE.
//
//   PLAIN     one token: another identity, user and password, with NUL between them
//   OAUTHBEARER  one (RFC 7628): n,,  auth=Bearer TOKEN  vhost=SHOP, with a byte 1 after each; without vhost it is '/'
//   SCRAM     two (RFC 5802): n,,n=USER,r=NONCE ──► r=NONCES,s=SALT,i=ROUNDS;  c=biws,r=NONCES,p=PROOF ──► v=SIGNATURE
//
//   user ALICE            virtual host '/'
//   user SHOP:ALICE       virtual host SHOP, unless a user has that whole name

import { BrokerError } from '../../base/errors.ts';
import type { BrokerApi, Principal, Reply, ScramDigest } from '../../broker/api.ts';
import { splitName } from '../listener/credentials.ts';

const usualVhost = '/';
/** The user of clients that do not log in. */
const guest = 'guest';

export interface Login {
  readonly principal: Principal;
  readonly vhost: string;
}

/** An answer to a client's token. `login`: who has logged in by it; null: another token must follow. */
export interface Step {
  readonly token: Buffer;
  readonly login: Login | null;
}

/** One login, token by token. */
export interface Exchange {
  /** The user that the client has named; '' before that. */
  readonly user: string;
  /** Returns a function that gives up: then no reply follows. */
  take(token: Buffer, reply: Reply<Step>): () => void;
}

export interface LoginContext {
  readonly broker: BrokerApi;
  readonly remoteAddress: string;
  /** Returns a text that nobody can guess. */
  unique(): string;
}

const byToken = 'OAUTHBEARER';
const exchanges: Readonly<Record<string, (context: LoginContext) => Exchange>> = {
  PLAIN: (context) => new Plain(context),
  'SCRAM-SHA-256': (context) => new Scram(context, 'sha256'),
  'SCRAM-SHA-512': (context) => new Scram(context, 'sha512'),
  [byToken]: (context) => new Bearer(context),
};
/** `takesTokens`: clients may log in by the token of an OAuth 2 provider. */
export const mechanismsFor = (takesTokens: boolean): readonly string[] =>
  Object.keys(exchanges).filter((name) => takesTokens || name !== byToken);

/** Null: there is no such mechanism. */
export const beginExchange = (mechanism: string, context: LoginContext): Exchange | null =>
  Object.hasOwn(exchanges, mechanism) ? exchanges[mechanism]!(context) : null;

/** Logs in the guest by its first password. So a client without a login gets in exactly where one with that known password does (`loopback.users`). */
export const logInGuest = (broker: BrokerApi, remoteAddress: string, reply: Reply<Login>): (() => void) =>
  broker.login(guest, guest, remoteAddress, (outcome) =>
    reply(
      outcome.ok
        ? { ok: true, value: { principal: outcome.value, vhost: usualVhost } }
        : { ok: false, error: withoutLogin(outcome.error) },
    ),
  );

/** Tells the reader of the log that the client lacks a login. */
const withoutLogin = (error: BrokerError): BrokerError =>
  error.code === 'login-refused'
    ? new BrokerError(
        error.code,
        `the client did not use SASL, so Warren tried to log it in as ${guest}: ${error.detail}`,
      )
    : error;

const malformed = (mechanism: string) =>
  ({ ok: false, error: new BrokerError('login-refused', `the SASL token is not valid for ${mechanism}`) }) as const;
const nothing = Buffer.alloc(0);
const noMore = () => {};

class Plain implements Exchange {
  user = '';
  readonly #context: LoginContext;

  constructor(context: LoginContext) {
    this.#context = context;
  }

  take(token: Buffer, reply: Reply<Step>): () => void {
    const [, name = '', password, ...rest] = token.toString('utf8').split('\0');
    this.user = name;
    if (password === undefined || rest.length > 0) {
      reply(malformed('PLAIN'));
      return noMore;
    }
    const { broker, remoteAddress } = this.#context;
    const { user, vhost } = splitName(name, usualVhost, broker);
    return broker.login(user, password, remoteAddress, (outcome) =>
      reply(outcome.ok ? { ok: true, value: { token: nothing, login: { principal: outcome.value, vhost } } } : outcome),
    );
  }
}

class Bearer implements Exchange {
  readonly user = '';
  readonly #context: LoginContext;

  constructor(context: LoginContext) {
    this.#context = context;
  }

  take(message: Buffer, reply: Reply<Step>): () => void {
    const [head = '', ...pairs] = message.toString('utf8').split('\x01');
    const fields = new Map(pairs.map((pair) => [pair.replace(/=.*/s, ''), pair.replace(/^[^=]*=/, '')]));
    const [, token] = /^bearer +(\S+)$/i.exec(fields.get('auth') ?? '') ?? [];
    if (!/^[ny],/.test(head) || token === undefined) {
      reply(malformed(byToken));
      return noMore;
    }
    const vhost = fields.get('vhost') ?? usualVhost;
    const { broker, remoteAddress } = this.#context;
    return broker.login('', token, remoteAddress, (outcome) =>
      reply(outcome.ok ? { ok: true, value: { token: nothing, login: { principal: outcome.value, vhost } } } : outcome),
    );
  }
}

class Scram implements Exchange {
  user = '';
  #vhost = usualVhost;
  readonly #context: LoginContext;
  readonly #digest: ScramDigest;
  /** The first messages of both sides; null: the client has not begun. */
  #begun: { readonly messages: string; readonly nonces: string } | null = null;

  constructor(context: LoginContext, digest: ScramDigest) {
    this.#context = context;
    this.#digest = digest;
  }

  take(token: Buffer, reply: Reply<Step>): () => void {
    const text = token.toString('utf8');
    let isWanted = true;
    const answer: Reply<Step> = (outcome) => {
      if (isWanted) reply(outcome);
    };
    if (this.#begun === null) this.#begin(text, answer);
    else this.#finish(text, this.#begun, answer);
    return () => {
      isWanted = false;
    };
  }

  #begin(text: string, reply: Reply<Step>): void {
    const [, bare = '', name = '', nonce = ''] =
      /^[ny],[^,]*,(n=([^,]+),r=([\x21-\x2b\x2d-\x7e]+)(?:,.*)?)$/.exec(text) ?? [];
    if (bare === '') return reply(malformed('SCRAM'));
    const full = name.replaceAll('=2C', ',').replaceAll('=3D', '=');
    const { broker, unique } = this.#context;
    const { user, vhost } = splitName(full, usualVhost, broker);
    this.user = user;
    this.#vhost = vhost;
    const { salt, rounds } = broker.scramChallenge(this.user, this.#digest);
    const nonces = nonce + unique();
    const first = `r=${nonces},s=${salt},i=${rounds}`;
    this.#begun = { messages: `${bare},${first}`, nonces };
    reply({ ok: true, value: { token: Buffer.from(first), login: null } });
  }

  #finish(
    text: string,
    { messages, nonces }: { readonly messages: string; readonly nonces: string },
    reply: Reply<Step>,
  ): void {
    const [, bare = '', channel = '', answered = '', proof = ''] =
      /^(c=([^,]*),r=([^,]*)(?:,.*)?),p=([^,]+)$/.exec(text) ?? [];
    // The client repeats how its first message began. Channels are not bound. Older librdkafka puts its own nonce before both once more.
    const isExpected = answered.endsWith(nonces) && /^[ny],/.test(Buffer.from(channel, 'base64').toString('latin1'));
    if (!isExpected) return reply(malformed('SCRAM'));
    const { broker, remoteAddress } = this.#context;
    const claim = { user: this.user, digest: this.#digest, messages: `${messages},${bare}` };
    broker.loginByProof({ ...claim, proof: Buffer.from(proof, 'base64') }, remoteAddress, (outcome) => {
      if (!outcome.ok) return reply(outcome);
      const { principal, signature } = outcome.value;
      const token = Buffer.from(`v=${signature.toString('base64')}`);
      reply({ ok: true, value: { token, login: { principal, vhost: this.#vhost } } });
    });
  }
}
