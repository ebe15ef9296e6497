// What a CONNECT asks for: version, user, virtual host and heart-beats. Throws for a header that is wrong. PURE, without state.

import type { CertifiedName } from '../../../cluster/index.ts';
import { BrokerError } from '../../base/errors.ts';
import { type Credentials, namelessLogin } from '../listener/credentials.ts';
import { type Headers, type Version, versions } from './frames.ts';
import { invalid } from './headers.ts';
import type { StompOptions } from './options.ts';

export function versionOf(headers: Headers): Version {
  const accepted = headers.get('accept-version') ?? '1.0';
  const offered = accepted.split(',').map((version) => version.trim());
  const version = versions.find((known) => offered.includes(known));
  if (version === undefined) throw invalid('accept-version', accepted, `must include one of ${versions.join(', ')}`);
  return version;
}

export function credentialsOf(headers: Headers, certificate: CertifiedName | null, options: StompOptions): Credentials {
  const [user, password] = [headers.get('login') ?? '', headers.get('passcode') ?? ''];
  if (user !== '' || password !== '') return { user, password, mechanism: 'PLAIN' };
  const login = namelessLogin(certificate, options, 'stomp.anonymous');
  if (login instanceof BrokerError) throw login;
  return login;
}

const ipAddress = /^(\d{1,3}(\.\d{1,3}){3}|\[?[\da-f]*:[\da-f]*:[\da-f:.]*\]?)$/i;

/** Clients that are told no virtual host send the address that they connect to. */
export function vhostOf(headers: Headers, { vhost, vhostAliases: aliases }: StompOptions): string {
  const host = headers.get('host') ?? '';
  return host === '' || aliases.includes(host) || aliases.includes('*') || ipAddress.test(host) ? vhost : host;
}

/** Milliseconds between two heart-beats; 0: none. */
export interface Heartbeats {
  readonly out: number;
  readonly in: number;
}

export function heartbeatsOf(headers: Headers, { heartbeatMillisecondsMin }: StompOptions): Heartbeats {
  const asked = headers.get('heart-beat') ?? '0,0';
  const [, can, wants] = /^ *(\d{1,15}) *, *(\d{1,15}) *$/.exec(asked) ?? [];
  if (can === undefined) throw invalid('heart-beat', asked, 'must be two numbers of milliseconds, such as 10000,10000');
  const agreed = (text?: string) => (Number(text) === 0 ? 0 : Math.max(Number(text), heartbeatMillisecondsMin));
  return { out: agreed(wants), in: agreed(can) };
}

/** Timers cannot be much longer. */
const tickMillisecondsMax = 86_400_000;

/** One timer serves both directions. The node sends twice in its interval, and waits for two intervals of the client. */
export function ticksOf(heartbeats: Heartbeats): { milliseconds: number; perBeat: number; silentMax: number } {
  const [sent, awaited] = [heartbeats.out || Number.POSITIVE_INFINITY, heartbeats.in || Number.POSITIVE_INFINITY];
  const milliseconds = Math.min(sent / 2, awaited / 2, tickMillisecondsMax);
  const [perBeat, silentMax] = [Math.floor(sent / 2 / milliseconds), Math.ceil((2 * awaited) / milliseconds)];
  return { milliseconds, perBeat, silentMax };
}
