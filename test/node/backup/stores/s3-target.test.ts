// The URL and region of a bucket, from options, the environment and the AWS profile. No test here sends a request.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { devNull, tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createCredentialSource } from '../../../../node/backup/stores/aws-credentials.ts';
import { loadProfile } from '../../../../node/backup/stores/aws-profile.ts';
import { readAddress, readTarget } from '../../../../node/backup/stores/s3-target.ts';
import { failureOf } from './contract.ts';

const config = `
[profile paris]
region = eu-west-3
s3 =
  addressing_style = path
[profile own]
endpoint_url = https://own:9000
s3 =
  addressing_style = virtual
[profile split]
endpoint_url = https://own:9000
services = split
[services split]
s3 =
  endpoint_url = https://storage
[profile broken]
services = missing
`;

async function urlOf(location: string, { endpoint, addressing, ...variables }: Record<string, string>) {
  const folder = mkdtempSync(join(tmpdir(), 'warren-aws-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const environment = { AWS_CONFIG_FILE: join(folder, 'config'), AWS_SHARED_CREDENTIALS_FILE: devNull, ...variables };
  writeFileSync(environment.AWS_CONFIG_FILE, config);
  const profile = await loadProfile(environment);
  return readTarget(readAddress(location).bucket, { environment, endpoint, addressing }, profile).url.href;
}

it.each<[string, Record<string, string>, string]>([
  ['s3://b', {}, 'https://b.s3.us-east-1.amazonaws.com/'],
  ['s3://b', { AWS_REGION: '', AWS_DEFAULT_REGION: 'eu-west-1' }, 'https://b.s3.eu-west-1.amazonaws.com/'],
  ['s3://b', { AWS_REGION: 'cn-north-1', AWS_DEFAULT_REGION: 'x' }, 'https://b.s3.cn-north-1.amazonaws.com.cn/'],
  ['s3://b.c/p', {}, 'https://s3.us-east-1.amazonaws.com/b.c'],
  ['s3://b', { AWS_ENDPOINT_URL: 'http://one:9000/' }, 'http://one:9000/b'],
  ['s3://b', { AWS_ENDPOINT_URL: 'http://one', AWS_ENDPOINT_URL_S3: 'https://two/s3' }, 'https://two/s3/b'],
  ['s3://b', { AWS_ENDPOINT_URL_S3: 'http://one', endpoint: 'http://two' }, 'http://two/b'],
  ['s3://b', { addressing: 'path' }, 'https://s3.us-east-1.amazonaws.com/b'],
  ['s3://b.c', { addressing: 'virtual', endpoint: 'http://one:9000/s3/' }, 'http://b.c.one:9000/s3'],
  ['s3://b', { AWS_PROFILE: 'paris' }, 'https://s3.eu-west-3.amazonaws.com/b'],
  [
    's3://b',
    { AWS_PROFILE: 'paris', AWS_REGION: 'eu-west-1', addressing: 'auto' },
    'https://b.s3.eu-west-1.amazonaws.com/',
  ],
  ['s3://b', { AWS_PROFILE: 'own' }, 'https://b.own:9000/'],
  [
    's3://b',
    { AWS_PROFILE: 'own', AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: 'true' },
    'https://b.s3.us-east-1.amazonaws.com/',
  ],
  ['s3://b', { AWS_PROFILE: 'split' }, 'https://storage/b'],
  ['s3://b', { AWS_PROFILE: 'split', AWS_ENDPOINT_URL: 'http://one' }, 'http://one/b'],
])('%s with %j is at %s', async (location, settings, url) => {
  expect(await urlOf(location, settings)).toBe(url);
});

it.each<[string, Record<string, string>, string]>([
  ['s3://', {}, 'address is invalid'],
  ['s3://id:the-secret@b', {}, 'address is invalid'],
  ['s3://b/../c', {}, 'address is invalid'],
  ['s3://b', { AWS_REGION: 'other.example/' }, 'region is invalid'],
  ['s3://b', { AWS_ENDPOINT_URL: 'host:9000' }, 'endpoint is invalid'],
  ['s3://b', { AWS_ENDPOINT_URL: 'http://id:the-secret@host' }, 'endpoint is invalid'],
  ['s3://b', { addressing: 'dns' }, 'auto, path or virtual'],
  ['s3://b', { addressing: 'virtual', endpoint: 'http://127.0.0.1' }, 'Use --s3-addressing path'],
  ['s3://b', { addressing: 'virtual', endpoint: 'http://[::1]' }, 'Use --s3-addressing path'],
  ['s3://B', { addressing: 'virtual' }, 'Use --s3-addressing path'],
  ['s3://b', { AWS_PROFILE: 'pari' }, "profile 'pari' has no settings"],
  ['s3://b', { AWS_PROFILE: 'broken' }, '[services missing], which does not exist'],
])('%s with %j is rejected', async (location, settings, expected) => {
  const message = await failureOf(urlOf(location, settings));
  expect(message).toContain(expected);
  expect(message).not.toContain('the-secret');
});

it.each([
  [{ AWS_ACCESS_KEY_ID: 'id' }, 'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY'],
  [{ AWS_SECRET_ACCESS_KEY: 'the-secret' }, 'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY'],
  [{ AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'a', AWS_SESSION_TOKEN: 'the-secret\nx' }, 'invalid character'],
])('the key %j is rejected', (environment, message) => {
  const options = { environment, signal: new AbortController().signal, timeoutMilliseconds: 1000 };
  expect(() => createCredentialSource('us-east-1', options)).toThrow(message);
  expect(() => createCredentialSource('us-east-1', options)).not.toThrow('the-secret');
});
