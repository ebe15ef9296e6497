// Keys of rabbitmq.conf: authentication, permissions, and the first user and virtual host of a new cluster.

import {
  alternativeNameType,
  certificateField,
  only,
  type Rule,
  type Rules,
  same,
  to,
  unsupported,
  unused,
} from './rule.ts';

const ofBackend = unused('Warren does not support this authentication backend and stores users in the cluster');
const wholeRights = only(
  ['.*'],
  'the default user always has full permissions. Use definitions.file to create users with fewer permissions',
);
const byDefinitions = (what: string) =>
  unsupported(
    `Warren does not add default ${what} to new virtual hosts. Create the ${what} for each virtual host with definitions.file or the management API`,
  );

const anonymous = 'ANONYMOUS';
const noGuest = ['amqp.anonymous.guest', 'off'] as const;

/** RabbitMQ logs in anonymous clients as guest unless this key is set. Warren logs those of AMQP 0-9-1 in only as the user that this key names. */
const anonymousUser: Rule = (value, others) => {
  const allowed = others.family('auth_mechanisms.');
  const isOff = value === 'none' || (allowed.length > 0 && !allowed.includes(anonymous));
  const password = others.value('anonymous_login_pass') ?? 'guest';
  const ofAmqp = isOff
    ? [noGuest]
    : ([
        ['amqp.anonymous.user', value],
        ['amqp.anonymous.password', password],
      ] as const);
  // MQTT uses this key whatever the mechanisms are.
  const isOfMqtt = value !== 'none' && others.value('mqtt.default_user') === undefined;
  if (isOfMqtt) return { sets: [...ofAmqp, ['mqtt.anonymous.user', value]] };
  return {
    sets:
      value === 'none' && others.given('mqtt.anonymous') === undefined
        ? [...ofAmqp, ['mqtt.anonymous', 'off']]
        : ofAmqp,
  };
};

const anonymousPassword: Rule = (value, others) => {
  const ofAmqp = ['amqp.anonymous.password', value] as const;
  const isOfMqtt = others.value('mqtt.default_pass') === undefined;
  return { sets: isOfMqtt ? [ofAmqp, ['mqtt.anonymous.password', value]] : [ofAmqp] };
};

const mechanisms: Rule = (value, others) => {
  const known = others.family('auth_mechanisms.').filter((name) => ['PLAIN', 'AMQPLAIN', 'EXTERNAL'].includes(name));
  if (known.length === 0) return { error: 'must be one of PLAIN, AMQPLAIN, EXTERNAL' };
  if (value === anonymous && others.value('anonymous_login_user') === undefined)
    return {
      unused:
        'the mechanism ANONYMOUS alone does not let AMQP 0-9-1 clients log in anonymously. To allow that, also set anonymous_login_user in this file',
    };
  if (value === anonymous) return same;
  if (!known.includes(value))
    return { unused: 'Warren supports only the mechanisms PLAIN, AMQPLAIN, EXTERNAL and ANONYMOUS' };
  const listed = ['amqp.login.mechanisms', known.join(',')] as const;
  return { sets: others.family('auth_mechanisms.').includes(anonymous) ? [listed] : [listed, noGuest] };
};

const tags: Rule = (value, others, tag) => {
  if (others.value('default_user_tags.administrator') !== 'true')
    return {
      error: 'the default user is always an administrator. Use definitions.file to create users with other tags',
    };
  return tag === 'administrator' || value === 'false'
    ? same
    : { unused: 'the default user has only the administrator tag' };
};

export const accessRules: Rules = {
  'auth_ldap.': ofBackend,
  'auth_http.': ofBackend,
  'auth_cache.': ofBackend,
  'auth_mechanisms.': mechanisms,
  anonymous_login_user: anonymousUser,
  anonymous_login_pass: anonymousPassword,
  ssl_cert_login_from: certificateField('tls.login.name', ''),
  ssl_cert_login_san_type: alternativeNameType,
  ssl_cert_login_san_index: () => same,
  'credentials_obfuscation.': unused('Warren does not run on Erlang, so it does not use Erlang credential obfuscation'),
  password_hashing_module: unused('passwords are stored as scrypt hashes'),
  'credential_validator.validation_backend': only(
    ['accept_everything', 'min_password_length', 'password_regexp'].map(
      (name) => `rabbit_credential_validator_${name}`,
    ),
    'Warren does not support plugins. Use password.length.min and password.pattern',
  ),
  'credential_validator.min_length': to('password.length.min'),
  'credential_validator.regexp': to('password.pattern'),

  default_user: to('default.user'),
  default_pass: to('default.password'),
  default_vhost: to('default.vhost'),
  'default_user_tags.': tags,
  'default_permissions.': wholeRights,
  'default_users.': byDefinitions('users'),
  'default_limits.': byDefinitions('limits'),
  'default_policies.': byDefinitions('policies'),
  'loopback_users.': (value, _, user) =>
    value === 'true' || value === 'false'
      ? { sets: [['loopback.users', value === 'true' ? user : '']] }
      : { error: 'must be true or false' },
  loopback_users: (value) => (value === 'none' ? { sets: [['loopback.users', '']] } : { error: 'must be none' }),

  load_definitions: to('definitions.file'),
  'management.load_definitions': to('definitions.file'),
  'definitions.local.path': to('definitions.file'),
  'definitions.import_backend': only(
    ['local_filesystem', 'local', 'rabbit_definitions_import_local_filesystem'],
    'Warren imports only local files. Download the definitions before the node starts, and set definitions.file to their path',
  ),
  'definitions.': unused('Warren imports the file named in definitions.file, and again whenever the file changes'),
};
