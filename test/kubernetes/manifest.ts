// The manifest of node/kubernetes, read for tests: its documents, and what the StatefulSet gives each pod.

import { readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import { root } from '../support/root.ts';

const textOf = (path: string): string => readFileSync(`${root}${path}`, 'utf8');

export const manifestText = (): string => textOf('node/kubernetes/warren.yaml');

export interface Document {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string };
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
  const [, added = ''] = /```yaml\n(.*?)```/s.exec(textOf('node/docs/kafka.md')) ?? [];
  const [service, variables] = readManifest(added) as unknown as [Document, Variable[]];
  const documents = readManifest();
  documents.find(({ kind }) => kind === 'StatefulSet')!.spec.template.spec.containers[0].env.push(...variables);
  return [...documents, service];
}

export interface Pod {
  readonly name: string;
  /** The address of the pod's machine: one of loopback for each. */
  readonly machine: string;
  /** The name by which the other nodes find the pod, whatever its address. */
  readonly host: string;
  readonly environment: Readonly<Record<string, string>>;
  /** Arguments in place of the image's own; none: the image's. */
  readonly args: readonly string[];
  readonly user: string;
  readonly volumePath: string;
}

export interface Probe {
  readonly path: string;
  readonly port: number;
}

export interface Pods {
  readonly pods: readonly Pod[];
  readonly liveness: Probe;
  readonly readiness: Probe;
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

/** `secret`: the value of each key of the secret. */
export function podsOf(documents: readonly Document[], secret: Readonly<Record<string, string>>): Pods {
  const set = documents.find(({ kind }) => kind === 'StatefulSet')!;
  const { replicas, serviceName, template } = set.spec;
  const { containers, securityContext, terminationGracePeriodSeconds } = template.spec;
  const [container] = containers;
  const ports = new Map<string, number>();
  for (const { name, containerPort } of container.ports) ports.set(name, containerPort);
  const probe = ({ httpGet }: { httpGet: { path: string; port: string } }): Probe => {
    const port = ports.get(httpGet.port);
    if (port === undefined) throw new Error(`the container has no port ${httpGet.port}`);
    return { path: httpGet.path, port };
  };
  const readVariable = (pod: Pick<Pod, 'name' | 'machine'>, { name, value, valueFrom }: Variable): string => {
    const { fieldPath } = valueFrom?.fieldRef ?? {};
    if (fieldPath === 'metadata.name') return pod.name;
    if (fieldPath === 'status.hostIP') return pod.machine;
    if (fieldPath === 'metadata.namespace') return 'default';
    const label = /^metadata\.labels\['(.+)'\]$/.exec(fieldPath ?? '')?.[1];
    // A label that the pod does not have is empty.
    if (label !== undefined) return template.metadata.labels[label] ?? '';
    const found = value ?? secret[valueFrom?.secretKeyRef?.key ?? ''];
    if (found === undefined) throw new Error(`${name} has no value`);
    return found;
  };
  /** A value may name variables above it, as $(NAME). */
  const readVariables = (pod: Pick<Pod, 'name' | 'machine'>, variables: readonly Variable[]) => {
    const values: Record<string, string> = {};
    for (const one of variables)
      values[one.name] = readVariable(pod, one).replace(/\$\((\w+)\)/g, (text, name) => values[name] ?? text);
    return values;
  };
  const pods = Array.from({ length: replicas }, (_, at): Pod => {
    const name = `${set.metadata.name}-${at}`;
    const machine = `127.0.0.${11 + at}`;
    return {
      name,
      machine,
      host: `${name}.${serviceName}`,
      environment: readVariables({ name, machine }, container.env),
      args: container.args ?? [],
      user: `${securityContext.runAsUser}:${securityContext.runAsGroup}`,
      volumePath: container.volumeMounts[0].mountPath,
    };
  });
  return {
    pods,
    liveness: probe(container.livenessProbe),
    readiness: probe(container.readinessProbe),
    graceSeconds: terminationGracePeriodSeconds,
  };
}
