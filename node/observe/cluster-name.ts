// The displayed name of a cluster: from its setting, until a user changes it, as with `rabbitmqctl set_cluster_name`.

import type { ClusterStatus, MetadataView } from '../../cluster/index.ts';

/** RabbitMQ's global parameter for the name, which is also in its definitions. */
export const clusterNameParameter = 'cluster_name';

export function shownClusterName(
  { parameters }: Pick<MetadataView, 'parameters'>,
  { clusterName }: Pick<ClusterStatus, 'clusterName'>,
): string {
  const given = parameters.parameter(null, '', clusterNameParameter)?.value;
  return typeof given === 'string' && given !== '' ? given : clusterName;
}
