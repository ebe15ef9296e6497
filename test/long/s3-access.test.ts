// How `warren backup` finds credentials and reaches S3. AWS's provider chain reads `process.env`, so each command is a process with its own environment.
//
// Every address is a mock on loopback, and instance metadata is disabled unless a test starts a mock for it.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage, RequestListener } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { answer, error, serve } from '../node/backup/stores/mock-s3.ts';
import { createAuthority, createCertificate } from '../support/certificates.ts';
import { root } from '../support/root.ts';

let home: string;
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'warren-aws-'));
  mkdirSync(join(home, '.aws'));
});
afterEach(() => rmSync(home, { recursive: true }));

function write(name: string, content: string): string {
  writeFileSync(join(home, name), content);
  return join(home, name);
}

const emptyList = answer(200, '<ListBucketResult></ListBucketResult>');
const firstPage = answer(
  200,
  '<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>2</NextContinuationToken></ListBucketResult>',
);
const keys = { AWS_ACCESS_KEY_ID: 'environment', AWS_SECRET_ACCESS_KEY: 'secret' };
const expiry = (seconds: number) => new Date(Date.now() + seconds * 1000).toISOString();

/** Returns `KEY REGION` from a request's signature, and the session token if there is one. */
function signerOf({ headers }: IncomingMessage): string {
  const [id, , region] = /Credential=([^,]+)/.exec(headers.authorization!)![1]!.split('/');
  return `${id} ${region} ${headers['x-amz-security-token'] ?? ''}`.trim();
}

/** Runs `warren backup list`. `signers` has an entry for each request to S3. */
async function list(variables: object, answers = [emptyList], flags: string[] = []) {
  const s3 = await serve(...answers);
  const env = { HOME: home, AWS_EC2_METADATA_DISABLED: 'true', AWS_ENDPOINT_URL: s3.url, ...variables };
  const args = [join(root, 'dist/node/main.js'), 'backup', 'list', 's3://b/p', '--patience', '10', ...flags];
  const [failure, errors] = await new Promise<[unknown, string]>((resolve) =>
    execFile(process.execPath, args, { env, timeout: 60_000 }, (failed, _, stderr) => resolve([failed, stderr])),
  );
  return { isDone: failure === null, errors, signers: s3.requests.map(signerOf) };
}

const done = (...signers: string[]) => ({ isDone: true, errors: '', signers });

/** The response of a container or instance metadata endpoint. */
const role = (id: string, seconds = 3600): RequestListener =>
  answer(
    200,
    JSON.stringify({ AccessKeyId: id, SecretAccessKey: 'secret', Token: `${id}-token`, Expiration: expiry(seconds) }),
  );

/** The response of STS. `forms` collects the parameters of the requests. */
const assumed =
  (id: string, forms: Record<string, string>[] = []): RequestListener =>
  async (request, response) => {
    const form = Object.fromEntries(new URLSearchParams(await text(request)));
    forms.push(form);
    const credentials = `<AccessKeyId>${id}</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>${id}-token</SessionToken><Expiration>${expiry(3600)}</Expiration>`;
    const result = `<${form.Action}Result><Credentials>${credentials}</Credentials></${form.Action}Result>`;
    response.end(`<${form.Action}Response>${result}</${form.Action}Response>`);
  };

const webIdentity = (AWS_ENDPOINT_URL_STS: string) => ({
  AWS_ENDPOINT_URL_STS,
  AWS_ROLE_ARN: 'arn:aws:iam::1:role/backup',
  AWS_WEB_IDENTITY_TOKEN_FILE: write('token', 'jwt'),
});

it.each([
  [{}, 'usual eu-west-1'],
  [{ AWS_PROFILE: 'work' }, 'work eu-west-3'],
  [{ AWS_PROFILE: 'work', ...keys }, 'environment eu-west-3'],
])('with profiles and %j, requests are signed by %s', async (variables, signer) => {
  const section = (name: string, id: string) =>
    `[${name}]\naws_access_key_id = ${id}\naws_secret_access_key = secret\n`;
  write('.aws/credentials', section('default', 'usual') + section('work', 'work'));
  write('.aws/config', '[default]\nregion = eu-west-1\n[profile work]\nregion = eu-west-3\n');
  expect(await list(variables)).toEqual(done(signer));
});

