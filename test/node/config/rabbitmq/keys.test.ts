// A rabbitmq.conf as a node's config file: each key is obeyed, or named as without effect, or refused with the way out.

import { describe, expect, it } from 'vitest';
import { readConfig } from '../../../../node/config/sources.ts';

const read = (file: string, environment: Record<string, string> = {}, files: Record<string, string> = {}) =>
  readConfig({
    flags: ['--config', '/etc/rabbitmq.conf'],
    environment,
    hostname: environment.HOSTNAME ?? 'elsewhere',
    readFile: (path) => (path === '/etc/rabbitmq.conf' ? file : (files[path] ?? missing(path))),
  });

function missing(path: string): never {
  throw Object.assign(new Error(path), { code: 'ENOENT' });
}

function settingsOf(...sources: Parameters<typeof read>) {
  const result = read(...sources);
  if (!result.ok) throw new Error(result.error);
  return result.config.settings;
}

/** The keys that the log names as without effect. */
function unusedOf(file: string): string {
  const result = read(file);
  if (!result.ok) throw new Error(result.error);
  expect(result.notes.length).toBeLessThan(2);
  return ((result.notes[0]?.details.keys ?? []) as string[]).join('\n');
}

function errorOf(file: string): string {
  const result = read(file);
  return result.ok ? 'was accepted' : result.error;
}

/** A key of each kind, by subject. */
const ofRabbit = `listeners.tcp listeners.tcp.local listeners.ssl listeners.ssl.default num_acceptors.tcp tcp_listen_options
tcp_listen_options.linger.on socket_writer.gc_threshold proxy_protocol reverse_dns_lookups handshake_timeout ssl_handshake_timeout heartbeat
frame_max initial_frame_max channel_max max_channels_per_connection channel_max_per_node consumer_max_per_channel max_connections
session_max_per_connection link_max_per_session ssl_options.verify ssl_options.versions.1 ssl_options.ciphers.36 ssl_options.honor_ecc_order
ssl_options.bypass_pem_cache ssl_options.depth ssl_cert_login_from ssl_cert_login_san_type auth_backends.1 auth_backends.2.authn auth_mechanisms.1
auth_ldap.servers.1 auth_http.user_path auth_oauth2.issuer auth_cache.cache_ttl anonymous_login_user password_hashing_module
credential_validator.min_length default_user default_pass default_vhost default_permissions.read default_user_tags.administrator
default_users.a.tags default_limits.vhosts.a.pattern default_policies.operator.a.expires loopback_users loopback_users.guest load_definitions
definitions.skip_if_unchanged definitions.https.url definitions.tls.verify cluster_name cluster_formation.node_type cluster_formation.k8s.host
cluster_formation.node_cleanup.interval cluster_partition_handling cluster_partition_handling.pause_if_all_down.recover cluster_keepalive_interval
cluster_tags.zone node_tags.role net_ticktime distribution.listener.port_range.min erlang.K mnesia_table_loading_retry_limit raft.data_dir
metadata_store.khepri.default_timeout quorum_queue.initial_cluster_size classic_queue.default_version default_queue_type queue_master_locator
queue_leader_locator queue_index_embed_msgs_below mirroring_sync_batch_size deprecated_features.permit.a message_interceptors.incoming.a.b
channel_interceptor.priorities.a vhost_max vhost_restart_strategy cluster_queue_limit cluster_exchange_limit runtime_parameters.limits.a
max_message_size consumer_timeout disk_free_limit.absolute disk_free_limit.relative vm_memory_high_watermark.absolute
vm_memory_high_watermark_paging_ratio vm_memory_calculation_strategy total_memory_available_override_value memory_monitor_interval
background_gc_enabled hipe_compile delegate_count default_worker_pool_size sysmon_handler.triggers.port collect_statistics
collect_statistics_interval management.tcp.port management.tcp.idle_timeout management.ssl.port management.ssl.honor_cipher_order
management.listener.port management.listener.ssl management.listener.ssl_opts.cacertfile management.listener.server.compress
management.cors.allow_origins.1 management.csp.policy management.rates_mode management.path_prefix management.load_definitions
management.sample_retention_policies.global.minute management_agent.disable_metrics_collector http_dispatch.access_log_dir prometheus.tcp.port
prometheus.path prometheus.ssl.port log.console log.console.level log.console.formatter log.default.level log.dir log.file log.file.rotation.date
log.syslog.ip log.exchange log.connection.level mqtt.listeners.tcp.1 web_mqtt.tcp.port stomp.tcp_listen_options.backlog web_stomp.ws_frame
stream.advertised_host shovel.delete_after_duration_floor federation.exchanges.a tracing.dir event_exchange.vhost trust_store.url aws.prefer_imdsv2
amqp1_0.default_user amqp_client.ssl_options.verify amqp10_client.ssl_options.verify product.name motd_file prevent_startup_if_node_was_reset`;

