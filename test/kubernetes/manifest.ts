// The documents of node/kubernetes, read for tests, and what Kubernetes would give each container of them.

import { readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import { root } from '../support/root.ts';

const textOf = (path: string): string => readFileSync(`${root}${path}`, 'utf8');

export const manifestText = (): string => textOf('node/kubernetes/warren.yaml');

export interface Document {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly data?: Texts;
  // biome-ignore lint/suspicious/noExplicitAny: the schema tells what is in it.
  readonly spec: any;
}

export function readManifest(text = manifestText()): readonly Document[] {
  return parseAllDocuments(text).map((document) => {
    if (document.errors.length > 0) throw document.errors[0];
    return document.toJS() as Document;
  });
}

/** The manifest with what the manual adds for Kafka's clients outside of Kubernetes: a service, last, and variables. */
export function readManifestForOutside(): readonly Document[] {
  const [, added = ''] = /```yaml\n(.*?)```/s.exec(textOf('node/docs/protocols/kafka.md')) ?? [];
  const [service, variables] = readManifest(added) as unknown as [Document, Variable[]];
  const documents = readManifest();
  documents.find(({ kind }) => kind === 'StatefulSet')!.spec.template.spec.containers[0].env.push(...variables);
  return [...documents, service];
}

type Texts = Readonly<Record<string, string>>;
/** The keys of each Secret, by its name. */
export type Secrets = Readonly<Record<string, Texts>>;

export interface Container {
  readonly environment: Texts;
  /** Arguments in place of the image's own; none: the image's. */
  readonly args: readonly string[];
  readonly user: string;
  /** `files`: those of a Secret or a ConfigMap; null: a disk. */
  readonly mounts: readonly { readonly path: string; readonly files: Texts | null }[];
}

export interface Pod extends Container {
  readonly name: string;
  /** The address of the pod's machine: one of loopback for each. */
  readonly machine: string;
  /** The name by which the other nodes find the pod, whatever its address. */
  readonly host: string;
}

export interface Probe {
  readonly path: string;
  readonly port: number;
  readonly scheme: string;
}

export interface Pods {
  readonly pods: readonly Pod[];
  readonly liveness: Probe;
  readonly readiness: Probe;
  readonly beforeStop: readonly string[];
  readonly graceSeconds: number;
}

interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: {
    readonly fieldRef?: { readonly fieldPath: string };
    readonly secretKeyRef?: { readonly name: string; readonly key: string };
  };
}

export function podsOf(documents: readonly Document[], secrets: Secrets): Pods {
  const set = documents.find(({ kind }) => kind === 'StatefulSet')!;
  const { replicas, serviceName, template } = set.spec;
  const [container] = template.spec.containers;
  const ports = new Map<string, number>();
  for (const { name, containerPort } of container.ports) ports.set(name, containerPort);
  const probe = ({ httpGet }: { httpGet: { path: string; port: string; scheme?: string } }): Probe => {
    const port = present(ports.get(httpGet.port), `the port ${httpGet.port}`);
    return { path: httpGet.path, port, scheme: httpGet.scheme ?? 'HTTP' };
  };
  const pods = Array.from({ length: replicas }, (_, at): Pod => {
    const place = { name: `${set.metadata.name}-${at}`, machine: `127.0.0.${11 + at}` };
    const [node] = containersOf(template, place, documents, secrets);
    return { ...place, host: `${place.name}.${serviceName}`, ...node! };
  });
  return {
    pods,
    liveness: probe(container.livenessProbe),
    readiness: probe(container.readinessProbe),
    beforeStop: container.lifecycle.preStop.exec.command,
    graceSeconds: template.spec.terminationGracePeriodSeconds,
  };
}

/** Returns the containers of the CronJob, in the order in which they run. */
export function backupOf(documents: readonly Document[], secrets: Secrets): Container[] {
  const { metadata, spec } = documents.find(({ kind }) => kind === 'CronJob')!;
  return containersOf(
    spec.jobTemplate.spec.template,
    { name: metadata.name, machine: '127.0.0.10' },
    documents,
    secrets,
  );
}

function present<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new Error(`${what} is missing`);
  return value;
}

/** Replaces $(NAME) by a variable, and $$ by $. */
const expand = (text: string, variables: Texts): string =>
  text.replace(/\$\$|\$\((\w+)\)/g, (whole, name) => (whole === '$$' ? '$' : (variables[name] ?? whole)));

function containersOf(
  { metadata, spec }: Document['spec'],
  pod: Pick<Pod, 'name' | 'machine'>,
  documents: readonly Document[],
  secrets: Secrets,
): Container[] {
  const secretOf = (name: string): Texts => present(secrets[name], `the Secret ${name}`);
  const fields: Texts = { 'metadata.name': pod.name, 'metadata.namespace': 'default', 'status.hostIP': pod.machine };
  const read = ({ fieldRef, secretKeyRef }: Variable['valueFrom'] = {}): string | undefined => {
    if (secretKeyRef !== undefined) return secretOf(secretKeyRef.name)[secretKeyRef.key];
    const label = /^metadata\.labels\['(.+)'\]$/.exec(fieldRef?.fieldPath ?? '')?.[1];
    // A label that the pod does not have is empty.
    return label === undefined ? fields[fieldRef?.fieldPath ?? ''] : (metadata.labels[label] ?? '');
  };
  const volumes = new Map<string, Texts | null>([['data', null]]);
  for (const { name, secret, configMap } of spec.volumes ?? []) {
    const map = documents.find((one) => one.kind === 'ConfigMap' && one.metadata.name === configMap?.name);
    const all = configMap ? present(map?.data, configMap.name) : secret ? secretOf(secret.secretName) : null;
    const items = secret?.items?.map(({ key, path }: Texts) => [path, present(all![key!], `the key ${key}`)]);
    volumes.set(name, items ? Object.fromEntries(items) : all);
  }
  return [...(spec.initContainers ?? []), ...spec.containers].map(
    ({ env = [], envFrom = [], args = [], volumeMounts = [] }) => {
      const environment: Record<string, string> = {};
      for (const { secretRef } of envFrom) Object.assign(environment, secretOf(secretRef.name));
      for (const { name, value, valueFrom } of env as Variable[])
        environment[name] = value === undefined ? present(read(valueFrom), name) : expand(value, environment);
      return {
        environment,
        args: args.map((text: string) => expand(text, environment)),
        user: `${spec.securityContext.runAsUser}:${spec.securityContext.runAsGroup}`,
        mounts: volumeMounts.map(({ name, mountPath }: Texts) => ({
          path: mountPath,
          files: present(volumes.get(name!), `the volume ${name}`),
        })),
      };
    },
  );
}
