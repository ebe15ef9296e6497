// Speaks Amazon SQS for the load generator: signed requests in JSON, over connections that stay open. An SDK would need more processor time than the
// broker that is measured.
//
// State owned: the connections.

import { createHash, createHmac } from 'node:crypto';
import { Agent, request } from 'node:http';

export interface AccessKey {
  readonly id: string;
  readonly secret: string;
}

const region = 'us-east-1';
const hmac = (key: string | Buffer, text: string): Buffer => createHmac('sha256', key).update(text).digest();

export class SqsClient {
  readonly #url: URL;
  readonly #key: AccessKey;
  readonly #agent = new Agent({ keepAlive: true });
  /** The key for signatures of the present day. */
  #signer: { readonly day: string; readonly key: Buffer } = { day: '', key: Buffer.alloc(0) };

  constructor(url: string, key: AccessKey) {
    this.#url = new URL(url);
    this.#key = key;
  }

  /** Rejects if the answer is an error. */
  // biome-ignore lint/suspicious/noExplicitAny: each operation has another output.
  call(operation: string, input: object): Promise<any> {
    const body = JSON.stringify(input);
    const { hostname, port } = this.#url;
    const headers = this.#headers(`AmazonSQS.${operation}`, body);
    return new Promise((resolve, reject) => {
      const sent = request({ agent: this.#agent, hostname, port, method: 'POST', path: '/', headers }, (response) => {
        const pieces: Buffer[] = [];
        response.on('data', (piece) => pieces.push(piece));
        response.on('error', reject);
        response.on('end', () => {
          const text = Buffer.concat(pieces).toString('utf8');
          if (response.statusCode === 200) resolve(text === '' ? {} : JSON.parse(text));
          else reject(new Error(`${operation}: status ${response.statusCode}, ${text}`));
        });
      });
      sent.on('error', reject);
      sent.end(body);
    });
  }

  close(): void {
    this.#agent.destroy();
  }

  #headers(target: string, body: string): Readonly<Record<string, string | number>> {
    const time = new Date().toISOString().replace(/[-:]|\.\d+/g, '');
    const day = time.slice(0, 8);
    if (this.#signer.day !== day) {
      const parts = [region, 'sqs', 'aws4_request'];
      this.#signer = { day, key: parts.reduce<Buffer>(hmac, hmac(`AWS4${this.#key.secret}`, day)) };
    }
    const scope = `${day}/${region}/sqs/aws4_request`;
    const names = 'host;x-amz-date;x-amz-target';
    const signed = `host:${this.#url.host}\nx-amz-date:${time}\nx-amz-target:${target}\n`;
    const sha = (text: string) => createHash('sha256').update(text).digest('hex');
    const canonical = sha(`POST\n/\n\n${signed}\n${names}\n${sha(body)}`);
    const signature = hmac(this.#signer.key, `AWS4-HMAC-SHA256\n${time}\n${scope}\n${canonical}`).toString('hex');
    return {
      host: this.#url.host,
      'content-type': 'application/x-amz-json-1.0',
      'content-length': Buffer.byteLength(body),
      'x-amz-date': time,
      'x-amz-target': target,
      authorization: `AWS4-HMAC-SHA256 Credential=${this.#key.id}/${scope}, SignedHeaders=${names}, Signature=${signature}`,
    };
  }
}
