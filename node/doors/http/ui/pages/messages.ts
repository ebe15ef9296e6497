// Shows messages as text, indented JSON, bytes or properties. The payload itself decides the first view, not its content type.

import { useState } from 'preact/hooks';
import type { Message } from '../../../../http-answers/index.ts';
import { type Parts, useDecoded } from './decoded-messages.ts';
import { tell } from './dialogs.ts';
import { byteSize, count } from './format.ts';
import { html } from './html.ts';
import { getPayload } from './message-requests.ts';
import { bytesOf, hexDump, indentJson, keyBytesOf } from './payload.ts';
import { type Column, Table } from './table.ts';
import { localTime } from './times.ts';
import { bytesMax, type Decoded } from './wire-format.ts';

type Mode = 'JSON' | 'Text' | 'Hex' | 'Key' | 'Properties';
const modes: readonly Mode[] = ['JSON', 'Text', 'Hex', 'Key', 'Properties'];

function bestMode(message: Message, { value }: Parts): Mode {
  if (value !== null) return value.json === null ? 'Hex' : 'JSON';
  if (message.payload_encoding === 'base64') return 'Hex';
  return isJson(message.payload) ? 'JSON' : 'Text';
}

function isJson(text: string): boolean {
  if (!/^\s*[[{]/.test(text)) return false;
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

const contentOf = (message: Message, mode: Mode, { key, value }: Parts): string => {
  if (mode === 'Key')
    return `${key?.json ? `${indentJson(key.json)}\n\n` : ''}${hexDump(keyBytesOf(message).subarray(0, bytesMax))}`;
  if (mode === 'Properties') return JSON.stringify(message.properties, null, 2);
  if (mode === 'Hex') return hexDump(bytesOf(message));
  return mode === 'JSON' ? indentJson(value?.json ?? message.payload) : message.payload;
};

/** The key of a record takes the place of its routing key. */
function keyOf({ offset, properties, routing_key: routingKey }: Message): string {
  const key = offset === undefined ? undefined : Object(properties.headers)['x-kafka-key'];
  return key === undefined ? routingKey : typeof key === 'string' ? key : JSON.stringify(key);
}

const previewOf = (part: Decoded | null, length: number) => part && (part.json?.slice(0, length) ?? 'binary');

interface Props {
  /** The messages' queue or topic in the API. */
  readonly path: string;
  readonly messages: readonly Message[];
  readonly label?: string;
  /** Columns that say where each message is, instead of the offset and time of a record. */
  readonly leading?: readonly Column<never>[];
}

export function Messages({ path, messages, label = 'Messages', leading }: Props) {
  const [open, setOpen] = useState(0);
  const [chosen, setChosen] = useState<Mode | null>(null);
  const { partsOf, awaited } = useDecoded(path, messages);
  const message = messages[Math.min(open, messages.length - 1)];
  if (message === undefined) return null;
  const parts = partsOf(message);
  const canBe = (candidate: Mode): boolean => {
    if (candidate === 'JSON') return bestMode(message, parts) === 'JSON';
    if (candidate === 'Key') return parts.key !== null;
    return candidate !== 'Text' || message.payload_encoding !== 'base64';
  };
  const mode = chosen !== null && canBe(chosen) ? chosen : bestMode(message, parts);
  const offered = modes.filter((candidate) => candidate !== 'Key' || canBe(candidate));
  const show = (row: Message) => {
    setOpen(messages.indexOf(row));
    setChosen(null);
  };
  const shownBytes = bytesOf(message).length;
  const places = [
    { title: 'Offset', kind: 'n', cell: (row: Message) => count(row.offset) },
    {
      title: 'Stored at',
      kind: 'w2',
      cell: ({ time = 0 }: Message) => localTime(time),
    },
  ];
  const columns = [
    ...(leading ?? (message.offset === undefined ? [] : places)),
    {
      title: message.offset === undefined ? 'Routing key' : 'Key or routing key',
      kind: 'mono',
      cell: (row: Message) => [
        html`<button class="link" aria-expanded=${row === message} onClick=${() => show(row)}>${previewOf(partsOf(row).key, 80) ?? (keyOf(row) || '(none)')}</button>`,
        row.redelivered === true && html`<span class="tag">redelivered</span>`,
      ],
    },
    { title: 'Exchange', kind: 'w2', cell: (row: Message) => row.exchange || '(default)' },
    { title: 'Size', kind: 'n w2', cell: (row: Message) => byteSize(row.payload_bytes) },
    {
      title: 'Payload',
      kind: 'preview mono w2',
      cell: (row: Message) =>
        previewOf(partsOf(row).value, 200) ??
        (row.payload_encoding === 'base64' ? 'binary' : row.payload.slice(0, 200)),
    },
  ];
  return html`<${Table} label=${label} columns=${columns} rows=${messages} keyOf=${(row: Message) => `${messages.indexOf(row)}`} rowClass=${(row: Message) => (row === message ? 'on' : '')} />
    <div class="view"><div class="head"><div class="seg" role="group" aria-label="Show as">${offered.map(
      (candidate) =>
        html`<button aria-pressed=${candidate === mode} disabled=${!canBe(candidate)} onClick=${() => setChosen(candidate)}>${candidate}</button>`,
    )}</div>
      <span class="muted small">${byteSize(message.payload_bytes)}${shownBytes < message.payload_bytes && `, showing the first ${byteSize(shownBytes)}`}</span>
      ${awaited !== null && html`<span class="muted small">Fetching schema ${awaited}…</span>`}
      <span class="tools"><button class="btn small" onClick=${() => navigator.clipboard?.writeText(contentOf(message, mode, parts))}>Copy</button>
        <button class="btn small" onClick=${() => download(message)}>Download</button></span></div>
      ${parts.key && html`<p class="muted small" role="status">Key: ${parts.key.note}</p>`}
      ${parts.value && html`<p class="muted small" role="status">Value: ${parts.value.note}</p>`}
      <pre class=${mode === 'Hex' || mode === 'Key' ? 'hex' : ''} tabindex="0">${contentOf(message, mode, parts)}</pre></div>`;
}

function download(message: Message): void {
  getPayload(message).then(
    (bytes) => saveAs(new Blob([bytes as Uint8Array<ArrayBuffer>]), 'message.bin'),
    (error: Error) => tell(error.message),
  );
}

export function saveAs(content: Blob, name: string): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(content);
  link.download = name;
  link.click();
  URL.revokeObjectURL(link.href);
}
