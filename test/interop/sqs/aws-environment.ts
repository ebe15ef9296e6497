// The environment that points every service of Amazon's SDKs and tools at one node, so that none asks another host.

import type { AccessKeyPair } from '../../support/sign-request.ts';

export const awsEnvironment = (endpoint: string, { id, secret }: AccessKeyPair) => ({
  AWS_ENDPOINT_URL: endpoint,
  AWS_ACCESS_KEY_ID: id,
  AWS_SECRET_ACCESS_KEY: secret,
  AWS_DEFAULT_REGION: 'eu-west-1',
  AWS_EC2_METADATA_DISABLED: 'true',
});
