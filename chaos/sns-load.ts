// `--features sns`: publishers at all nodes fill a standard and a FIFO topic. The queues are read after the faults, because redeliveries would hide a repeat.
//
//   each topic ──► a raw, an envelope and a filtered queue ──────────────► `sns-judge.ts`
//   the standard topic ──► `push-handler.ts`, or the dead-letter queue ──┘
//
// State owned: the publishers and the server.

import { setTimeout as sleep } from 'node:timers/promises';
import { askApi } from './ask.ts';
import { arnOf, askAws, attributeFields, callAws } from './aws-query.ts';
import { leaveConnection, openConnection } from './client.ts';
import { freePorts } from './free-ports.ts';
import { type DrainReport, type Load, until } from './load.ts';
import { messageIn, PushHandler } from './push-handler.ts';
import { deliveryLimit, type PushLoadOptions, takenMin, timing } from './push-load.ts';
import { SnsJudge, textOf } from './sns-judge.ts';

const subscriptions = [
  { name: 'raw', isRaw: true, isFiltered: false },
  { name: 'envelope', isRaw: false, isFiltered: false },
  { name: 'filtered', isRaw: false, isFiltered: true },
];
const topics = ['', '.fifo'].map((suffix) => ({
  name: `topic${suffix}`,
  isFifo: suffix !== '',
  queues: subscriptions.map((one) => ({ ...one, name: `sns-${one.name}${suffix}` })),
}));
type Topic = (typeof topics)[number];
const deadLetters = 'sns-dead';
/** Between two messages of a publisher. */
const pauseMilliseconds = 30;

export class SnsLoad implements Load {
  readonly reconnects = 0;
  readonly #options: PushLoadOptions;
  readonly #judge = new SnsJudge();
  readonly #handler: PushHandler;
  #publishers = 0;
  #isStopping = false;

  static async start(options: PushLoadOptions): Promise<SnsLoad> {
    const load = new SnsLoad(options, (await freePorts(1))[0]!);
    try {
      for (const topic of topics) await load.#define(topic);
    } catch (error) {
      await load.stop();
      throw error;
    }
    for (const topic of topics)
      for (let index = 0; index < 2 * options.https.length; index++) void load.#publish(topic, index);
    return load;
  }

  private constructor(options: PushLoadOptions, port: number) {
    this.#options = options;
    this.#handler = new PushHandler(port, this.#judge.address);
  }

  /** The connections belong to undici. */
  dropAll(): void {}

  stop(): Promise<void> {
    this.#isStopping = true;
    return this.#handler.close();
  }

  async finish(signal?: AbortSignal): Promise<DrainReport> {
    await this.#handler.heal();
    // Each publisher waits for its answer, so a short run on a busy machine has few publishes.
    await until(() => this.#fewestAnswers() >= takenMin, signal);
    this.#isStopping = true;
    await until(() => this.#publishers === 0, signal);
    let incomplete = await this.#drain(signal).then(
      () =>
        signal?.aborted ? 'the run was interrupted before all remaining messages were consumed' : this.#handler.trouble,
      (error: Error) => `the queues that subscribe to the SNS topics could not be read: ${error.message}`,
    );
    await this.stop();
    if (incomplete === null) this.#judge.finish();
    const { counts: sns, violations } = this.#judge;
    const fewest = this.#fewestAnswers();
    if (fewest < takenMin)
      incomplete ??= `too little traffic to check: an SNS topic confirmed only ${fewest} publishes`;
    return { unanswered: signal?.aborted ? 0 : this.#publishers, leftovers: [], incomplete, violations, sns };
  }

  /** This load runs only on a local cluster, which ends with its scenario. */
  async remove(): Promise<void> {}

  /** Counts the answered publishes of the slower topic. */
  #fewestAnswers(): number {
    const { answered, address } = this.#judge.counts;
    return Math.min(address.confirmed, answered - address.confirmed);
  }

  async #define({ name: Name, isFifo, queues }: Topic): Promise<void> {
    const { https, declarers } = this.#options;
    await askAws(https[0]!, 'sns', 'CreateTopic', { Name, ...(isFifo && attributeFields({ FifoTopic: true })) });
    const TopicArn = arnOf('sns', Name);
    for (const [at, { name, isRaw, isFiltered }] of queues.entries()) {
      const http = https[declarers[at % declarers.length]! - 1]!;
      const Endpoint = await createQueue(http, name, isFifo);
      const attributes = { RawMessageDelivery: isRaw, ...(isFiltered && { FilterPolicy: { even: ['true'] } }) };
      await askAws(http, 'sns', 'Subscribe', { TopicArn, Protocol: 'sqs', Endpoint, ...attributeFields(attributes) });
    }
    if (!isFifo) await this.#subscribeAddress(https[0]!, TopicArn);
  }

