// The files behind `peer.tls.*`: who this node is to the others, and which authorities sign their certificates. Reads them again when they change.

import type { X509Certificate } from 'node:crypto';
import { createPeerNet, type PeerNet, type PeerTls } from '../../cluster/index.ts';
import type { ListenerLog } from '../doors/listener/protocol.ts';
import type { Settings } from '../settings/index.ts';
import { toPem } from './certificates.ts';
import { type FileWatch, readIdentityFiles, watchFiles } from './tls.ts';

const peerFiles = {
  certificate: 'peer.tls.certificate.file',
  key: 'peer.tls.key.file',
  password: 'peer.tls.key.password',
  authorities: 'peer.tls.ca.file',
  revoked: 'peer.tls.crl.file',
} as const;

/** Null: nodes connect without TLS. A text has a line for each problem. `process`: the name of the node, or that of a further process, which has the node's certificate. */
export function readPeerTls(settings: Settings, process: string): PeerTls | string | null {
  const name = process.replace(/\/\d+$/, '');
  if (settings['peer.tls.mode'] === 'off') return null;
  const read = readIdentityFiles(settings, peerFiles);
  if (typeof read === 'string') return read;
  const { certificates, key, authorities, revoked } = read;
  const own = certificates[0]!;
  const file = `peer.tls.certificate.file = ${JSON.stringify(settings['peer.tls.certificate.file'])}`;
  if (own.checkHost(name, { subject: 'always', wildcards: false }) === undefined)
    return `${file}: was issued for ${own.subject.replaceAll('\n', ', ')}, not for node ${name}. Its common name or one of its DNS names must be ${name}`;
  if (!isSignedBy([...certificates.slice(1), ...authorities], own))
    return `${file}: is not signed by any CA in peer.tls.ca.file`;
  return {
    certificate: toPem(certificates),
    key,
    authorities: toPem(authorities),
    revoked,
    takesPlain: settings['peer.tls.mode'] === 'optional',
    handshakeMilliseconds: settings['peer.handshake.milliseconds'],
  };
}

const isSignedBy = (signers: readonly X509Certificate[], certificate: X509Certificate): boolean =>
  signers.some((signer) => certificate.checkIssued(signer) && certificate.verify(signer.publicKey));

/** The certificate that other nodes get. */
export function peerCertificate(settings: Settings, name: string): Buffer | null {
  const read = readPeerTls(settings, name);
  return read === null || typeof read === 'string' ? null : read.certificate;
}

/** Returns how this node connects to the others, and the watch over its files. Null: without TLS. */
export function openPeerNet(
  settings: Settings,
  name: string,
  log: Pick<ListenerLog, 'info' | 'warn'>,
): { readonly net: PeerNet; readonly files: FileWatch } | null {
  const tls = readPeerTls(settings, name);
  if (typeof tls === 'string') throw new Error(tls);
  if (tls === null) return null;
  const net = createPeerNet(tls);
  const files = watchFiles(settings, peerFiles, log, () => {
    const changed = readPeerTls(settings, name);
    if (typeof changed === 'string') return changed;
    if (changed !== null) net.identify(changed);
    return null;
  });
  return { net, files };
}
