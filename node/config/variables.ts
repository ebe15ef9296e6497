// Environment variables that are settings: which belongs to which key, and which only look like settings. Stateless.

import { findKey, formerNames, type Key, keys } from '../settings/index.ts';

/** Returns the environment variable of a key: WARREN_AMQP_PORT for amqp.port. */
export const environmentName = (key: string): string => `WARREN_${key.toUpperCase().replaceAll('.', '_')}`;

const keyOfName = new Map(
  [...Object.keys(keys), ...formerNames.keys()].map((name) => [environmentName(name), findKey(name)!]),
);

/** Variables that are not settings of a node: those of commands (`cli/run.ts`), and the one that names the config file. */
const forOthers = /^WARREN_(CLI_.*|CONFIG)$/;

/** Kubernetes sets these for each service: `warren-ui` gives WARREN_UI_PORT_80_TCP_ADDR and more. */
const injected = /^[A-Z]+_(PORT|(.+_)?(SERVICE_(HOST|PORT(_.+)?)|PORT_[0-9]+_.+))$/;
/** Kubernetes sets WARREN_AMQP_PORT for a service called `warren-amqp`. Its value distinguishes it from the setting. */
const injectedPort = /^(tcp|udp|sctp):\/\//;

/** True for a variable that Kubernetes sets for a service. */
export const isInjected = (name: string, value: string): boolean =>
  injected.test(name) || (name.endsWith('_PORT') && injectedPort.test(value));

/** Returns the setting that a variable stands for. Null: the variable is not meant as a setting. Undefined: it is, but no setting has this name. */
export function keyOfVariable(name: string, value: string): Key | null | undefined {
  if (!name.startsWith('WARREN_') || forOthers.test(name) || isInjected(name, value)) return null;
  return keyOfName.get(name);
}

/** Variables of RabbitMQ's image for the first user. Those that name a file count too, as in its older versions. */
export const rabbitVariables: Readonly<Record<string, Key>> = {
  RABBITMQ_DEFAULT_USER: 'default.user',
  RABBITMQ_DEFAULT_PASS: 'default.password',
  RABBITMQ_DEFAULT_VHOST: 'default.vhost',
};

/** Not a setting: `warren start` sets this variable when it has just generated `cluster.secret`, so that a single node need not wait for earlier peers. */
export const newSecretVariable = '_WARREN_SECRET_IS_NEW';
