// Product and version of the sides of a comparison, so that a table can be read without its command line.

import { readVersion } from '../../node/base/version.ts';
import { ByteReader } from '../../node/message/bytes.ts';
import { readTable } from '../../node/message/table.ts';
import { Client } from './client.ts';

/** No protocol of the load generator tells Warren's version, so it is that of this package. */
export const warrenProduct = `Warren ${readVersion()}`;
export const unnamedProduct = 'unnamed product';

/** Asks a broker by AMQP. */
export async function productAt(url: string): Promise<string> {
  const client = await Client.connect(url);
  await client.close();
  const { platform, product, version } = readTable(new ByteReader(client.serverProperties));
  // As product and version Warren names the RabbitMQ that it is compatible with.
  if (platform === 'Warren') return warrenProduct;
  return product === undefined ? unnamedProduct : `${product} ${version ?? 'without a version'}`;
}
