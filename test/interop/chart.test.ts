// The Helm chart, by the real Helm: valid documents, settings that a node takes, and refusals. test/compose.sh runs its pods.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse, stringify } from 'yaml';
import { readConfig } from '../../node/config/sources.ts';
import { chartFolder, helm, isHelmMissing, renderChart } from '../kubernetes/chart.ts';
import {
  backupOf,
  type Document,
  type Pod,
  podsOf,
  readManifest,
  readManifestForOutside,
} from '../kubernetes/manifest.ts';
import { problemsOf } from '../kubernetes/schema.ts';
import { root } from '../support/root.ts';
import { isMissing } from './programs.ts';

const readYaml = (path: string) => parse(readFileSync(`${root}${path}`, 'utf8'));
const all = readYaml('test/kubernetes/all-values.yaml');
const s3 = { url: 's3://bucket/warren', endpoint: 'http://s3:8333', secret: 's3' };
const tlsOnly = { ...all, tls: { secret: 'tls', plain: false }, service: {}, backup: { s3, plain: true, keep: 3 } };
const tls = { 'tls.crt': 'certificate', 'tls.key': 'key', 'ca.crt': 'authority' };
const secrets = {
  warren: { 'cluster-secret': 'x'.repeat(48), user: 'admin', password: 'secret' },
  tls,
  'peer-tls': tls,
  key: { key: 'ab'.repeat(32) },
  s3: { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'key' },
};

const find = (documents: readonly Document[], kind: string, name = 'warren'): Document =>
  documents.find((one) => one.kind === kind && one.metadata.name === name)!;

const filesOf = ({ mounts }: Pick<Pod, 'mounts'>): Map<string, string> =>
  new Map(
    mounts.flatMap(({ path, files }) => Object.entries(files ?? {}).map(([name, text]) => [`${path}/${name}`, text])),
  );

/** Returns the config of each pod's node. Fails if a node would refuse it, or lack a file. */
const configsOf = (documents: readonly Document[]) =>
  podsOf(documents, secrets).pods.map((pod) => {
    const files = filesOf(pod);
    const read = readConfig({ flags: [], environment: pod.environment, readFile: (path) => files.get(path)! });
    if (!read.ok) throw new Error(read.error);
    for (const [name, path] of Object.entries(pod.environment))
      if (name.endsWith('_FILE')) expect([...files.keys()]).toContain(path);
    const { node, name, nodes, join, address, settings } = read.config;
    return { node, name, nodes, join, address, settings };
  });

