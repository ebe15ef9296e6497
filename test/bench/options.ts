// The load generator's command line.

import { parseArgs } from 'node:util';

export interface Options {
  readonly suites: readonly string[];
  readonly urls: readonly string[];
  /** False: `urls` is the default, because neither --url nor --against was given. */
  readonly hasUrls: boolean;
  /** True if --url was given. */
  readonly hasOwnUrls: boolean;
  /** The second broker of a comparison; empty: none. */
  readonly against: readonly string[];
  /** HOST:PORT of a broker of Kafka's protocol, and of the second one of a comparison. */
  readonly kafka: string | null;
  readonly againstKafka: string | null;
  /** Product and version of these, which that protocol does not tell. */
  readonly product: string | null;
  readonly againstProduct: string | null;
  /** The longest warm-up of a work; null: the suite decides. */
  readonly warmUpSeconds: number | null;
  readonly size: number | null;
  readonly messages: number | null;
  readonly window: number | null;
  readonly prefetch: number | null;
  readonly publishers: number | null;
  readonly consumers: number | null;
  readonly queues: number | null;
  readonly queueType: string;
  /** Parts of a suite; empty: all. */
  readonly trials: readonly string[];
  readonly runs: number;
  readonly seconds: number | null;
  readonly rate: number | null;
  readonly json: boolean;
  /** Processes whose memory and processor time are read. */
  readonly pids: readonly number[];
  /** Processes of the second broker, in the same way. */
  readonly againstPids: readonly number[];
  /** URLs of the Warren nodes in the suite `compare`. */
  readonly warren: readonly string[];
  /** URLs of the RabbitMQ nodes in the suite `compare`. */
  readonly rabbitmq: readonly string[];
  readonly ceiling: string | null;
  readonly http: string | null;
  readonly disrupt: boolean;
}

