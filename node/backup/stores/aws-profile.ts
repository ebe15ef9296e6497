// Reads the active profile from AWS's shared configuration files, `~/.aws/config` and `~/.aws/credentials`.

import { printable } from '../../base/text.ts';
import { StoreError } from './store.ts';

/** The settings of a profile. A nested setting has a key such as `s3.addressing_style`. */
export type Profile = Readonly<Record<string, string | undefined>>;

/** Returns no settings if the default profile does not exist. */
export async function loadProfile(environment: NodeJS.ProcessEnv): Promise<Profile> {
  const { parseKnownFiles } = await import('@smithy/core/config');
  const { AWS_PROFILE: name, AWS_CONFIG_FILE: configFilepath, AWS_SHARED_CREDENTIALS_FILE: filepath } = environment;
  const sections = await parseKnownFiles({ ...(configFilepath && { configFilepath }), ...(filepath && { filepath }) });
  const profile = sections[name || 'default'];
  // The provider chain would skip a misspelled profile, and use another identity such as the instance role.
  if (profile === undefined && name && name !== 'default')
    throw new StoreError(
      `the AWS profile '${printable(name)}' has no settings in ${configFilepath || '~/.aws/config'} or ${filepath || '~/.aws/credentials'}. Correct AWS_PROFILE, or check that this user can read the files`,
    );
  const services = profile?.services === undefined ? undefined : sections[`services.${profile.services}`];
  // Without its section the endpoint is unknown, and the backup would go to Amazon instead.
  if (profile?.services !== undefined && services === undefined)
    throw new StoreError(
      `the AWS profile refers to [services ${printable(profile.services)}], which does not exist. Add that section to the AWS config file`,
    );
  return { ...profile, endpoint_url: services?.['s3.endpoint_url'] ?? profile?.endpoint_url };
}
