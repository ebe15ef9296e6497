// Answers about connections, channels and consumers. A field that a protocol does not have is left out.

import * as v from 'valibot';
import { Details } from './common.ts';
import { about, flag, integer, number, optional, type Shape, table, text, time } from './parts.ts';

const peer = { peer_host: text, peer_port: integer };
const owner = { node: text, user: text, user_who_performed_action: text, vhost: text };
const ownName = { user_provided_name: v.optional(about(text, 'The connection name that the client provided.')) };
const absent = v.nullable(text);

export const Connection = v.object({
  name: text,
  type: text,
  protocol: text,
  ...owner,
  ...ownName,
  state: v.picklist(['running', 'flow', 'blocked']),
  channels: integer,
  connected_at: time,
  host: text,
  port: integer,
  ...peer,
  recv_oct: integer,
  send_oct: integer,
  ssl: flag,
  peer_cert_subject: absent,
  client_properties: table,
  ...optional({
    ...{ recv_oct_details: Details, send_oct_details: Details },
    ...{ auth_mechanism: text, channel_max: integer, frame_max: integer },
    timeout: about(integer, 'The heartbeat interval, in seconds.'),
    ...{ ssl_protocol: absent, ssl_key_exchange: absent, ssl_cipher: absent, ssl_hash: absent },
    ...{ peer_cert_issuer: absent, peer_cert_validity: absent },
  }),
});
export type Connection = Shape<typeof Connection>;

export const Consumer = v.object({
  consumer_tag: text,
  queue: v.object({ name: text, vhost: text }),
  channel_details: v.object({
    ...{ name: text, number: integer, connection_name: text, node: text, user: text },
    ...ownName,
    ...peer,
  }),
  ack_required: flag,
  exclusive: flag,
  prefetch_count: integer,
  consumer_timeout: about(integer, 'The consumer timeout in milliseconds. 0 means no timeout.'),
  active: flag,
  activity_status: v.picklist(['up', 'waiting']),
  arguments: table,
  ...optional({
    messages_unacknowledged: integer,
    ack_rate: about(number, 'Acknowledgements per second.'),
    next_offset: about(
      v.nullable(integer),
      'The position of a stream consumer. The consumer has acknowledged all records before this offset.',
    ),
    selector: about(
      text,
      "The consumer's JMS selector, truncated to 255 bytes. The consumer receives only messages that match it.",
    ),
  }),
});
export type Consumer = Shape<typeof Consumer>;

export const Channel = v.object({
  name: text,
  number: integer,
  ...owner,
  connection_details: v.object({ name: text, ...peer }),
  state: v.picklist(['running', 'flow']),
  confirm: flag,
  transactional: flag,
  consumer_count: integer,
  prefetch_count: integer,
  global_prefetch_count: integer,
  messages_unacknowledged: integer,
  messages_unconfirmed: integer,
  messages_uncommitted: integer,
  acks_uncommitted: integer,
  consumer_details: v.optional(about(v.array(Consumer), "The channel's consumers. Omitted when channels are listed.")),
});
export type Channel = Shape<typeof Channel>;