  async #subscribeAddress(http: string, TopicArn: string): Promise<void> {
    const handler = this.#handler;
    const attributes = {
      RedrivePolicy: { deadLetterTargetArn: await createQueue(http, deadLetters, false) },
      DeliveryPolicy: { healthyRetryPolicy: { numRetries: deliveryLimit } },
    };
    const subscription = { TopicArn, Protocol: 'http', Endpoint: handler.url, ...attributeFields(attributes) };
    await askAws(http, 'sns', 'Subscribe', subscription);
    if (!(await until(() => handler.token !== null)))
      throw new Error('the HTTP endpoint received no SubscriptionConfirmation');
    await askAws(http, 'sns', 'ConfirmSubscription', { TopicArn, Token: handler.token! });
    // A DeliveryPolicy has no timeout, and no delays below a second.
    const [{ name, definition }] = JSON.parse(await askApi(http, 'GET', 'pushes')).filter(
      ({ url }: { url: string }) => url === handler.url,
    );
    await askApi(http, 'PUT', `parameters/push/%2F/${name}`, { value: { ...definition, ...timing } });
  }

  /** Sends one message at a time. Publishers beyond the number of nodes take the next node for each request. */
  async #publish({ name, isFifo, queues }: Topic, index: number): Promise<void> {
    const { https } = this.#options;
    const roams = index >= https.length;
    const group = `${name}/p${index}`;
    this.#publishers++;
    for (let sequence = 0, node = index; !this.#isStopping; sequence++) {
      const id = `${group}/${sequence}`;
      const isEven = sequence % 2 === 0;
      const input = {
        TopicArn: arnOf('sns', name),
        Message: textOf(id),
        'MessageAttributes.entry.1.Name': 'even',
        'MessageAttributes.entry.1.Value.DataType': 'String',
        'MessageAttributes.entry.1.Value.StringValue': `${isEven}`,
        ...(isFifo && { MessageGroupId: group, MessageDeduplicationId: id }),
      };
      const expected = queues.flatMap((queue) => (isEven || !queue.isFiltered ? queue.name : []));
      this.#judge.sent(id, expected, !isFifo);
      // Only a FIFO topic drops a repeat.
      for (let tries = isFifo && roams ? 2 : 1; tries > 0; tries--) {
        const http = https[(roams ? node++ : node) % https.length]!;
        const answer = await callAws(http, 'sns', 'Publish', input).catch(() => null);
        if (answer !== null) this.#judge.answered(id, answer.status, answer.text);
        if (answer?.status === 200) break;
      }
      await sleep(pauseMilliseconds);
    }
    this.#publishers--;
  }

  async #drain(signal?: AbortSignal): Promise<void> {
    const [judge, { urls, heartbeatSeconds }] = [this.#judge, this.#options];
    const connection = await openConnection(urls[0]!, heartbeatSeconds);
    const read = async ({ name, isRaw }: { name: string; isRaw: boolean }) => {
      const channel = await connection.createChannel();
      channel.on('error', () => {});
      while (!signal?.aborted) {
        const got = await channel.get(name, { noAck: true });
        if (got === false) break;
        const body = isRaw ? got.content : messageIn(got.content);
        if (name === deadLetters) judge.address.died(body);
        else judge.found(name, body);
      }
      await channel.close();
    };
    const queues = [...topics.flatMap((topic) => topic.queues), { name: deadLetters, isRaw: false }];
    try {
      // A backlog may take long: copies are lost only if none of them arrives for a whole wait.
      for (let left = Number.POSITIVE_INFINITY; judge.awaited.length < left;) {
        left = judge.awaited.length;
        await until(() => Promise.all(queues.map(read)).then(() => judge.awaited.length === 0), signal);
      }
    } finally {
      await leaveConnection(connection);
    }
  }
}

/** Returns the queue's ARN. */
async function createQueue(http: string, QueueName: string, isFifo: boolean): Promise<string> {
  const fifo = isFifo && { 'Attribute.1.Name': 'FifoQueue', 'Attribute.1.Value': 'true' };
  await askAws(http, 'sqs', 'CreateQueue', { QueueName, ...fifo });
  return arnOf('sqs', QueueName);
}