export const usage = `warren bench: a load generator for any broker of AMQP 0-9-1 or 1.0, MQTT, STOMP or Kafka's protocol

  npm run bench -- --url amqp://127.0.0.1:5672 [--suite throughput,latency] [--against amqp://127.0.0.1:5681]

Suites (--suite, comma separated; default: throughput,publish,latency,fanin)
  throughput  publish and consume: 16 B and 1 KiB, window 2000, one publisher, one consumer
  publish     publish only: 1 KiB, window 2000
  latency     confirm times: 1 KiB, window 1
  fanin       10 publishers to 10 queues, publish only: 1 KiB, window 200 each
  workers     workers that share a queue: 100 B, 1 and 10 of them, prefetch 1 and 10; --url for every node spreads them
  jobs        ten workers with prefetch 1 whose jobs take time: 5 ms each, so 2,000 jobs a second are possible; and 1 ms each but 200 ms for
              one worker: the longest time a message waited while a worker was free
  large       publish and consume: 64 KiB, and 250 and 1,000 messages of 1 MiB, window 100
  follower    publish to one queue through each --url in turn, slowest against fastest
  stall       publish through the first --url for --seconds and report the longest time without a confirm;
              kill or pause another node meanwhile
  memory      leave one million messages of 100 B in a queue and read the memory of every --pid
  reply       request and reply, window 1: the reply queue exclusive, and durable
  declare     what an application declares when it starts: --n queues, exchanges and bindings (default 200), new ones and ones that exist,
              one by one and all at once over one channel
  grouped     publish and consume on a plain queue, and on one with ordered groups and deduplication ids, in turn
  requests    send, receive and delete 1 KiB in tens: Amazon SQS and HTTP at the nodes of --http URL,URL,..., and Amazon SQS by another server
              --against URL (pip install 'moto[server]'; moto_server -p 5000); --publishers programs at a time (default 16)
  queues      what --n queues (default 100,000) cost: their list, /metrics, and a first policy for all of them; needs --http, and an empty
              cluster
  topics      what making, changing and deleting a topic of 1,000 partitions costs other clients; and --n topics (default 10,000)
  stalls      what one queue's heavy work costs the others: purge and expiry of --n messages (default 5 million), a consumer of all of them
              without a limit, a message of 128 MiB (nodes that take such: amqp.message.bytes.max); with --http of one node also how long
              event loops stood still
  streams     no broker: what a node does for streams of 1 KiB records: publish and replay --n of them (default 2 million), start with them, keep
              --queues idle streams (default 10,000)
  replay      streams by AMQP: publish --n records (default 150,000) beside a queue, replay them, and a queue's confirm times beside a replay of
              50 MB/s
  lean        Kafka's protocol with a client that costs little, at --kafka and --against-kafka: produce --n records (default 400,000) of 1 KiB
              to six partitions with acks=all, in prebuilt batches of 16 KiB and of 256 KiB, five requests in flight to each leader; and fetch
              them. With --pid also processor time, writes to disks and memory. For a profile: --trials small --runs 1 --warm-up 0
  steady      --rate messages a second (default 5,000) of 1 KiB for --seconds (default 60) whatever the broker does, beside a bystander that
              sends 100 small ones a second: the time from when a message was due to its confirm, and the seconds in which one took over 60 ms.
              By AMQP at --url and --against: a stream, and a quorum queue for the bystander. By Kafka's protocol at --kafka and
              --against-kafka: two topics of one partition. The warm-up publishes at full speed, --n messages a round
  kafka       starts clusters of its own: Warren beside three brokers of Kafka (the first run says how to install them). Its --trials:
                tools   Kafka's own tools produce and fetch --n records (default 500,000)
                lean    the suite lean
                steady  the suite steady, for --seconds (default 15)
                synced  Kafka's tools also produce to a Kafka that syncs each write
                idle    what an idle cluster costs
                death   the longest wait after the death of a leader
                transactions  on clusters of their own, five minutes: small transactions, records with and without transactions,
                        each for --seconds (default 4) after a --warm-up (default 30); then one death of the coordinator
                rates   short for tools,lean,steady: some minutes, where all take half an hour
              Both sides are started once and measured in turn; only idle and death start each side alone, for each run
  doors       MQTT, STOMP and AMQP 1.0 at --url and --against (mqtt://user:password@host:port, stomp:// or amqp://…/vhost); without
              --url it starts clusters of its own. Its --trials, by default all that the URLs allow:
                qos1     100 B to a lasting session for --seconds (default 3), window 1,000
                qos2     the same with QoS 2, between lasting sessions
                puback   qos1 with window 1, for the time to the PUBACK
                qos0     QoS 0 to one subscriber
                fanout   QoS 0 to --consumers subscribers (default 1,000)
                stomp    1 KiB with receipts through a quorum queue, window and prefetch 1,000
                amqp10   1 KiB through a quorum queue by AMQP 1.0, window 2,000, credit 500; the first broker also by AMQP 0-9-1. Without
                         --against it starts three nodes of RabbitMQ 4, if RABBITMQ_SERVER names that program, and one Artemis that syncs
                         its journal, if .ci/toolchains has installed it
                clean    --n idle subscribers (default 10,000) at the first node: memory for each, and the time until all are subscribed at
                         the other nodes after its kill. A given broker needs --pid, and --disrupt for the kill of its first --pid
                lasting  the same with lasting sessions
                receivers  --n idle connections of AMQP 1.0 (default 10,000) with a receiver each, 100 for a queue: memory for each;
                         without --url also by AMQP 0-9-1
                backlog  a consumer with a selector finds the one match behind --n messages (default 1,000,000) of 100 B; then single
                         matches, from send to delivery
                selecting  --consumers of one queue (default 100), each with its own selector, in turn with plain ones and with none:
                         the confirm times of another queue beside --rate messages a second (default 5,000) of 1 KiB, for --seconds
                         (default 10); then the highest rate. These two measure only the first broker; with a URL, only if --trials
                         names them. --queue-type jms gives the queue that a client of JMS gets
  redis       lists, channels and streams at each --url and --against (redis://user:password@host:port) in turns, with 1 KiB; without --url it starts three
              nodes and measures at each. Needs redis-benchmark. Its --trials:
                pipeline  --n LPUSH (default 100,000), then as many RPOP: --window in a pipeline (100), --publishers connections (1)
                single    --n LPUSH (default 2,000), one at a time: the median time
                wake      --n times (default 500) from LPUSH to the reply of a waiting BRPOP: the median time
                stream    as pipeline with XADD; then one consumer reads and acknowledges the stream, --window entries at a time
                entry     as wake, from XADD to a waiting XREADGROUP
                publish   --n PUBLISH (default 100,000), --window in a pipeline, until one subscriber has all
                fanout    the same (default 5,000) for --consumers subscribers (100)
                notify    as wake, from PUBLISH to a subscriber
  bridges     starts clusters of its own: pushes to a handler that answers at once, and shovels. Its --trials:
                rate  a backlog of --n messages (default 30,000) of 1 KiB with concurrency 50, in turn with undici alone
                wake  from the confirm of a message to its request, on idle queues
                idle  processor time of the busiest node with --queues queues (default 1,000), without and with a push each
                shovel  a local shovel moves --n messages (default 100,000) of 1 KiB between quorum queues, with a
                      --warm-up of 180, in turn with three nodes of RabbitMQ: Debian's, or the program that RABBITMQ_SERVER names
                remote  the same to and from a second cluster of three nodes; Warren's shovel also with RabbitMQ at the other end
  backup      starts clusters of its own: backs up and restores --n records (default 2,000,000) of 1 KiB and up to a million waiting messages,
              beside cp and sync; needs ten times their size on the disk
  checksums   no broker: CRC-32 and CRC-32C beside their plain functions
  security    starts clusters of its own: what TLS between nodes, the audit log and logins by token cost, as processor time of the nodes
  snapshot    no broker: what taking, sending and installing a snapshot of --n ready messages (default 10 million) costs the event loop
  disk        no broker: what a log keeps of --n messages (default 4 million) of which one in 10,000 is never settled, with compaction and
              without
  moves       starts a cluster of its own: what a fourth node that joins costs publishers, with --n messages (default 600,000) waiting
  processes   starts clusters of its own: what nodes with two processes cost beside nodes with one, with --n messages (default 20,000) for each
              process; a consumer at a process without a replica; an idle process; and declarations after the death of a node's processes
  compare     Warren beside RabbitMQ and the ceiling, for the rows of node/docs/reference/performance.md that name this suite

Options
  --url URL        amqp://user:password@host:port/vhost; repeat it to spread publishers and consumers over nodes
  --against URL    a second broker, measured in turn with the first (A B A B ...); repeatable
  --kafka HOST:PORT  --against-kafka HOST:PORT
                   any broker of a cluster that speaks Kafka's protocol without a login, and of a second cluster
  --product TEXT  --against-product TEXT
                   product and version of these for the tables, because that protocol does not tell them; --against-product also
                   for the other server of requests. Both also for doors and redis. Brokers of AMQP are asked.
                   Warren's version is that of this package
  --size BYTES  --n MESSAGES  --window N  --prefetch N  --publishers N  --consumers N  --queues N
                   instead of what the suite says
  --queue-type T   x-queue-type of the queues: quorum (default), stream, classic, or '' for none
  --runs N         measured runs of each line, the median is shown (default 3), after a warm-up until they no
                   longer get faster. A line with ! tells of a warm-up that ended before that
  --warm-up N      seconds after which lean, steady, kafka, replay, bridges, doors and redis begin no further round of a warm-up (default 180; the last three 30);
                   0: no warm-up
  --trials T       which of the stalls, comma separated: nothing, purge, consume, large, expire, remove; or which parts of processes:
                   messages, consumers, deaths, idle; or of lean: small, large, fetch; or of kafka, bridges, doors or redis (default: all)
  --seconds N      how long a stall is watched (default 20);  --rate N: messages a second meanwhile (default 2000); also for steady
  --pid PID        a process of the broker at --url or --kafka, for memory, and for the processor time of a message; repeatable
  --against-pid PID  the same of the broker at --against or --against-kafka
  --json           one JSON document instead of tables

Only for compare
  --warren URL  --rabbitmq URL   repeat for each node;  --ceiling URL
  --http URL       HTTP address of the first Warren node, for process ids and leaders
  --disrupt        allows to kill and to pause (25 s) Warren's processes for the lines about failures; see also doors
`;

