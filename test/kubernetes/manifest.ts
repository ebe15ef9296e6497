// The manifest of node/kubernetes, read for tests: its documents, and what the StatefulSet gives each pod.

import { readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';

const isCompiled = import.meta.url.includes('/dist/');
const path = new URL(`${isCompiled ? '../' : ''}../../node/kubernetes/warren.yaml`, import.meta.url);

export const manifestText = (): string => readFileSync(path, 'utf8');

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

export interface Pod {
  readonly name: string;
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
  const readVariable = (pod: string, { name, value, valueFrom }: Variable): string => {
    const { fieldPath } = valueFrom?.fieldRef ?? {};
    if (fieldPath === 'metadata.name') return pod;
    if (fieldPath === 'metadata.namespace') return 'default';
    const label = /^metadata\.labels\['(.+)'\]$/.exec(fieldPath ?? '')?.[1];
    // A label that the pod does not have is empty.
    if (label !== undefined) return template.metadata.labels[label] ?? '';
    const found = value ?? secret[valueFrom?.secretKeyRef?.key ?? ''];
    if (found === undefined) throw new Error(`${name} has no value`);
    return found;
  };
  /** A value may name variables above it, as $(NAME). */
  const readVariables = (pod: string, variables: readonly Variable[]) => {
    const values: Record<string, string> = {};
    for (const one of variables)
      values[one.name] = readVariable(pod, one).replace(/\$\((\w+)\)/g, (text, name) => values[name] ?? text);
    return values;
  };
  const pods = Array.from({ length: replicas }, (_, at): Pod => {
    const name = `${set.metadata.name}-${at}`;
    return {
      name,
      host: `${name}.${serviceName}`,
      environment: readVariables(name, container.env),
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
