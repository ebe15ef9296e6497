// Finds the user who sends a request: the owner of the access key that signed it, or `guest` for programs on the node's own machine while that user has its
// first password.
//
//   headers ──► claim: which user, refused at once if there is none ──► body ──► proof: the signature covers the whole request
//
// State owned: signing keys; whether the guest can log in.

import type { IncomingMessage } from 'node:http';
import type { Entrance } from '../../access/entrance.ts';
import { usualRegion } from '../../base/amazon-signature.ts';
import type { Outcome, Principal } from '../../broker/api.ts';
import type { RequestNode } from '../door.ts';
import { clientAddress } from '../http-kit/client-address.ts';
import { SqsError } from './errors.ts';
import { isLocalProgram } from './local-programs.ts';
import type { RawRequest } from './protocol.ts';
import { readSignature, type Signature, signatureProblem } from './signature.ts';
import { SigningKeys } from './signing-keys.ts';

/** Name and password of the user that a cluster begins with. */
const guest = 'guest';

/** The sender of a request, as its headers say. */
export interface Claim {
  readonly principal: Principal;
  readonly region: string;
  readonly remoteAddress: string;
  /** The signature of the request; null: a local program sent it, which needs no proof. */
  readonly signed: { readonly signature: Signature; readonly key: Buffer } | null;
}

export class Senders {
  readonly #node: Pick<RequestNode, 'admin' | 'broker' | 'clients'>;
  readonly #entrance: Entrance;
  readonly #keys: SigningKeys;
  readonly #wall: () => number;
  /** The version of the users in which the guest could not log in. */
  #withoutGuest = -1;

  constructor(node: RequestNode) {
    const { entrance, sealer, wall } = node;
    this.#node = node;
    this.#entrance = entrance;
    this.#keys = new SigningKeys(sealer);
    this.#wall = wall;
  }

  /** Rejects if the sender of a request is no user. Reads no body. */
  async claim(head: RawRequest, request: IncomingMessage): Promise<Claim> {
    const signature = readSignature(head);
    const remoteAddress = clientAddress(request);
    const region = signature?.region ?? usualRegion;
    // Old metadata may lack a new key, or still have a deleted one.
    if (signature !== null && !this.#node.admin.isFresh) await this.#node.clients.whenFresh();
    const user = signature === null ? undefined : this.#node.admin.metadata.access.userByAccessKey(signature.keyId);
    if (signature === null || user === undefined) {
      const isLocal = isLocalProgram(request, signature?.isInQuery === true);
      const principal = isLocal ? await this.#guest(remoteAddress) : null;
      if (principal !== null) return { principal, region, remoteAddress, signed: null };
      throw await this.#refused(signature?.keyId ?? '', remoteAddress, unknownSender(signature));
    }
    const principal = { user: user.name, uid: user.uid, tags: user.tags };
    const key = this.#keys.keyOf(user.accessKeys.find(({ id }) => id === signature.keyId)!, signature.scope);
    if (key !== null) return { principal, region, remoteAddress, signed: { signature, key } };
    const text = 'The access key was created with a different cluster.secret. Create a new access key.';
    throw await this.#refused(signature.keyId, remoteAddress, new SqsError('UnrecognizedClientException', text));
  }

  /** Rejects unless the request was signed as its headers claim, and comes from where its user may. */
  async prove(claim: Claim, raw: RawRequest): Promise<void> {
    const { principal, remoteAddress, signed } = claim;
    if (signed === null) return;
    const { signature, key } = signed;
    // The body may have taken minutes.
    await this.confirm(claim);
    const problem = signatureProblem(raw, signature, key, this.#wall());
    if (problem !== null)
      throw await this.#refused(signature.keyId, remoteAddress, new SqsError('InvalidSignatureException', problem));
    const refusal = this.#entrance.welcome(principal, remoteAddress);
    if (refusal === null) return;
    throw await this.#refused(signature.keyId, remoteAddress, new SqsError('AccessDeniedException', refusal.detail));
  }

  /** Rejects if the claim's access key has been deleted, or if a local program can no longer log in as the guest. */
  async confirm({ principal, remoteAddress, signed }: Claim): Promise<void> {
    const { admin, clients } = this.#node;
    if (signed !== null && !admin.isFresh) await clients.whenFresh();
    const signature = signed?.signature ?? null;
    const user =
      signature === null ? await this.#guest(remoteAddress) : admin.metadata.access.userByAccessKey(signature.keyId);
    if (user?.uid !== principal.uid)
      throw await this.#refused(signature?.keyId ?? '', remoteAddress, unknownSender(signature));
  }

  /** Returns the error once the client may be told. */
  async #refused(keyId: string, remoteAddress: string, error: SqsError): Promise<SqsError> {
    await this.#entrance.failed(keyId, remoteAddress, `Amazon SQS: ${error.message}`);
    return error;
  }

  /** The guest, if that user still has its first password. A refusal counts until the users change, so that it is no series of failed logins. */
  async #guest(remoteAddress: string): Promise<Principal | null> {
    const { version } = this.#node.admin.metadata.access;
    if (this.#withoutGuest === version) return null;
    const outcome = await new Promise<Outcome<Principal>>((resolve) =>
      this.#node.broker.login(guest, guest, remoteAddress, resolve),
    );
    if (outcome.ok) return outcome.value;
    if (outcome.error.code !== 'login-refused') throw outcome.error;
    this.#withoutGuest = version;
    return null;
  }
}

function unknownSender(signature: Signature | null): SqsError {
  // The fallback to 'guest' did not apply: it needs the initial password, and a local request that passed no HTTP proxy.
  const wayOut = "Sign the request with a Warren user's access key (create one with POST /api/users/NAME/access-keys).";
  if (signature === null) return new SqsError('AccessDeniedException', `The request is not signed. ${wayOut}`);
  return new SqsError('UnrecognizedClientException', `The access key in the request is not recognized. ${wayOut}`);
}
