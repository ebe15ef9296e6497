// Keys of rabbitmq.conf: plugins and protocols that Warren does not have.

import { type Rules, unused } from './rule.ts';

const noProtocol = (name: string) => unused(`Warren has no ${name}`);

export const pluginRules: Rules = {
  'stream.': unused('clients read streams by AMQP, HTTP and the protocol of Kafka'),
  'shovel.': unused('Warren has no static shovels: add dynamic ones with "warren shovels add", or in definitions.file'),
  'federation.': unused('upstreams and policies set up federation: see "warren federation --help"'),
  'tracing.': noProtocol('tracing'),
  'event_exchange.': noProtocol('exchange of events'),
  'trust_store.': unused('clients are trusted whom tls.ca.file has signed, and no others'),
  'aws.': noProtocol('discovery of nodes'),
  'product.': unused('the product is Warren'),
  motd_file: unused('the product is Warren'),
};
