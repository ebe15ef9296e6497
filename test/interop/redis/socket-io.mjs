// Three servers of socket.io, one on each node, as a program of `redis-channels.test.ts`: the classic adapter on ioredis, or the sharded one on
// node-redis. The first server also prints which servers answer it: `sockets PLACES` for fetchSockets, `servers PLACES` for serverSideEmit.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import process from 'node:process';

const require = createRequire(import.meta.url);
const { createAdapter, createShardedAdapter } = require('@socket.io/redis-adapter');
const { Server } = require('socket.io');
const { io } = require('socket.io-client');
const [name, publisher, survivor, victim] = process.argv.slice(2);

async function openAdapter(url) {
  if (name === 'socket.io') {
    const { Redis } = require('ioredis');
    const open = () => new Redis(url, { retryStrategy: () => 200, maxRetriesPerRequest: null });
    return createAdapter(open().on('error', console.error), open().on('error', console.error));
  }
  const { createClient } = require('redis');
  const open = () => createClient({ url, socket: { reconnectStrategy: 200 } }).on('error', console.error);
  return createShardedAdapter(await open().connect(), await open().connect());
}

/** Starts a server with two sockets, of which one is in the room. */
async function serve(place, url) {
  const http = createServer().listen(0, '127.0.0.1');
  await once(http, 'listening');
  const server = new Server(http, { adapter: await openAdapter(url) });
  server.on('place', (answer) => answer(place));
  server.on('connection', (socket) => {
    socket.data.place = place;
    socket.join(socket.handshake.auth.room);
  });
  for (const room of ['room', 'lobby']) {
    const socket = io(`ws://127.0.0.1:${http.address().port}`, { auth: { room }, transports: ['websocket'] });
    if (place !== 'publisher') socket.on('number', (number) => console.log(place, room, `${number}`));
    await once(socket, 'connect');
  }
  return server;
}

const [server] = await Promise.all(Object.entries({ publisher, survivor, victim }).map((entry) => serve(...entry)));
const print = (label, places) =>
  places.then(
    (all) => console.log(label, all.sort().join()),
    (error) => console.log(label, error.message),
  );
const fetchPlaces = async () => (await server.in('room').fetchSockets()).map(({ data }) => data.place);
let number = 0;
setInterval(() => server.to('room').emit('number', number++), 250);
setInterval(() => {
  print('sockets', fetchPlaces());
  print('servers', server.serverSideEmitWithAck('place'));
}, 500);