describe('a rabbitmq.conf', () => {
  it('means what it means to RabbitMQ', () => {
    const settings = settingsOf(`
# a usual one
listeners.tcp.default = 5673
listeners.ssl.default = 5671   # with a comment
ssl_options.cacertfile = /etc/ca.pem
ssl_options.certfile = /etc/cert.pem
ssl_options.keyfile = /etc/key.pem
ssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = true
default_user = shop
default_pass = 'with#sign'
loopback_users.guest = false
disk_free_limit.absolute = 5GB
heartbeat = 30
log.console.level = warning
management.tcp.port = 15673
management.tcp.ip = 0.0.0.0
`);
    expect(settings).toMatchObject({
      'amqp.port': 5673,
      'amqp.host': ['127.0.0.1', '::1'],
      'amqp.tls.port': 5671,
      'tls.ca.file': '/etc/ca.pem',
      'tls.certificate.file': '/etc/cert.pem',
      'tls.key.file': '/etc/key.pem',
      'tls.clients': 'required',
      'default.user': 'shop',
      'default.password': 'with#sign',
      'loopback.users': [],
      'disk.free.bytes.min': 5_000_000_000,
      'amqp.heartbeat.seconds': 30,
      'log.level': 'warn',
      'http.port': 15673,
      'http.host': ['0.0.0.0'],
    });
  });

  it.each([
    ['anonymous_login_user = none', 'off'],
    ['auth_mechanisms.1 = PLAIN', 'off'],
    ['auth_mechanisms.1 = PLAIN\nauth_mechanisms.2 = ANONYMOUS', 'on'],
  ])('tries anonymous clients of AMQP 1.0 as guest only where RabbitMQ does: %j', (file, value) => {
    expect(settingsOf(file)['amqp.anonymous.guest']).toBe(value);
  });

  it('lets clients in without a password only as the user that it names', () => {
    const userOf = (file: string) => settingsOf(file)['amqp.anonymous.user'];
    expect(userOf('anonymous_login_user = visitor')).toBe('visitor');
    expect(userOf('anonymous_login_user = none')).toBe('');
    expect(userOf('anonymous_login_user = visitor\nauth_mechanisms.1 = PLAIN')).toBe('');
    expect(userOf('anonymous_login_user = visitor\nauth_mechanisms.1 = PLAIN\nauth_mechanisms.2 = ANONYMOUS')).toBe(
      'visitor',
    );
  });

  it('may name several addresses and users, and mix its keys with those of Warren', () => {
    const settings = settingsOf(`
listeners.tcp.1 = 127.0.0.2:5674
listeners.tcp.2 = [::1]:5674
loopback_users.guest = true
loopback_users.admin = true
disk_free_limit.absolute = 512MiB
http.port = 15674
`);
    expect(settings).toMatchObject({
      'amqp.port': 5674,
      'amqp.host': ['127.0.0.2', '::1'],
      'loopback.users': ['guest', 'admin'],
      'disk.free.bytes.min': 512 * 1024 ** 2,
      'http.port': 15674,
    });
  });

  it.each([
    [
      'cluster_formation.peer_discovery_backend = k8s',
      /line 1\): Warren does not support this peer discovery backend, .* without its cluster\. Set cluster.nodes \(such as 1=n1@/,
    ],
    ['listeners.tcp.default = none', /must be a port or ADDRESS:PORT/],
    ['listeners.tcp.default = 70000', /amqp.port = "70000" .*line 1, listeners.tcp.default\): must be an integer/],
    ['listeners.tcp.1 = a:5672\nlisteners.tcp.2 = b:5673', /amqp.port .*line 2\): already set by .*line 1/],
    ['disk_free_limit.absolute = 2 gallons', /must be a size such as 2GB/],
    ['default_pas = hunter2', /unknown key "default_pas" .*: did you mean default_pass\?$/],
    ['heartbaet = 5', /did you mean heartbeat\?/],
    ['log.console.level = loud', /must be one of debug, info, notice, warning/],
    ['heartbeat = 5\namqp.heartbeat.seconds = 6', /already set by .*rabbitmq.conf line 1, heartbeat/],
  ])('%s: the error names the key and the way out', (file, expected) => {
    expect(errorOf(file)).toMatch(expected);
    expect(errorOf(file)).not.toContain('hunter2');
  });

  it('has no key of RabbitMQ 3.13 or 4 that is unknown', () => {
    for (const key of ofRabbit.split(/\s+/)) expect(errorOf(`${key} = 1`), key).not.toMatch(/unknown key/);
    expect(errorOf('rabbit.colour = red')).toMatch(/unknown key/);
  });

  it('opens WebSocket as it did for the plugin', () => {
    const origins = 'web_mqtt.allow_origins.1 = https://a.example\nweb_mqtt.allow_origins.2 = http://b.example:81';
    expect(settingsOf(`web_mqtt.tcp.port = 15675\nweb_mqtt.tcp.ip = ::1\n${origins}`)).toMatchObject({
      'websocket.port': 15675,
      'websocket.host': ['::1'],
      'websocket.origins': ['https://a.example', 'http://b.example:81'],
      'websocket.local.users': ['guest'],
      'websocket.http.protocols': [],
    });
  });

  it('opens MQTT as it did for the plugin', () => {
    const file =
      'mqtt.listeners.tcp.default = 1884\nmqtt.allow_anonymous = false\nmqtt.vhost = a\nmqtt.max_session_expiry_interval_seconds = infinity';
    expect(settingsOf(file)).toMatchObject({
      'mqtt.port': 1884,
      'mqtt.anonymous': 'off',
      'mqtt.vhost': 'a',
      'mqtt.session.expiry.seconds': 0,
    });
    expect(settingsOf(`${file}\nmqtt.listeners.tcp = none`)['mqtt.port']).toBe(0);
  });

  it('opens the ports of STOMP, and those of both plugins for WebSocket', () => {
    const file = `stomp.listeners.tcp.1 = 127.0.0.1:61000\nstomp.listeners.tcp.2 = ::1:61000\nstomp.default_vhost = a\nstomp.default_nack_requeue = false
web_stomp.tcp.port = 15674\nweb_stomp.tcp.ip = 127.0.0.1\nweb_mqtt.tcp.port = 15675\nweb_mqtt.tcp.ip = 0.0.0.0`;
    expect(settingsOf(file)).toMatchObject({
      ...{ 'stomp.port': 61_000, 'stomp.host': ['127.0.0.1', '::1'], 'stomp.vhost': 'a', 'stomp.nack.requeue': 'off' },
      ...{ 'websocket.port': 15_675, 'websocket.host': ['0.0.0.0'], 'websocket.protocols': ['mqtt'] },
      ...{ 'websocket.stomp.port': 15_674, 'websocket.stomp.host': ['127.0.0.1'] },
    });
  });

  it.each([
    ['mqtt.allow_anonymous = true', { 'mqtt.port': 1883, 'stomp.port': 0, 'websocket.port': 0 }],
    ['mqtt.allow_anonymous = true\nmqtt.port = 0', { 'mqtt.port': 0 }],
    ['mqtt.vhost = a\nmqtt.prefetch = 0', { 'mqtt.port': 0, 'mqtt.prefetch': 0 }],
    ['stomp.default_vhost = a\nweb_stomp.ws_frame = text', { 'stomp.port': 61_613, 'websocket.stomp.port': 15_674 }],
    ['web_mqtt.ws_path = /ws', { 'websocket.port': 15_675, 'websocket.protocols': ['mqtt'] }],
    ['web_stomp.port = 15000', { 'websocket.stomp.port': 15_000 }],
    ['mqtt.subscription_ttl = 1800000', { 'mqtt.session.expiry.seconds': 1800 }],
    ['mqtt.subscription_ttl = undefined', { 'mqtt.session.expiry.seconds': 0 }],
    ['anonymous_login_user = none\nmqtt.allow_anonymous = true', { 'mqtt.anonymous': 'off' }],
    [
      'anonymous_login_user = a\nanonymous_login_pass = b',
      { 'mqtt.anonymous.user': 'a', 'mqtt.anonymous.password': 'b', 'amqp.anonymous.password': 'b' },
    ],
    ['anonymous_login_user = a', { 'amqp.anonymous.user': 'a', 'amqp.anonymous.password': 'guest' }],
    ['consumer_timeout = 31622400000', { 'consumer.timeout.milliseconds': 0 }],
    ['ssl_options.depth = 0', { 'tls.clients.depth': 0 }],
    ['ssl_cert_login_from = subject_alternative_name\nssl_cert_login_san_index = 1', { 'tls.login.name': 'dns:1' }],
    [
      'mqtt.ssl_cert_client_id_from = subject_alternative_name\nmqtt.ssl_cert_login_san_type = uri',
      { 'mqtt.certificate.client.id': 'uri:0' },
    ],
    [
      'prometheus.tcp.ip = ::1\nprometheus.return_per_object_metrics = true',
      { 'prometheus.host': ['::1'], 'prometheus.per.object': 'on' },
    ],
    ['default_queue_type = quorum', { 'default.queue.type': 'quorum' }],
    ['proxy_protocol = true\nproxies.tcp = 10.0.0.0/8', { 'proxies.tcp': ['10.0.0.0/8'] }],
  ])('follows %j', (file, expected) => {
    expect(settingsOf(file)).toMatchObject(expected);
  });

  it.each([
    ['stomp.listeners.tcp.1 = 61000\nstomp.listeners.tcp.2 = 61001', /specifies a second port/],
    ['ssl_options.certfile = a\nmanagement.ssl.certfile = b', /differs from ssl_options.certfile/],
    ['message_interceptors.incoming.set_header_timestamp.overwrite = false', /does not add headers/],
    ['mqtt.prefech = 5', /did you mean mqtt.prefetch/],
  ])('rejects %j', (file, expected) => {
    expect(errorOf(file)).toMatch(expected);
  });

  it('is taken with keys that have no effect here, and the log tells them once, by reason', () => {
    const file = 'hipe_compile = false\ntcp_listen_options.backlog = 4096\ntcp_listen_options.nodelay = true\n';
    const quiet = 'log.console = true\nlog.file = false\nauth_backends.1 = internal\ndefault_permissions.read = .*\n';
    expect(unusedOf(file + quiet)).toBe(
      'hipe_compile: Warren runs on Node.js, not on Erlang\n' +
        'tcp_listen_options.backlog, tcp_listen_options.nodelay: Warren tunes its sockets automatically',
    );
    expect(unusedOf('vm_memory_high_watermark.relative = 0.4\nstomp.hide_server_info = true')).toMatch(
      /^vm_memory_high_watermark.relative: Warren stores messages on disk.*\nstomp.hide_server_info: Warren always sends the `server` header, .* STOMP dialect$/,
    );
    expect(unusedOf(quiet)).toBe('');
  });

  it.each([
    ['auth_backends.1 = ldap', /Warren stores users and permissions in the cluster/],
    ['auth_backends.1.authz = rabbit_auth_backend_http', /Warren stores users and permissions in the cluster/],
    ['auth_mechanisms.1 = ANONYMOUS', /must be one of PLAIN/],
    ['ssl_options.versions.1 = tlsv1.1', /must include tlsv1.2/],
    ['ssl_options.crl_check = true', /tls.crl.file/],
    ['ssl_options.verify = verify_none\nssl_options.fail_if_no_peer_cert = true', /contradicts ssl_options.verify/],
    ['ssl_cert_login_san_type = other_name', /must be dns or email or uri/],
    ['management.ssl.fail_if_no_peer_cert = true', /do not request client certificates/],
    ['management.disable_basic_auth = true', /must be false/],
    ['prometheus.authentication.enabled = true', /must be false/],
    ['default_permissions.write = ^shop', /must be \.\*/],
    ['default_user_tags.monitoring = true', /the default user is always an administrator/],
    ['default_pass = encrypted:c2VjcmV0', /is encrypted for RabbitMQ.*\$\(NAME\)/],
    ['definitions.import_backend = https', /set definitions.file to their path/],
  ])('%s: a node refuses to let in whom RabbitMQ would not', (file, expected) => {
    expect(errorOf(file)).toMatch(expected);
  });

  it('tells all its problems at once', () => {
    const lines = errorOf('heartbaet = 5\n\nauth_backends.1 = ldap\nheartbeat = soon\namqp.prot = 5\njust words').split(
      '\n',
    );
    expect(lines.map((line) => /line ([0-9]+)/.exec(line)?.[1]).sort()).toEqual(['1', '3', '4', '5', '6']);
  });

  describe('that lists the nodes of its cluster', () => {
    const secret = { WARREN_CLUSTER_SECRET: 'x'.repeat(16) };
    const listing = (...hosts: readonly string[]) =>
      hosts.map((host, at) => `cluster_formation.classic_config.nodes.${at} = rabbit@${host}\n`).join('');
    const file = `cluster_formation.peer_discovery_backend = classic_config\n${listing('rmq2.shop', 'rmq1.shop')}`;

    it('gives cluster.nodes, the same in any order, and opens the port for them', () => {
      for (const some of [file, listing('rmq1.shop', 'rmq2.shop')])
        expect(settingsOf(some, { ...secret, HOSTNAME: 'rmq2' })).toMatchObject({
          'cluster.nodes': ['1=rmq1@rmq1.shop:25672', '2=rmq2@rmq2.shop:25672'],
          'node.name': 'rmq2',
          'peer.host': '0.0.0.0',
        });
    });

    it.each([
      [['rmq1', 'rmq2'], { HOSTNAME: 'RMQ2.shop' }, 'rmq2'],
      [['rmq1', 'rmq2'], { HOSTNAME: 'rmq2', RABBITMQ_NODENAME: 'rabbit@rmq1' }, 'rmq1'],
      [['rmq1', 'rmq2'], { HOSTNAME: 'rmq2', RABBITMQ_NODENAME: 'rabbit' }, 'rmq2'],
      [['rmq1', 'rmq2'], { HOSTNAME: 'rmq2', WARREN_NODE_NAME: 'rmq1' }, 'rmq1'],
      [['rmq1', 'rmq2'], { HOSTNAME: 'rmq2', WARREN_NODE_NUMBER: '1' }, 'rmq1'],
      [['mq.a.example', 'mq.b.example'], { HOSTNAME: 'mq.b.example' }, 'mq.b.example'],
      [['192.0.2.1', '198.51.100.1'], { RABBITMQ_NODENAME: 'rabbit@192.0.2.1' }, '192.0.2.1'],
    ])('of %j, with %j, makes this node %s', (hosts, environment, name) => {
      expect(read(listing(...hosts), { ...secret, ...environment })).toMatchObject({ config: { name } });
    });

    it("obeys Warren's own settings", () => {
      const own = 'node.name = rmq1\npeer.host = 127.0.0.2\npeer.port = 7000';
      expect(settingsOf(file + own, secret)).toMatchObject({
        'cluster.nodes': ['1=rmq1@rmq1.shop:7000', '2=rmq2@rmq2.shop:7000'],
        'peer.host': '127.0.0.2',
      });
      expect(settingsOf(`${file}cluster.nodes = 1=a@rmq1:1,2=b@rmq2:1\nnode.name = a`, secret)).toMatchObject({
        'cluster.nodes': ['1=a@rmq1:1', '2=b@rmq2:1'],
        'peer.host': '127.0.0.1',
      });
      expect(settingsOf(listing('rmq1'))['cluster.nodes']).toEqual([]);
    });

    it('is refused, with the way out, if something does not follow from it', () => {
      expect(errorOf(file)).toMatch(/^node.name .*must be one of the names in cluster.nodes: 1=rmq1, 2=rmq2/);
      expect(errorOf(`${file}node.name = rmq1`)).toMatch(/^cluster.secret .*16 or more characters/);
      expect(() => settingsOf(listing('mq.a', 'mq.b'), { ...secret, HOSTNAME: 'mq' })).toThrow(/^node.name /);
      expect(errorOf(listing('rmq1', 'rmq1'))).toMatch(
        /several nodes on the same host.*Set cluster.nodes \(such as 1=n1@/,
      );
      expect(errorOf(file.replace('= classic_config', '= dns'))).toMatch(
        /start without its cluster\. Set cluster.nodes/,
      );
    });
  });

  it('puts in what $(…) stands for: a variable, another key, a file', () => {
    const file = `
default_user = $(SEED_USER)
default_pass = $(<../run/secrets/password)
load_definitions = $(folder)/$( default_user ).json
`;
    const secrets = { '/run/secrets/password': 's3cret\r\n' };
    expect(settingsOf(file.replace('folder', 'FOLDER'), { SEED_USER: 'shop', FOLDER: '/etc' }, secrets)).toMatchObject({
      'default.user': 'shop',
      'default.password': 's3cret',
      'definitions.file': '/etc/shop.json',
    });
    expect(errorOf('default_pass = $(NOWHERE)')).toMatch(/^default_pass .*the variable NOWHERE is not defined$/);
    expect(errorOf('default_pass = $(<nowhere)')).toMatch(/the file nowhere cannot be read \(ENOENT\)$/);
    expect(errorOf('default_user = $(default_pass)\ndefault_pass = $(default_user)')).toMatch(
      /is a circular reference/,
    );
  });

  it('has sizes in any case, whose G is 10⁹', () => {
    const bytes = (text: string) => settingsOf(`disk_free_limit.absolute = ${text}`)['disk.free.bytes.min'];
    expect(['500mb', '3G', '3gib', '3Gi', '2000000000'].map(bytes)).toEqual([5e8, 3e9, 3 * 2 ** 30, 3 * 2 ** 30, 2e9]);
    // RabbitMQ's own default, and its example: less than what a node needs for itself.
    expect(settingsOf('disk_free_limit.absolute = 50MB')['disk.reserve.bytes']).toBe(5e7);
    expect(bytes('50000')).toBe(2 ** 20);
  });

  it('opens a port to nobody else than RabbitMQ does', () => {
    const tls = 'ssl_options.certfile = c\nssl_options.keyfile = k\nlisteners.ssl.default = 0.0.0.0:5671\n';
    const hosts = (file: string) => {
      const settings = settingsOf(tls + file);
      return [settings['amqp.port'], settings['amqp.host'], settings['amqp.tls.host']];
    };
    expect(hosts('listeners.tcp = none')).toEqual([0, ['127.0.0.1', '::1'], ['0.0.0.0']]);
    expect(hosts('listeners.tcp.local = 127.0.0.1:5672')).toEqual([5672, ['127.0.0.1'], ['0.0.0.0']]);
    expect(hosts('listeners.tcp.default = 5672')).toEqual([5672, ['0.0.0.0'], ['0.0.0.0']]);
  });

  it('says how clients prove who they are', () => {
    const settings = settingsOf(`
auth_mechanisms.1 = EXTERNAL
ssl_options.cacertfile = ca.pem
ssl_options.verify = verify_none
ssl_options.versions.1 = tlsv1.3
ssl_options.password = 'a passphrase'
`);
    expect(settings).toMatchObject({
      'amqp.login.mechanisms': ['EXTERNAL'],
      'tls.ca.file': '',
      'tls.version.min': '1.3',
      'tls.key.password': 'a passphrase',
    });
  });

  it('says what passwords must be like', () => {
    const rules = 'credential_validator.min_length = 12\ncredential_validator.regexp = [0-9]';
    expect(settingsOf(rules)).toMatchObject({ 'password.length.min': 12, 'password.pattern': '[0-9]' });
    expect(errorOf('credential_validator.regexp = (')).toContain('a regular expression');
  });

  it('takes tokens of an OAuth 2 provider', () => {
    const settings = settingsOf(`
auth_backends.1 = rabbit_auth_backend_oauth2
auth_backends.2 = internal
auth_oauth2.resource_server_id = rabbitmq
auth_oauth2.issuer = https://login.example/realms/shop
auth_oauth2.preferred_username_claims.1 = preferred_username
auth_oauth2.preferred_username_claims.2 = email
auth_oauth2.scope_aliases.admins = rabbitmq.tag:administrator rabbitmq.read:*/*
auth_oauth2.scope_aliases.2.alias = role/reader
auth_oauth2.scope_aliases.2.scope = rabbitmq.read:*/*
auth_oauth2.signing_keys.one = /etc/one.pem
management.oauth_enabled = true
management.oauth_client_id = ui
management.oauth_authorization_endpoint_params.resource = rabbitmq
`);
    expect(settings).toMatchObject({
      'auth.backends': ['oauth2', 'internal'],
      'oauth.resource.server.id': 'rabbitmq',
      'oauth.scope.prefix': 'rabbitmq.',
      'oauth.issuer': 'https://login.example/realms/shop',
      'oauth.username.claims': ['preferred_username', 'email'],
      'oauth.scope.aliases': ['admins=rabbitmq.tag:administrator rabbitmq.read:*/*', 'role/reader=rabbitmq.read:*/*'],
      'oauth.signing.keys': ['one=/etc/one.pem'],
      'oauth.client.id': 'ui',
      'oauth.authorization.parameters': ['resource=rabbitmq'],
    });
    const other = 'auth_backends.1 = internal\nauth_oauth2.oauth_providers.a.issuer = https://a.example';
    expect(unusedOf(other)).toContain('supports only one provider');
    expect(errorOf('auth_backends.1 = oauth2')).toMatch(/oauth.resource.server.id .*\n?.*oauth.issuer/s);
    expect(errorOf('auth_backends.1.authn = oauth2')).toMatch(/must be internal or oauth2/);
    expect(errorOf('auth_backends.1 = internal\nhttp_dispatch.auth_backends.1 = oauth2')).toMatch(/same users/);
    const plain =
      'auth_backends.1 = oauth2\nauth_oauth2.resource_server_id = a\nauth_oauth2.issuer = http://login.example';
    expect(errorOf(plain)).toMatch(/with https:/);
  });

  it('rejects named providers and resource servers if the node accepts tokens', () => {
    const named = `
auth_oauth2.resource_servers.1.id = shop
auth_oauth2.oauth_providers.a.issuer = https://a.example
auth_oauth2.oauth_providers.b.issuer = https://b.example
auth_oauth2.default_oauth_provider = a
`;
    const file = `${named}auth_backends.1 = oauth2\n`;
    const [id, issuer] = ['auth_oauth2.resource_server_id = shop\n', 'auth_oauth2.issuer = https://a.example\n'];
    for (const text of [file, file + id, file + issuer, file + id + issuer])
      expect(errorOf(text)).toMatch(
        /^auth_oauth2.resource_servers.1.id, .*line 2\): .*one provider.* auth_oauth2.issuer .*auth_oauth2.resource_server_id$/,
      );
    expect(() => settingsOf(named, { WARREN_AUTH_BACKENDS: 'internal,oauth2' })).toThrow('one provider');
    expect(settingsOf(file, { WARREN_AUTH_BACKENDS: 'internal' })['auth.backends']).toEqual(['internal']);
  });

  it('raises the limit of tokens by initial_frame_max, and never lowers it', () => {
    const limit = (bytes: number) => settingsOf(`initial_frame_max = ${bytes}`)['oauth.token.bytes.max'];
    expect([4096, 131_072, 2 ** 30].map(limit)).toEqual([65_536, 131_072, 2 ** 20]);
  });

  it('counts the last of two lines with the same key', () => {
    expect(settingsOf('heartbeat = 5\nheartbeat = 6')['amqp.heartbeat.seconds']).toBe(6);
  });
});

