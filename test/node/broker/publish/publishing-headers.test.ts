import { expect, test } from 'vitest';
import type { MetadataView } from '../../../../cluster/index.ts';
import type { Publication } from '../../../../node/broker/api.ts';
import { routeTo } from '../../../../node/broker/publish/publishing.ts';
import { encodeProperties } from '../../../../node/message/fields.ts';

test('the headers of a message are decoded once, however often routing asks for them', () => {
  const given: unknown[] = [];
  const route = (_vhost: string, _exchange: string, _key: string, headers: () => unknown) =>
    void given.push(headers(), headers());
  const publication = { exchange: 'headers', routingKey: 'a' } as Publication;
  routeTo({ route } as unknown as MetadataView, '/', publication, encodeProperties({ headers: { CC: ['b'] } }), ['b']);
  expect(given[0]).toEqual({ CC: ['b'] });
  expect(given[1]).toBe(given[0]);
});
