// Maps Redis keys in numbered databases to queue names. PURE, without state.
//
// Databases 1 to 15 live in the same virtual host as database 0, so they share its permissions, policies, limits and backups. Their queues and locks
// have a suffix: the key `jobs` of database 1 is the queue `jobs@redis-db1`. With a prefix, patterns such as `^jobs` would not match.

/** The number of databases that Redis has by default. */
export const databaseCount = 16;

const suffixPattern = /@redis-db(?:[1-9]|1[0-5])$/;

/** Returns the database suffix of a queue name, or '' if the queue belongs to database 0. */
export const suffixOfQueue = (queue: string): string => suffixPattern.exec(queue)?.[0] ?? '';

/** Returns the key by which Redis clients know a queue. */
export const keyOfQueue = (queue: string): string => queue.slice(0, queue.length - suffixOfQueue(queue).length);