/** Serves Helm what Kubernetes would answer with this StatefulSet, and returns the flags that make Helm ask. */
async function serveCluster(set: Document): Promise<string[]> {
  const resources = { 'apps/v1': ['StatefulSet'], 'policy/v1': ['PodDisruptionBudget'], v1: ['ConfigMap', 'Service'] };
  const groups = ['apps', 'policy'].map((name) => ({
    name,
    versions: [{ groupVersion: `${name}/v1`, version: 'v1' }],
  }));
  const answers: Record<string, object> = {
    '/version': { major: '1', minor: '37', gitVersion: 'v1.37.0' },
    '/api': { kind: 'APIVersions', versions: ['v1'] },
    '/apis': { kind: 'APIGroupList', groups },
    '/apis/apps/v1/namespaces/default/statefulsets/warren': set,
  };
  for (const [groupVersion, kinds] of Object.entries(resources))
    answers[`${groupVersion === 'v1' ? '/api' : '/apis'}/${groupVersion}`] = {
      kind: 'APIResourceList',
      groupVersion,
      resources: kinds.map((kind) => ({ kind, name: `${kind.toLowerCase()}s`, namespaced: true, verbs: ['get'] })),
    };
  const server = createServer(({ url = '' }, response) => {
    const answer = answers[url.split('?')[0]!];
    response.writeHead(answer ? 200 : 404, { 'content-type': 'application/json' }).end(JSON.stringify(answer));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return ['--kube-apiserver', address, '--dry-run=server', '--is-upgrade', '--disable-openapi-validation'];
}

describe.skipIf(isHelmMissing())('the Helm chart', () => {
  it.each([
    ['the defaults', {}],
    ['every part', all],
    ['TLS alone', tlsOnly],
  ])('passes lint and the schema of Kubernetes with %s, and is the same each time', async (_, values) => {
    await helm(['lint', '--strict', chartFolder], { ...values, name: 'warren' });
    const documents = await renderChart(values);
    const known = documents.filter(({ apiVersion }) => !apiVersion.startsWith('monitoring.coreos.com/'));
    expect(known.flatMap((document) => problemsOf(document))).toEqual([]);
    expect(documents.map(({ kind }) => kind)).not.toContain('Secret');
    expect(await renderChart(values)).toEqual(documents);
  });

  it('has the version of the package', () => {
    const { version } = readYaml('package.json');
    expect(readYaml('node/kubernetes/chart/Chart.yaml')).toMatchObject({ version, appVersion: version });
  });

  it('gives by default what warren.yaml gives, so that it can take over its disks', async () => {
    const [chart, manifest] = [await renderChart({}), readManifest()];
    expect(configsOf(chart)).toEqual(configsOf(manifest));
    // The chart adds labels, annotations and a file of settings for each pod.
    const added = ['app.kubernetes.io/instance', 'annotations', 'env', 'volumes', 'volumeMounts'];
    const shared = ({ spec }: Document) =>
      JSON.parse(
        JSON.stringify(spec, (key, value) => (added.includes(key) || value === 'ClusterIP' ? undefined : value)),
        (key, value) => (key === 'ports' ? new Set(value) : value),
      );
    for (const one of manifest) expect(shared(find(chart, one.kind, one.metadata.name))).toEqual(shared(one));
    expect(podsOf(chart, secrets).pods[0]!.mounts[0]).toEqual(podsOf(manifest, secrets).pods[0]!.mounts[0]);
  });

  it("lets Kafka's clients in from outside as the manual does for warren.yaml, and to each process", async () => {
    const manifest = readManifestForOutside();
    expect(configsOf(await renderChart({ service: all.service }))).toEqual(configsOf(manifest));
    const { type, externalTrafficPolicy, ports } = manifest.at(-1)!.spec;
    expect(find(await renderChart(all), 'Service', 'warren-outside').spec).toMatchObject({
      type,
      externalTrafficPolicy,
      ports: [0, 1].map((at) => ({ port: ports[0].port + at, nodePort: ports[0].nodePort + at })),
    });
  });

  it('passes settings on unchanged', async () => {
    expect(configsOf(await renderChart(all))[0]!.settings).toMatchObject({
      ...all.settings,
      'node.processes': '2',
      'tls.clients': 'optional',
      'peer.tls.mode': 'required',
      'encryption.key': secrets.key.key,
    });
  });

  it('opens only ports with TLS if told so, and probes, scrapes and backs up through them', async () => {
    const documents = await renderChart(tlsOnly);
    const { settings } = configsOf(documents)[4]!;
    const open = Object.entries(settings).filter(([key, port]) => /^\w+(\.tls)?\.port$/.test(key) && port !== 0);
    const offered = find(documents, 'Service').spec.ports.map(({ name, port }: { name: string; port: number }) => [
      `${name.replace('-', '.')}.port`,
      port,
    ]);
    expect(new Map(open)).toEqual(new Map([...offered, ['prometheus.tls.port', 15691]]));
    expect(open.map(([key]) => key).filter((key) => key.includes('.tls.'))).toHaveLength(open.length);
    expect(settings['kafka.tls.address']).toBe(`warren-4.warren-nodes.default.svc:${settings['kafka.tls.port']}`);
    const { liveness, readiness } = podsOf(documents, secrets);
    const port = settings['http.tls.port'];
    for (const probe of [liveness, readiness]) expect(probe).toMatchObject({ scheme: 'HTTPS', port });
    expect(find(documents, 'Service', 'warren-nodes').spec.ports).toContainEqual({ name: 'metrics', port: 15691 });
    expect(find(documents, 'ServiceMonitor').spec.endpoints[0].scheme).toBe('https');
    expect(backupOf(documents, secrets)[0]!.args).toContain(`https://warren.default.svc:${port}`);
  });

  it.each([
    [3, 30],
    [5, 7],
  ])('grows from %i to %i nodes by joining, and restarts no pod for it', async (founders, nodes) => {
    const [before, after] = [await renderChart({ founders, nodes: founders }), await renderChart({ founders, nodes })];
    expect(find(after, 'StatefulSet').spec).toEqual({ ...find(before, 'StatefulSet').spec, replicas: nodes });
    const configs = configsOf(after);
    expect(configs.slice(0, founders)).toEqual(configsOf(before));
    for (const { name, join, address } of configs.slice(founders)) {
      expect(address.host).toBe(`${name}.warren-nodes`);
      expect(join!.contacts).toContainEqual(configs[0]!.address);
    }
  });

  it('refuses an upgrade that changes the founders, or stops a node that has not left', async () => {
    const flags = await serveCluster(find(await renderChart({ nodes: 5 }), 'StatefulSet'));
    // Helm asks who owns each object, unless it may take them all.
    const upgrade = (values: object) => renderChart(values, 'warren', ...flags, '--take-ownership');
    await expect(upgrade({ nodes: 5, founders: 5 })).rejects.toThrow('formed with founders=3');
    await expect(upgrade({ nodes: 3, left: ['warren-4'] })).rejects.toThrow('would stop warren-3');
    for (const values of [{ nodes: 4, left: ['warren-4'] }, { nodes: 6 }])
      expect(find(await upgrade(values), 'StatefulSet').spec.replicas).toBe(values.nodes);
  });

  it('keeps two releases with long names apart, and the backup out of the Services', async () => {
    const values = { ...all, newNodes: {} };
    const releases = await Promise.all(['a', 'b'].map((end) => renderChart(values, `${'w'.repeat(52)}${end}`)));
    const documents = releases.flat();
    expect(new Set(documents.map(({ kind, metadata }) => `${kind} ${metadata.name}`)).size).toBe(documents.length);
    for (const { kind, metadata } of documents)
      expect(metadata.name.length).toBeLessThanOrEqual(/Set|Job/.test(kind) ? 52 : 63);
    const templateOf = ({ spec }: Document) => spec?.template ?? spec?.jobTemplate?.spec.template;
    for (const release of releases) {
      expect(configsOf(release)).toHaveLength(all.nodes);
      for (const { spec } of release.filter(({ kind }) => kind === 'Service' || kind === 'PodDisruptionBudget')) {
        const wanted = Object.entries(spec.selector.matchLabels ?? spec.selector);
        const selected = documents.filter((one) =>
          wanted.every(([key, value]) => templateOf(one)?.metadata.labels[key] === value),
        );
        expect(selected).toEqual(release.filter(({ kind }) => kind === 'StatefulSet'));
      }
    }
  });

  it('backs up to a claim or to S3, and prunes afterwards without login and key', async () => {
    const documents = await renderChart(all);
    const { concurrencyPolicy, jobTemplate } = find(documents, 'CronJob', 'warren-backup').spec;
    expect([concurrencyPolicy, jobTemplate.spec.template.spec.initContainers[0].name]).toEqual(['Forbid', 'backup']);
    const [backup, prune] = backupOf(documents, secrets);
    const files = filesOf(backup!);
    expect(backup!.args.map((word) => files.get(word) ?? word).join(' ')).toBe(
      `backup /backup/warren --http https://warren.default.svc:15671 --ca-file authority --key-file ${secrets.key.key}`,
    );
    expect([files.size, backup!.mounts[0]]).toEqual([2, { path: '/backup', files: null }]);
    expect(backup!.environment).toMatchObject({ WARREN_CLI_USER: 'admin', WARREN_CLI_PASSWORD: 'secret' });
    expect(prune!.args.join(' ')).toBe('backup prune /backup/warren --keep 7 --keep-for 30d');
    expect([prune!.environment, prune!.mounts]).toEqual([{}, [backup!.mounts[0]]]);

    const toS3 = backupOf(await renderChart({ backup: tlsOnly.backup }), secrets);
    expect(toS3.map(({ args }) => args.join(' '))).toEqual([
      `backup ${s3.url} --s3-endpoint ${s3.endpoint} --http warren:15672 --plain`,
      `backup prune ${s3.url} --s3-endpoint ${s3.endpoint} --keep 3`,
    ]);
    for (const { environment } of toS3) expect(environment).toMatchObject(secrets.s3);
  });

  it('backs up to S3 with a service account instead of a Secret', async () => {
    const documents = await renderChart({
      backup: { s3: { url: s3.url, addressing: 'path', serviceAccount: 'role' } },
    });
    const pod = find(documents, 'CronJob', 'warren-backup').spec.jobTemplate.spec.template.spec;
    expect(pod.serviceAccountName).toBe('role');
    for (const { args, envFrom } of [...pod.initContainers, ...pod.containers]) {
      expect(args.join(' ')).toContain(`${s3.url} --s3-addressing path`);
      expect(envFrom).toBeUndefined();
    }
  });

  it.each([
    [{}, 15692],
    [{ 'prometheus.port': 9419 }, 9419],
  ])('opens the port that the ServiceMonitor scrapes, with the settings %j', async (settings, port) => {
    const documents = await renderChart({ monitoring: { serviceMonitor: true }, settings });
    expect(configsOf(documents)[0]!.settings['prometheus.port']).toBe(port);
    expect(find(documents, 'Service', 'warren-nodes').spec.ports).toContainEqual({ name: 'metrics', port });
  });

  it('has the jobs and alerts of node/monitoring, for its own series alone', async () => {
    const documents = await renderChart(all);
    expect(find(documents, 'ServiceMonitor').spec.endpoints).toMatchObject([
      { path: '/metrics', relabelings: [{ replacement: 'warren' }, {}] },
      { path: '/metrics/detailed', params: readYaml('node/monitoring/prometheus.yml').scrape_configs[1].params },
    ]);
    const own = 'namespace="default",service="warren-nodes"';
    const { rules } = find(documents, 'PrometheusRule').spec.groups[0];
    for (const [at, rule] of readYaml('node/monitoring/alerts.yml').groups[0].rules.entries()) {
      const { expr } = rules[at];
      expect(expr).toContain(own);
      expect(expr.replaceAll(`{${own}}`, '').replaceAll(`${own},`, '')).toBe(rule.expr);
      expect(rules[at]).toMatchObject({ ...rule, expr });
    }
  });

  it.skipIf(isMissing('promtool', { command: 'promtool', args: ['--version'] }))(
    'has alerts that Prometheus takes',
    async () => {
      const input = stringify(find(await renderChart(all), 'PrometheusRule').spec);
      expect(`${execFileSync('sh', ['-c', 'cat | promtool check rules /dev/stdin'], { input })}`).toContain('SUCCESS');
    },
  );

  it.each([
    [{ replicas: 5 }, 'replicas'],
    [{ tls: { secrt: 'tls' } }, 'secrt'],
    [{ nodes: 'three' }, '/nodes'],
    [{ founders: 2 }, '/founders'],
    [{ storage: { size: '20GB' } }, '/storage/size'],
    [{ settings: { log: { level: 'debug' } } }, '/settings/log'],
    [{ backup: { claim: 'backups', keep: 0 } }, '/backup/keep'],
    [{ secret: '' }, 'kubectl create secret generic warren'],
    [{ image: {} }, 'set image.repository'],
    [{ name: '1st' }, 'is not a valid Service name'],
    [{ nodes: 1 }, 'needs founders=1'],
    [{ newNodes: { 'warren-1': { name: 'b' }, 'warren-2': { name: 'b' } } }, 'a name that has never been used'],
    [{ nodes: 1, founders: 1, newNodes: { 'warren-0': { name: 'b' } } }, 'has no cluster to join'],
    [{ nodes: 3, founders: 1 }, 'would form a second cluster'],
    [{ newNodes: { 'warren-1': { name: 'warren-2' } } }, 'a name that has never been used'],
    [{ backup: { claim: 'backups', keepFor: '30 parsecs' } }, '/backup/keepFor'],
    [{ nodes: 4, left: ['warren-3'] }, 'its name cannot be reused'],
    [{ newNodes: { 'waren-1': { name: 'new' } } }, 'there is no pod waren-1'],
    [{ settings: { 'http.port': 80 } }, 'the chart sets http.port'],
    [{ settings: { 'cluster.join': 'other:25672' } }, 'the chart sets cluster.join'],
    [{ tls: { plain: false } }, 'set tls.secret'],
    [{ tls: { secret: 'tls', clients: 'required', caKey: '' } }, 'set tls.caKey'],
    [{ tls: tlsOnly.tls, service: all.service }, 'without TLS'],
    [{ monitoring: { prometheusRule: true } }, 'set monitoring.serviceMonitor'],
    [{ backup: { claim: 'backups', s3 } }, 'one target'],
    [{ backup: { s3: { url: s3.url } } }, 'needs both'],
    [{ backup: { claim: 'backups', keySecret: 'key', plain: true } }, 'encrypted or plain'],
    [{ backup: { claim: 'backups' }, encryption: all.encryption }, 'set backup.keySecret'],
  ])('refuses %j', (values, message) => expect(renderChart(values)).rejects.toThrow(message));
});