it('a profile assumes a role', async () => {
  const sts = await serve(assumed('role'));
  write('.aws/credentials', '[base]\naws_access_key_id = base\naws_secret_access_key = secret\n');
  write('.aws/config', '[default]\nrole_arn = arn:aws:iam::1:role/backup\nsource_profile = base\n');
  const variables = { AWS_ENDPOINT_URL_STS: sts.url, AWS_DEFAULT_REGION: 'eu-west-2' };
  expect(await list(variables)).toEqual(done('role eu-west-2 role-token'));
  expect(sts.requests.map(signerOf)).toEqual(['base eu-west-2']);
});

it('an SSO profile gets its role from the portal', async () => {
  const roleCredentials = {
    accessKeyId: 'sso',
    secretAccessKey: 'secret',
    sessionToken: 'sso-token',
    expiration: Date.now() + 3_600_000,
  };
  const portal = await serve(answer(200, JSON.stringify({ roleCredentials })));
  write(
    '.aws/config',
    '[default]\nsso_start_url = abc\nsso_region = eu-west-1\nsso_account_id = 1\nsso_role_name = backup\n',
  );
  mkdirSync(join(home, '.aws/sso/cache'), { recursive: true });
  // The file's name is the SHA-1 of the start URL.
  write(
    '.aws/sso/cache/a9993e364706816aba3e25717850c26c9cd0d89d.json',
    JSON.stringify({ accessToken: 'login', expiresAt: expiry(3600) }),
  );
  expect(await list({ AWS_ENDPOINT_URL_SSO: portal.url })).toEqual(done('sso us-east-1 sso-token'));
  expect(Object.fromEntries(new URL(portal.requests[0]!.url!, portal.url).searchParams)).toEqual({
    account_id: '1',
    role_name: 'backup',
  });
});

it('a web identity is exchanged once for all requests', async () => {
  const forms: Record<string, string>[] = [];
  const sts = await serve(assumed('web', forms));
  const signer = 'web us-east-1 web-token';
  expect(await list(webIdentity(sts.url), [firstPage, emptyList])).toEqual(done(signer, signer));
  expect(forms).toMatchObject([{ Action: 'AssumeRoleWithWebIdentity', WebIdentityToken: 'jwt' }]);
});

it('an outage of STS is retried', async () => {
  // The SDK itself tries three times.
  const sts = await serve(...Array(3).fill(answer(503, '')), assumed('web'));
  const errors = expect.stringMatching(/cannot get AWS credentials.+Retry 1/);
  expect(await list(webIdentity(sts.url))).toEqual({ ...done('web us-east-1 web-token'), errors });
});

it('a container role is renewed before it expires, and its endpoint bypasses the proxy', async () => {
  const agent = await serve(role('first', 30), role('second'));
  const proxy = await serve(firstPage, emptyList);
  const variables = {
    AWS_CONTAINER_CREDENTIALS_FULL_URI: agent.url,
    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: write('token', 'pod'),
    HTTP_PROXY: proxy.url,
  };
  expect(await list(variables)).toEqual(done());
  expect(proxy.requests.map(signerOf)).toEqual(['first us-east-1 first-token', 'second us-east-1 second-token']);
  expect(agent.requests.map(({ headers }) => headers.authorization)).toEqual(['pod', 'pod']);
});

it('credentials that S3 reports as expired are renewed, and are not printed', async () => {
  const agent = await serve(role('first'), role('second'));
  const expired = error(400, 'ExpiredToken', '<Message>first-token</Message>');
  expect(await list({ AWS_CONTAINER_CREDENTIALS_FULL_URI: agent.url }, [expired, emptyList])).toEqual({
    ...done('first us-east-1 first-token', 'second us-east-1 second-token'),
    errors: expect.stringContaining('400 ExpiredToken (…). Retry 1'),
  });
});

it('an expired key of a profile is read from its file again', async () => {
  const save = (id: string) =>
    write('.aws/credentials', `[default]\naws_access_key_id = ${id}\naws_secret_access_key = secret\n`);
  save('old');
  const expired: RequestListener = (request, response) => {
    save('new');
    error(400, 'ExpiredToken')(request, response);
  };
  expect(await list({}, [expired, emptyList])).toMatchObject({
    isDone: true,
    signers: ['old us-east-1', 'new us-east-1'],
  });
});

