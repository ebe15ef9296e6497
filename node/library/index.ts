// What programs learn about a cluster that they have started.

export interface ClusterAddresses {
  /** The first node for AMQP, with the first user's login and virtual host: `amqp://guest:guest@127.0.0.1:10100`. */
  readonly amqpUrl: string;
  /** The first node for the HTTP API, the web UI and SQS: `http://127.0.0.1:20100`. */
  readonly httpUrl: string;
  /** HOST:PORT of each node for Kafka's clients. */
  readonly kafkaBrokers: string[];
  readonly nodes: readonly NodeAddresses[];
}

export interface NodeAddresses {
  readonly name: string;
  /** The node's own folder. Its file `pid` has the id of the node's present process. */
  readonly dataFolder: string;
  /** HOST:PORT of each open port, by its scheme: `amqp`, `http`, `kafka`, `amqps`. */
  readonly addresses: Readonly<Record<string, string>>;
}