export function parseOptions(args: readonly string[]): Options | null {
  const { values } = parseArgs({
    args: [...args],
    options: {
      suite: { type: 'string', default: 'throughput,publish,latency,fanin' },
      url: { type: 'string', multiple: true },
      against: { type: 'string', multiple: true, default: [] },
      kafka: { type: 'string' },
      'against-kafka': { type: 'string' },
      product: { type: 'string' },
      'against-product': { type: 'string' },
      'warm-up': { type: 'string' },
      size: { type: 'string' },
      n: { type: 'string' },
      window: { type: 'string' },
      prefetch: { type: 'string' },
      publishers: { type: 'string' },
      consumers: { type: 'string' },
      queues: { type: 'string' },
      'queue-type': { type: 'string', default: 'quorum' },
      trials: { type: 'string' },
      runs: { type: 'string', default: '3' },
      seconds: { type: 'string' },
      rate: { type: 'string' },
      pid: { type: 'string', multiple: true, default: [] },
      'against-pid': { type: 'string', multiple: true, default: [] },
      json: { type: 'boolean', default: false },
      warren: { type: 'string', multiple: true },
      rabbitmq: { type: 'string', multiple: true, default: [] },
      ceiling: { type: 'string' },
      http: { type: 'string' },
      disrupt: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  });
  if (values.help) return null;
  const urls = values.url ?? ['amqp://127.0.0.1:5672'];
  return {
    suites: values.suite === 'default' ? ['throughput', 'publish', 'latency', 'fanin'] : values.suite.split(','),
    urls,
    hasUrls: values.url !== undefined || values.against.length > 0,
    hasOwnUrls: values.url !== undefined,
    against: values.against,
    kafka: values.kafka ?? null,
    againstKafka: values['against-kafka'] ?? null,
    product: values.product ?? null,
    againstProduct: values['against-product'] ?? null,
    warmUpSeconds: optionalNumber('warm-up', values['warm-up'], 0),
    size: optionalNumber('size', values.size, 0),
    messages: optionalNumber('n', values.n),
    window: optionalNumber('window', values.window),
    prefetch: optionalNumber('prefetch', values.prefetch, 0),
    publishers: optionalNumber('publishers', values.publishers),
    consumers: optionalNumber('consumers', values.consumers, 0),
    queues: optionalNumber('queues', values.queues),
    queueType: values['queue-type'],
    trials: values.trials?.split(',') ?? [],
    runs: number('runs', values.runs),
    seconds: optionalNumber('seconds', values.seconds),
    rate: optionalNumber('rate', values.rate),
    json: values.json,
    pids: values.pid.map((pid) => number('pid', pid)),
    againstPids: values['against-pid'].map((pid) => number('against-pid', pid)),
    warren: values.warren ?? urls,
    rabbitmq: values.rabbitmq,
    ceiling: values.ceiling ?? null,
    http: values.http ?? null,
    disrupt: values.disrupt,
  };
}

/** The parts of a suite that `--trials` names, in the suite's order. */
export function chosenTrials<T extends string>(trials: readonly string[], all: readonly T[]): readonly T[] {
  const unknown = trials.find((trial) => !all.includes(trial as T));
  if (unknown !== undefined) throw new Error(`--trials wants some of ${all.join(', ')}, not "${unknown}"`);
  return trials.length === 0 ? all : all.filter((trial) => trials.includes(trial));
}

function optionalNumber(name: string, text: string | undefined, least = 1): number | null {
  return text === undefined ? null : number(name, text, least);
}

function number(name: string, text: string, least = 1): number {
  const value = Number(text);
  if (!Number.isInteger(value) || value < least)
    throw new Error(`--${name} wants a whole number from ${least}, not "${text}"`);
  return value;
}