it('an instance role comes from IMDSv2', async () => {
  const imds = await serve(answer(200, 'session'), answer(200, 'backup'), role('instance'));
  const variables = { AWS_EC2_METADATA_SERVICE_ENDPOINT: imds.url, AWS_EC2_METADATA_DISABLED: 'false' };
  expect(await list(variables)).toEqual(done('instance us-east-1 instance-token'));
  expect(imds.requests.at(-1)!.headers['x-aws-ec2-metadata-token']).toBe('session');
});

it.each<[string, () => object | Promise<object>]>([
  ['none were found', () => ({})],
  [
    'none were found',
    () => ({ AWS_EC2_METADATA_SERVICE_ENDPOINT: 'http://127.0.0.1:1', AWS_EC2_METADATA_DISABLED: 'false' }),
  ],
  [
    'Command failed: echo locked >&2; exit 1 locked',
    () => ({ AWS_CONFIG_FILE: write('config', '[default]\ncredential_process = echo locked >&2; exit 1\n') }),
  ],
  [
    'Not authorized',
    async () => {
      const denied =
        '<ErrorResponse><Error><Code>AccessDenied</Code><Message>Not authorized</Message></Error></ErrorResponse>';
      return webIdentity((await serve(answer(403, denied))).url);
    },
  ],
])('the command fails at once with: %s', async (cause, prepare) => {
  const { isDone, errors, signers } = await list(await prepare());
  expect([isDone, signers]).toEqual([false, []]);
  expect(errors).toContain(`cannot get AWS credentials: ${cause}. Set AWS_ACCESS_KEY_ID`);
  expect(errors).not.toContain('Retry');
});

it('a missing permission of a role names the access key', async () => {
  const agent = await serve(role('ASIA1'));
  const { errors } = await list({ AWS_CONTAINER_CREDENTIALS_FULL_URI: agent.url }, [error(403, 'AccessDenied')]);
  expect(errors).toContain('profile or role (access key ASIA1) allow s3:ListBucket');
});

it('STS and a virtual-hosted bucket are reached through tunnels of HTTPS_PROXY', async () => {
  createAuthority(home, 'authority');
  createCertificate(home, 'server', { authority: 'authority', names: ['sts.test.localhost', 'b.s3.test.localhost'] });
  const [key, cert] = ['server.key', 'server.pem'].map((name) => readFileSync(join(home, name)));
  const seen: string[] = [];
  const server = createHttpsServer({ key, cert }, (request, response) => {
    seen.push(`${request.headers.host}${request.url!.split('?')[0]}`);
    (request.method === 'POST' ? assumed('web') : emptyList)(request, response);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const proxy = await serve(answer(500, ''));
  const tunnels: unknown[] = [];
  proxy.server.on('connect', ({ url }, socket) => {
    tunnels.push(url);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    pipeline(socket, connect((server.address() as AddressInfo).port, '127.0.0.1'), socket, () => {});
  });
  const variables = {
    ...webIdentity('https://sts.test.localhost'),
    HTTPS_PROXY: proxy.url,
    NODE_EXTRA_CA_CERTS: join(home, 'authority.pem'),
  };
  const flags = ['--s3-endpoint', 'https://s3.test.localhost', '--s3-addressing', 'virtual'];
  expect(await list(variables, [], flags)).toEqual(done());
  expect(tunnels).toEqual(['sts.test.localhost:443', 'b.s3.test.localhost:443']);
  expect(seen).toEqual(['sts.test.localhost/', 'b.s3.test.localhost/']);
});

it('keys in the environment do not load the provider chain', async () => {
  const hook = `import { registerHooks } from 'node:module';
    registerHooks({ resolve(name, context, next) { if (name.startsWith('@aws-sdk/')) process.exit(9); return next(name, context); } });`;
  const NODE_OPTIONS = `--import ${write('hook.mjs', hook)}`;
  expect(await list({ ...keys, NODE_OPTIONS })).toEqual(done('environment us-east-1'));
  expect(await list({ NODE_OPTIONS })).toEqual({ isDone: false, errors: '', signers: [] });
});