describe("the variables of RabbitMQ's image", () => {
  const settings = (environment: Record<string, string>, file = '') =>
    settingsOf(file, environment, { '/run/secrets/pass': 'from-a-file\n' });

  it('make the first user, who may come from everywhere with a password of his own', () => {
    const own = { RABBITMQ_DEFAULT_USER: 'shop', RABBITMQ_DEFAULT_PASS: 's3cret', RABBITMQ_DEFAULT_VHOST: 'orders' };
    expect(settings(own, 'default_user = other')).toMatchObject({
      'default.user': 'shop',
      'default.password': 's3cret',
      'default.vhost': 'orders',
      'loopback.users': [],
    });
    expect(settings({ RABBITMQ_DEFAULT_PASS_FILE: '/run/secrets/pass' })['default.password']).toBe('from-a-file');
  });

  it('open nothing to guest with the password that all know, and nothing that is set otherwise', () => {
    expect(settings({ RABBITMQ_DEFAULT_PASS: 'guest' })['loopback.users']).toEqual(['guest']);
    expect(settings({ RABBITMQ_DEFAULT_PASS: 'own' }, 'loopback.users = guest')['loopback.users']).toEqual(['guest']);
    const both = { RABBITMQ_DEFAULT_PASS: 'own', WARREN_DEFAULT_PASSWORD: 'guest' };
    expect(settings(both)).toMatchObject({ 'default.password': 'guest', 'loopback.users': ['guest'] });
  });
});
