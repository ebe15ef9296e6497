// Finds the topics for which RabbitMQ may have a retained message. Only its nodes can list them, through `rabbitmqctl eval`. PURE.

import { bindsSession, type ExportedBinding, sparkplugKeyOf, withSplitDots } from '../broker/mqtt-imports.ts';
import { subscribersExchange } from '../broker/names.ts';
import { filterOf, keyOf, wildcards } from '../message/mqtt-topics.ts';

export { markerMilliseconds, migrationParameter } from '../broker/mqtt-imports.ts';

export interface RetainedTopic {
  readonly vhost: string;
  readonly topic: string;
}

/** Prints a line `BASE64-VHOST BASE64-TOPIC` for each retained message of all nodes, and then `ok`. Base64 is safe from the shell's locale. */
export const listCommand = `rabbitmqctl eval '{ok, Store} = application:get_env(rabbitmq_mqtt, retained_message_store), rabbit_mqtt_retained_msg_store_dets = Store, lists:foreach(fun(Line) -> io:format("~s ~s~n", Line) end, [[base64:encode(V), base64:encode(element(4, element(3, Row)))] || N <- rabbit_nodes:all(), V <- rabbit_vhost:list_names(), Row <- try erpc:call(N, dets, select, [rabbit_mqtt_util:vhost_name_to_table_name(V), [{list_to_atom("_"), [], [list_to_atom([36, 95])]}]]) catch error:{exception, badarg, _} -> [] end]).'`;

/** Reads the output of `listCommand`. Returns null if the text is incomplete, or something else. */
export function parseTopicList(text: string): RetainedTopic[] | null {
  const lines = text.trim().split(/\r?\n/);
  if (lines.pop() !== 'ok' || !lines.every((line) => /^[\w+/=]+ [\w+/=]+$/.test(line))) return null;
  return lines.map((line) => {
    const [vhost, topic] = line.split(' ').map((part) => Buffer.from(part, 'base64').toString());
    return { vhost: vhost!, topic: topic! };
  });
}

/** Returns the listed topics, and those to which a session subscribes without a wildcard, by virtual host. */
export function retainedTopicsOf(
  listed: readonly RetainedTopic[],
  bindings: readonly (ExportedBinding & { readonly vhost: string })[],
): Map<string, string[]> {
  const subscribed = bindings
    .filter((binding) => binding.source === subscribersExchange && bindsSession(binding))
    .map(({ vhost, routing_key: key }) => ({ vhost, topic: filterOf(sparkplugKeyOf(`${key}`)) }))
    .filter(({ topic }) => !wildcards.test(topic));
  // RabbitMQ keeps one message for topics that differ only in dots and slashes. The list has the publisher's spelling, so it comes last.
  const unique = new Map(
    [...subscribed, ...listed].map((one) => [JSON.stringify([one.vhost, withSplitDots(keyOf(one.topic))]), one]),
  );
  const byVhost = Map.groupBy(unique.values(), ({ vhost }) => vhost);
  return new Map([...byVhost].map(([vhost, all]) => [vhost, all.map(({ topic }) => topic)]));
}
