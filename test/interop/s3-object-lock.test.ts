// The S3 store in a SeaweedFS bucket with versioning and a default retention period.

import { devNull } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import { createS3Client } from '../../node/backup/stores/s3-client.ts';
import { namesIn, noise, open } from '../node/backup/stores/contract.ts';
import { isS3Missing, startS3 } from '../support/s3-server.ts';

const versioning = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
const lock = `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>
  <Rule><DefaultRetention><Mode>COMPLIANCE</Mode><Days>1</Days></DefaultRetention></Rule></ObjectLockConfiguration>`;

it.skipIf(isS3Missing())(
  'a locked bucket accepts objects, and a deletion hides an object and keeps its version',
  async () => {
    const server = await startS3();
    onTestFinished(() => server.stop());
    await server.createBucket('locked');
    const environment = { ...server.environment, AWS_CONFIG_FILE: devNull, AWS_SHARED_CREDENTIALS_FILE: devNull };
    const options = { environment, signal: new AbortController().signal, timeoutMilliseconds: 30_000, retriesMax: 0 };
    const client = await createS3Client('s3://locked', 'locked', options);
    onTestFinished(() => client.close());
    const send = (method: 'GET' | 'PUT', resource: string, body = '') =>
      client.send({
        action: 'configure',
        method,
        resource,
        pieces: [Buffer.from(body)],
        read: (answer) => `${answer.body}`,
      });
    await send('PUT', '?versioning', versioning);
    await send('PUT', '?object-lock', lock);

    const notices: string[] = [];
    const store = open('s3://locked/p', { environment, onNotice: (notice) => notices.push(notice) });
    for (const name of ['objects/a', 'objects/b']) await store.put(name, [noise(100)]);
    expect(await send('GET', '/p/objects/a?retention')).toContain('COMPLIANCE');
    await store.delete('objects/a');
    expect(notices).toEqual([expect.stringContaining('frees no space')]);
    expect(await store.get('objects/a')).toBeNull();
    expect(await namesIn(store, 'objects')).toEqual(['objects/b']);
    expect(await store.get('objects/b')).toEqual(noise(100));
    expect(await send('GET', '?versions')).toMatch(/<Version>\s*<Key>p\/objects\/a</);
  },
);
