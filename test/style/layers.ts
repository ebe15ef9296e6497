// The layers of node/: in which order the folders beside each other may import, at any depth. So no two of them import each other.
//
// A folder imports only folders of lower layers. The files that lie beside these folders belong to no layer: they are what the folders share, or what
// joins them. Only the files in node/ itself are programs, which nothing imports.

/** The layers of each folder that has folders, from the bottom. A layer is a list of names; `*` stands for every other name. */
const layers: Readonly<Record<string, readonly string[]>> = {
  node: [
    'base client http-answers library',
    'settings message',
    'access amqp-wire',
    'broker',
    'bridges',
    'observe',
    'doors',
    'config migration',
    'supervisor',
    'server kubernetes',
    'backup',
    'dev-cluster cli',
  ],
  'node/access': ['tokens'],
  'node/backup': ['stores'],
  'node/bridges': ['outbound remote', 'pushes shovels', 'federation'],
  'node/broker': [
    'topology',
    'notifications publish',
    'consume streams',
    'topics',
    'consumer-groups lists search subscriptions',
    'transactions',
    'admin entries pubsub',
  ],
  'node/cli': ['backup', 'migrate', 'commands'],
  'node/client': ['src'],
  'node/config': ['rabbitmq'],
  // Each protocol may use the two kits, and no other protocol.
  'node/doors': ['listener http-kit', '*'],
  'node/doors/amqp': ['amqp10'],
  'node/doors/http': ['api ui', 'messages definitions', 'backup'],
  'node/doors/http/ui': ['pages'],
  'node/doors/kafka': ['wire', 'schemas groups transactions', 'requests'],
  'node/doors/kafka/groups': ['consumer'],
  'node/doors/redis': ['streams'],
  'node/doors/sqs': ['sns'],
  'node/message': ['amqp10 kafka-batch', 'filters'],
  'node/observe': ['statistics', 'metrics'],
};

/** Returns -1 for a folder that the table lacks. */
function layerOf(parent: string, folder: string): number {
  const find = (name: string) => (layers[parent] ?? []).findIndex((layer) => layer.split(' ').includes(name));
  return find(folder) >= 0 ? find(folder) : find('*');
}

/** Returns why the table has no place for a file, or null. Paths are from the root. */
export function placeProblem(path: string): string | null {
  const folders = path.split('/').slice(0, -1);
  if (folders[0] !== 'node') return null;
  const depth = folders.findIndex((name, at) => at > 0 && layerOf(folders.slice(0, at).join('/'), name) < 0);
  if (depth < 0) return null;
  return `is in ${folders.slice(0, depth + 1).join('/')}/, which has no layer. Give it one in test/style/layers.ts`;
}

/** Returns why a file may not import another one, or null. */
export function layerProblem(path: string, target: string): string | null {
  const [from, to] = [path.split('/').slice(0, -1), target.split('/').slice(0, -1)];
  if (from[0] !== 'node' || to[0] !== 'node') return null;
  if (from.length > 1 && to.length === 1) return `imports the program ${target}. Move what both need to a folder`;
  const depth = from.findIndex((name, at) => name !== to[at]);
  if (depth < 0 || depth === to.length) return null;
  const parent = from.slice(0, depth).join('/');
  if (layerOf(parent, to[depth]!) < layerOf(parent, from[depth]!)) return null;
  return `imports ${target}, but ${parent}/${to[depth]}/ is in no lower layer than ${parent}/${from[depth]}/ (test/style/layers.ts). Pass it in, or move it to a lower layer`;
}
