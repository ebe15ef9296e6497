// Works out the URL and region of an s3:// address. Options take precedence over the environment, and the environment over the AWS profile. PURE.

import { isIP } from 'node:net';
import { usualRegion } from '../../base/amazon-signature.ts';
import type { Profile } from './aws-profile.ts';
import { isPlainPath, StoreError, type StoreOptions } from './store.ts';

export interface Target {
  /** The bucket's URL, without a slash at the end unless it has no path. */
  readonly url: URL;
  readonly bucket: string;
  readonly region: string;
}

/** `prefix` is empty or ends with a slash. The prefix is not percent-decoded, and repeated slashes count as one. */
export function readAddress(location: string): { bucket: string; prefix: string } {
  const [bucket = '', ...rest] = location.slice('s3://'.length).split('/');
  const folders = rest.filter((folder) => folder !== '');
  // No message repeats an invalid address, which may have a password.
  if (!/^[a-z0-9][\w.-]*$/i.test(bucket) || !folders.every(isPlainPath))
    throw new StoreError(
      "the s3:// address is invalid. Use the form s3://BUCKET/PREFIX, without credentials, '.' or '..'",
    );
  return { bucket, prefix: folders.map((folder) => `${folder}/`).join('') };
}

export function readTarget(
  bucket: string,
  options: Pick<StoreOptions, 'environment' | 'endpoint' | 'addressing'>,
  profile: Profile,
): Target {
  const read = (name: string): string => options.environment[`AWS_${name}`]?.trim() ?? '';
  const region = read('REGION') || read('DEFAULT_REGION') || profile.region || usualRegion;
  if (!isRegion(region)) throw new StoreError(`the region is invalid. Set AWS_REGION to a name such as ${usualRegion}`);
  const isIgnored = /^true$/i.test(
    read('IGNORE_CONFIGURED_ENDPOINT_URLS') || (profile.ignore_configured_endpoint_urls ?? ''),
  );
  const endpoint =
    options.endpoint || (isIgnored ? '' : read('ENDPOINT_URL_S3') || read('ENDPOINT_URL') || profile.endpoint_url);
  const server = serverUrl(endpoint || `https://s3.${region}.amazonaws.com${region.startsWith('cn-') ? '.cn' : ''}`);
  const style = options.addressing || profile['s3.addressing_style'] || 'auto';
  if (!['auto', 'path', 'virtual'].includes(style))
    throw new StoreError('the S3 addressing style is invalid. Set --s3-addressing to auto, path or virtual');
  // Other servers often have no DNS name per bucket, and Amazon's certificate does not cover a bucket name with dots.
  const isVirtual = style === 'auto' ? !endpoint && /^[a-z0-9-]+$/.test(bucket) : style === 'virtual';
  const url = isVirtual ? virtualHostedUrl(server, bucket) : new URL(`${server.href.replace(/\/$/, '')}/${bucket}`);
  return { url, bucket, region };
}

export const isRegion = (text: string): boolean => /^[\w-]{1,64}$/.test(text);

function serverUrl(endpoint: string): URL {
  if (/^https?:\/\/[^/@?#][^@?#]*$/i.test(endpoint) && URL.canParse(endpoint))
    return new URL(endpoint.replace(/\/+$/, ''));
  throw new StoreError(
    'the S3 endpoint is invalid. Use the form https://HOST:PORT or http://HOST:PORT, without credentials',
  );
}

function virtualHostedUrl({ protocol, host, hostname, pathname }: URL, bucket: string): URL {
  if (isIP(hostname.replace(/[[\]]/g, '')) !== 0 || !/^[a-z0-9.-]+$/.test(bucket))
    throw new StoreError(
      `virtual-hosted addressing needs a valid host name, and ${bucket}.${hostname} is not one. Use --s3-addressing path`,
    );
  return new URL(`${protocol}//${bucket}.${host}${pathname}`);
}
