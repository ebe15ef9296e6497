// A node without a majority cannot tell who a sender is. SDKs try again after 503, and never after 403.

import { expect, it } from 'vitest';
import type { Reply } from '../../../../node/broker/api.ts';
import { metadataUnavailable } from '../../../../node/broker/unavailable.ts';
import { Senders } from '../../../../node/doors/sqs/senders.ts';
import { signRequest } from '../../../support/sign-request.ts';

it.each([
  ['127.0.0.1', { principal: { user: 'guest' } }],
  ['192.0.2.1', { status: 403 }],
])('judges an unknown key from %s only once the metadata is fresh', async (remoteAddress, later) => {
  const admin = { isFresh: false, metadata: { access: { version: 1, userByAccessKey: () => undefined } } };
  const login = (user: string, _password: string, _address: string, reply: Reply<object>) =>
    reply(admin.isFresh ? { ok: true, value: { user } } : { ok: false, error: metadataUnavailable() });
  const senders = new Senders({ admin, broker: { login }, entrance: { failed: async () => {} } } as never);
  const headers: Record<string, string> = {
    host: 'localhost',
    ...signRequest({ id: 'a', secret: 'b' }, 'localhost', '', 0),
  };
  const head = { method: 'POST', url: '/', header: (name: string) => headers[name], body: Buffer.alloc(0) };
  const claim = () => senders.claim(head, { headers, socket: { remoteAddress } } as never).catch((error) => error);
  expect(await claim()).toMatchObject({ code: 'unavailable' });
  admin.isFresh = true;
  expect(await claim()).toMatchObject(later);
});
