// Answers the requests that ask for a WebSocket, and hands each new connection to the door of its subprotocol. That door's listener counts the
// client, times it and disconnects it.
//
// State owned: the memory of unfinished messages, and the doors, once the node has a broker.

import { type IncomingMessage, type ServerResponse, STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { WebSocketServer } from 'ws';
import { certifiedName, formatAddress, netDefaults } from '../../../cluster/index.ts';
import type { Settings } from '../../settings/index.ts';
import { tokenBytesMax } from '../../settings/oauth.ts';
import type { OpenRequestDoor, RequestNode, StartingNode, WebSocketTarget } from '../door.ts';
import { clientAddress } from '../http-kit/client-address.ts';
import { type HttpGuest, HttpListener, splitUrl } from '../http-kit/http-listener.ts';
import type { HttpUpgrades } from '../http-kit/upgrades.ts';
import { Assembly } from '../listener/assembly.ts';
import { WebSocketConnection } from './connection.ts';
import { guardOf, type PageRules } from './pages.ts';

const paths = ['/ws', '/mqtt'];
/** Mosquitto takes any path, and mqtt.js asks for `/` by default. */
const servedPath = /^\/((ws|mqtt)\/?)?$/;
/** Clients split a message into fragments of 4 KiB or more, and each fragment takes memory beside its bytes. */
const fragmentBytes = 4_000;

type Refusal = readonly [status: number, error: string, reason: string];

/** The users whose password the node supplies for clients without a name. Any page could type guest's first password, so that one is left out. */
const anonymousUsers = (settings: Settings): string[] =>
  (['mqtt', 'stomp'] as const).flatMap((protocol) => {
    const [user, password] = [settings[`${protocol}.anonymous.user`], settings[`${protocol}.anonymous.password`]];
    return settings[`${protocol}.anonymous`] === 'off' || (user === 'guest' && password === 'guest') ? [] : [user];
  });

export function openWebSocket(settings: Settings, node: StartingNode): OpenRequestDoor {
  const upgrades = new Upgrades(settings, node);
  const guest: HttpGuest = {
    upgrades,
    claims: () => false,
    answer(request, response) {
      const reason = `this port serves only WebSocket, at ${paths.join(' and ')}`;
      const isKnown = paths.includes(splitUrl(request)[0]);
      if (isKnown) response.setHeader('upgrade', 'websocket');
      answer(response, isKnown ? [426, 'upgrade-required', reason] : [404, 'not-found', reason]);
    },
    answerFailure: (_, response, detail) => answer(response, [500, 'internal-error', detail]),
  };
  return {
    listener: new HttpListener(settings, guest, node.failed),
    guest,
    serve: (serving, targets) => upgrades.serve(serving, targets),
  };
}

class Upgrades implements HttpUpgrades {
  readonly #settings: Settings;
  readonly #node: StartingNode;
  readonly #server: WebSocketServer;
  readonly #assembly: Assembly;
  #serving: { readonly targets: readonly WebSocketTarget[]; readonly pages: PageRules } | null = null;
  /** The subprotocol for the handshake that runs now. */
  #chosen = '';

  constructor(settings: Settings, node: StartingNode) {
    this.#settings = settings;
    this.#node = node;
    this.#assembly = new Assembly(settings['websocket.assembly.bytes.max'], 'websocket.assembly.bytes.max');
    const maxPayload = settings['websocket.message.bytes.max'];
    this.#server = new WebSocketServer({
      ...{ noServer: true, clientTracking: false, perMessageDeflate: false },
      ...{ maxPayload, maxFragments: Math.ceil(maxPayload / fragmentBytes) },
      ...{ closeTimeout: netDefaults.lingerMilliseconds },
      handleProtocols: () => this.#chosen,
    });
  }

  serve({ entrance }: RequestNode, targets: readonly WebSocketTarget[]): void {
    const { 'websocket.origins': origins, 'websocket.local.users': users } = this.#settings;
    const locals = [...users, ...anonymousUsers(this.#settings)];
    const isLocalUser = (user: string) => locals.includes(user) || entrance.isLoopbackUser(user);
    this.#serving = { targets, pages: { origins, isLocalUser } };
  }

  claims(request: IncomingMessage): boolean {
    const { upgrade, 'content-length': length = '0', 'transfer-encoding': encoding } = request.headers;
    // A handshake has no body. The HTTP parser would keep reading the socket until the body ends.
    if (length !== '0' || encoding !== undefined) return false;
    return upgrade?.toLowerCase() === 'websocket' && servedPath.test(splitUrl(request)[0]);
  }

  take(request: IncomingMessage, head: Buffer, protocol: string, upgraded: () => void): void {
    const { socket, headers } = request;
    const phase = this.#node.phase();
    if (this.#serving === null || phase !== 'running')
      return refuse(socket, [
        503,
        phase,
        `this node is ${phase} and is not accepting clients: try again, or connect to another node`,
      ]);
    const { targets, pages } = this.#serving;
    const offered = (headers['sec-websocket-protocol'] ?? '').split(',').map((name) => name.trim());
    const known = targets.flatMap(({ subprotocols }) => subprotocols);
    const subprotocol = known.find((name) => offered.includes(name));
    if (subprotocol === undefined) {
      const names = known.filter((name) => name !== '').join(', ');
      return refuse(socket, [400, 'bad_request', `Sec-WebSocket-Protocol must include one of ${names}`]);
    }
    const target = targets.find(({ subprotocols }) => subprotocols.includes(subprotocol))!;
    const refusal = this.#refusalOf(socket, protocol, target);
    if (refusal !== null) return refuse(socket, refusal);
    const { listener, frames } = target;
    const remoteAddress = formatAddress(clientAddress(request), socket.remotePort);
    this.#chosen = subprotocol;
    this.#server.handleUpgrade(request, socket, head, (webSocket) => {
      upgraded();
      // A client may turn the protocol's keep alive off.
      socket.setKeepAlive(true, 30_000);
      const connection = new WebSocketConnection(webSocket, socket, {
        ...{ remoteAddress, localAddress: formatAddress(socket.localAddress, socket.localPort) },
        ...{ certificate: certifiedName(socket), frames, assembly: this.#assembly, handshakes: listener.handshakes },
        loginBytesMax: Math.max(this.#settings['websocket.login.bytes.max'], 2 * tokenBytesMax(this.#settings)),
        warn: (reason) => listener.log.warn({ remoteAddress, reason }, 'disconnected a WebSocket client'),
      });
      const web = { guard: guardOf(headers, pages), loggedIn: () => connection.loggedIn() };
      listener.accept(connection, { hasTls: socket instanceof TLSSocket, web });
    });
  }

  #refusalOf(socket: Socket, protocol: string, { name, listener }: WebSocketTarget): Refusal | null {
    const key = protocol === 'http' ? 'websocket.http.protocols' : 'websocket.protocols';
    if (protocol === 'ws/stomp') {
      if (name !== 'stomp') return [404, 'not-found', 'this port serves only STOMP: use websocket.port'];
    } else if (!this.#settings[key].includes(name))
      return [404, 'not-found', `this port does not serve ${name} over WebSocket: add ${name} to ${key}`];
    if (socket instanceof TLSSocket && !socket.authorized) {
      if (socket.getPeerX509Certificate() !== undefined)
        return [403, 'access-refused', `the client certificate was rejected: ${socket.authorizationError}`];
      if (this.#settings['tls.clients'] === 'required')
        return [
          403,
          'access-refused',
          'a client certificate is required (tls.clients): connect to websocket.tls.port and present one',
        ];
    }
    // The parent of several processes counts connections by their port, so each process keeps to its share.
    if (listener.clients.size < Math.ceil(listener.connectionsMax / (1 + this.#node.others().length))) return null;
    listener.counters.connectionsRefused++;
    return [503, 'unavailable', `this node has too many connections (${name}.connections.max)`];
  }
}

function contentOf([status, error, reason]: Refusal) {
  const body = `${JSON.stringify({ error, reason })}\n`;
  const headers = {
    ...{ 'content-type': 'application/json', 'content-length': Buffer.byteLength(body), connection: 'close' },
    ...(status === 503 && { 'retry-after': '1' }),
  };
  return { status, headers, body };
}

function answer(response: ServerResponse, refusal: Refusal): void {
  const { status, headers, body } = contentOf(refusal);
  response.writeHead(status, headers).end(body);
}

/** Answers on a socket that the HTTP server has given up. */
function refuse(socket: Socket, refusal: Refusal): void {
  const { status, headers, body } = contentOf(refusal);
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  const linger = setTimeout(() => socket.destroy(), netDefaults.lingerMilliseconds);
  socket.once('close', () => clearTimeout(linger));
  socket.end(`HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n${lines.join('')}\r\n${body}`).resume();
}
