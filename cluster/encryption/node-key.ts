// Stores the node's key, sealed by the key that the operator gives. To change the operator's key, only this is sealed anew, however much the disk holds.
//
//   `encryption` and `encryption.copy`, the same text: {"format":1,"sealedBy":"<name of the operator's key>","key":"<random label, sealed key and tag, in base64>"}
//
// Without it no encrypted file can be read. So there are two copies, replaced one after the other, and either is enough.

import { decodeFileHeader, headerBytesMax } from '../log/codec.ts';
import { logFolder } from '../log/file-names.ts';
import { readBytes, replaceFile, syncFile, writeAll } from '../log/whole-files.ts';
import type { Disk, Random } from '../ports.ts';
import { cipherOf, Encryption, nameOf, nodeKeyBytes } from './encryption.ts';
import { EncryptionError, lostKeyText } from './errors.ts';
import { labelBytes, tagBytes } from './file-cipher.ts';

export const nodeKeyPaths = ['encryption', 'encryption.copy'] as const;
const format = 1;
const use = 'warren node key';

/** The operator's keys, 32 bytes each. */
export interface EncryptionKeys {
  /** Seals the node's key from now on; null: new files are plain. */
  readonly key: Buffer | null;
  /** The key before that; null: none is given. */
  readonly oldKey: Buffer | null;
}

interface Found {
  /** Null: nothing was ever encrypted here. */
  readonly nodeKey: Buffer | null;
  /** All copies are there, sealed by the present key. */
  readonly isCurrent: boolean;
}

interface Sealed {
  /** Name of the operator's key. */
  readonly sealedBy: string;
  /** Random label, sealed key, tag. */
  readonly bytes: Buffer;
}

/**
 * Reads the copies of the node's key; null: a copy is missing. Changes nothing. Throws `locked` if the operator's keys do not fit, and `corrupt` if no copy is sound.
 */
export function findNodeKey(copies: readonly (Buffer | null)[], { key, oldKey }: EncryptionKeys): Found {
  if (copies.every((copy) => copy === null)) return { nodeKey: null, isCurrent: false };
  const sealed = copies.map(parse).filter((copy) => copy !== null);
  const given = [key, oldKey].filter((one) => one !== null);
  if (sealed.length > 0 && given.length === 0)
    throw new EncryptionError(
      'locked',
      'the stored messages are encrypted, but no key is configured. Set encryption.key.file to the key file. To turn encryption off and decrypt the messages, set encryption.old.key.file instead',
    );
  const fitting = given.flatMap((one) => sealed.filter(isBy(one)).map((copy) => ({ copy, one })));
  if (sealed.length > 0 && fitting.length === 0) throw new EncryptionError('locked', otherKeyText(sealed, given));
  for (const { copy, one } of fitting) {
    const nodeKey = cipherOf(one, copy.bytes.subarray(0, labelBytes), use).open(0, copy.bytes.subarray(labelBytes));
    if (nodeKey === null) continue;
    const isCurrent = key !== null && sealed.length === copies.length && sealed.every(isBy(key));
    return { nodeKey, isCurrent };
  }
  throw new EncryptionError(
    'corrupt',
    `the key files "${nodeKeyPaths.join('" and "')}" are damaged, so the data on this node cannot be decrypted. Restore one of the files, or replace this node with a new one`,
  );
}

const isBy = (key: Buffer) => {
  const name = nameOf(key).toString('hex');
  return ({ sealedBy }: Sealed): boolean => sealedBy === name;
};

function otherKeyText(sealed: readonly Sealed[], given: readonly Buffer[]): string {
  const needed = [...new Set(sealed.map(({ sealedBy }) => sealedBy))].join(' or ');
  const names = given.map((key) => nameOf(key).toString('hex')).join(' and ');
  return `the stored messages are encrypted with key ${needed}, but the node is configured with ${names}. Set encryption.key.file to the correct key. To rotate the key, also set encryption.old.key.file to the old key`;
}

/** Makes the node's key if there is none and one is wanted, and seals it anew if the operator's key has changed. Undefined: nothing is encrypted here. */
export async function openEncryption(
  disk: Disk,
  random: Pick<Random, 'bytes'>,
  keys: EncryptionKeys,
): Promise<Encryption | undefined> {
  const copies = await Promise.all(nodeKeyPaths.map((path) => disk.readFile(path)));
  const { nodeKey, isCurrent } = findNodeKey(copies, keys);
  const { key } = keys;
  if (nodeKey === null && key === null) return undefined;
  const orphan = nodeKey === null ? await findEncryptedFile(disk) : null;
  if (orphan !== null) throw new EncryptionError('locked', lostKeyText(orphan));
  const opened = nodeKey ?? random.bytes(nodeKeyBytes);
  if (key !== null && !isCurrent) {
    await disk.makeFolder('');
    const isSound = copies.map((copy) => parse(copy) !== null);
    // The first copy may be the only sound one: then the other is replaced before it.
    const order = isSound[0] && !isSound[1] ? [...nodeKeyPaths].reverse() : nodeKeyPaths;
    const bytes = seal(opened, key, random);
    for (const path of order)
      await replaceFile(disk, path, async (file) => {
        await writeAll(file, [bytes], 0);
        await syncFile(file);
      });
  }
  return new Encryption(opened, key !== null, random);
}

/** If the node's key was lost, a new one must not take its place. Returns the path of a log file that is encrypted, or null. */
async function findEncryptedFile(disk: Disk): Promise<string | null> {
  const names = await disk.list(logFolder).catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return [];
    throw error;
  });
  for (const name of names) {
    const path = `${logFolder}/${name}`;
    const file = await disk.open(path, 'read');
    const header = decodeFileHeader(await readBytes(file, 0, headerBytesMax));
    await file.close();
    if (header !== null && header !== 'version' && header.label !== null) return path;
  }
  return null;
}

/** Null: damaged or missing. */
function parse(copy: Buffer | null): Sealed | null {
  let found: Record<string, unknown>;
  try {
    found = Object(JSON.parse(copy?.toString('utf8') ?? ''));
  } catch {
    return null;
  }
  if (typeof found.format === 'number' && found.format !== format)
    throw new EncryptionError(
      'locked',
      'the stored messages were encrypted by a newer version of Warren: use that version',
    );
  const { sealedBy, key } = found;
  if (typeof sealedBy !== 'string' || typeof key !== 'string') return null;
  const bytes = Buffer.from(key, 'base64');
  return bytes.length === labelBytes + nodeKeyBytes + tagBytes ? { sealedBy, bytes } : null;
}

/** Each sealing has a random label, so a key of its own, and its only piece can be at place 0. */
function seal(nodeKey: Buffer, key: Buffer, random: Pick<Random, 'bytes'>): Buffer {
  const label = random.bytes(labelBytes);
  const bytes = Buffer.concat([label, ...cipherOf(key, label, use).seal(0, [nodeKey])]);
  const text = { format, sealedBy: nameOf(key).toString('hex'), key: bytes.toString('base64') };
  return Buffer.from(`${JSON.stringify(text)}\n`);
}

/** Nothing here is encrypted any more. The key stays under another name, for copies of the folder that were made before. */
export async function putNodeKeyAside(disk: Disk): Promise<void> {
  for (const path of nodeKeyPaths) if ((await disk.readFile(path)) !== null) await disk.rename(path, `${path}.unused`);
  await disk.syncFolder('');
}
