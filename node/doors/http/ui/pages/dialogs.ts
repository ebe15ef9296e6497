// Dialogs: forms, and confirmations before a change that cannot be undone. Also short notes that report a result.
//
// State owned: the dialog that is open, the last note.

import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { type Content, html } from './html.ts';
import { refresh } from './live.ts';
import { Store, useStore } from './store.ts';

export interface Field {
  readonly name: string;
  readonly label: string;
  readonly type?: 'text' | 'password' | 'number' | 'area' | 'choice' | 'check' | 'file';
  readonly value?: string;
  readonly choices?: readonly string[];
  /** Text below the field. */
  readonly help?: string;
  readonly optional?: boolean;
}

interface Dialog {
  readonly title: string;
  readonly text?: Content;
  readonly fields?: readonly Field[];
  /** A name that the user must type to enable the button. */
  readonly name?: string;
  /** Text of the button: a verb and an object. */
  readonly button: string;
  readonly isDanger?: boolean;
  /** Carries the change out. Its text, or the message of its error, is shown to the user. `files`: by the names of their fields. A dialog without it only informs. */
  readonly run?: (
    values: Readonly<Record<string, string>>,
    files: Readonly<Record<string, File>>,
  ) => Promise<string | null>;
}

const open = new Store<Dialog | null>(null);
const note = new Store<string | null>(null);
const noteMilliseconds = 6000;
let noteTimer: ReturnType<typeof setTimeout> | undefined;

export const ask = (dialog: Dialog): void => open.set(dialog);

export function tell(text: string): void {
  note.set(text);
  clearTimeout(noteTimer);
  noteTimer = setTimeout(() => note.set(null), noteMilliseconds);
}

/** Carries a change out without a dialog. For changes that lose nothing. */
export function doNow(run: () => Promise<string>): void {
  run().then(
    (text) => {
      tell(text);
      refresh();
    },
    (error: Error) => tell(error.message),
  );
}

export function Dialogs() {
  const dialog = useStore(open);
  const text = useStore(note);
  return html`${dialog !== null && html`<${DialogBox} key=${dialog} dialog=${dialog} />`}
    <div class="note" role="status" hidden=${text === null}>${text}</div>`;
}

/** An empty dialog, for contents other than a form. */
export function Box({ title, close, children }: { title: string; close: () => void; children?: Content }) {
  const box = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => {
    const before = document.activeElement;
    box.current?.showModal();
    return () => (before instanceof HTMLElement ? before.focus() : undefined);
  }, []);
  return html`<dialog ref=${box} onClose=${close} aria-label=${title}>${children}</dialog>`;
}

function DialogBox({ dialog }: { dialog: Dialog }) {
  const [typed, setTyped] = useState('');
  const [problem, setProblem] = useState<string | null>(null);
  const [isBusy, setBusy] = useState(false);
  // The browser reports late that a dialog was closed, when the next one may already be open.
  const close = () => {
    if (open.value === dialog) open.set(null);
  };
  const isOff = isBusy || (dialog.name !== undefined && typed !== dialog.name);
  const submit = async (event: SubmitEvent) => {
    event.preventDefault();
    if (isOff) return;
    setBusy(true);
    try {
      const { values, files } = valuesOf(event.target as HTMLFormElement, dialog.fields ?? []);
      const done = (await dialog.run?.(values, files)) ?? null;
      if (done !== null) tell(done);
      close();
      refresh();
    } catch (error) {
      setProblem((error as Error).message);
      setBusy(false);
    }
  };
  return html`<${Box} title=${dialog.title} close=${close}><form onSubmit=${submit}>
    <h1>${dialog.title}</h1>
    ${dialog.text !== undefined && html`<div>${dialog.text}</div>`}
    ${dialog.fields?.map((field) => html`<${FieldRow} key=${field.name} field=${field} />`)}
    ${
      dialog.name !== undefined &&
      html`<label><span>Type <b class="visible">${dialog.name}</b> to confirm</span>
      <input name="-confirm" autocomplete="off" spellcheck=${false} value=${typed}
        onInput=${(event: InputEvent) => setTyped((event.target as HTMLInputElement).value)} /></label>`
    }
    ${problem !== null && html`<p class="error" role="alert">${problem}</p>`}
    <div class="tools">${dialog.run !== undefined && html`<button class="btn" type="button" onClick=${close}>Cancel</button>`}
      <button class=${`btn ${dialog.isDanger ? 'danger' : 'first'}`} disabled=${isOff}>${dialog.button}</button></div>
  </form></${Box}>`;
}

function FieldRow({ field }: { field: Field }) {
  const { name, label, type = 'text', value = '', choices = [], help, optional = false } = field;
  const required = !optional;
  const input = () => {
    if (type === 'area')
      return html`<textarea name=${name} rows="6" spellcheck=${false} required=${required}>${value}</textarea>`;
    if (type === 'choice')
      return html`<select name=${name}>${choices.map((choice) => html`<option selected=${choice === value}>${choice}</option>`)}</select>`;
    if (type === 'file')
      return html`<input name=${name} type="file" accept="application/json,.json" required=${required} />`;
    return html`<input name=${name} type=${type} defaultValue=${value} required=${required} autocomplete=${type === 'password' ? 'new-password' : 'off'} spellcheck=${false} />`;
  };
  if (type === 'check')
    return html`<label class="tools"><input name=${name} type="checkbox" defaultChecked=${value === 'true'} /> ${label}</label>`;
  return html`<label><span>${label}${optional && html` <span class="muted">optional</span>`}</span>${input()}
    ${help !== undefined && html`<span class="small muted">${help}</span>`}</label>`;
}

function valuesOf(form: HTMLFormElement, fields: readonly Field[]) {
  const data = new FormData(form);
  const values: Record<string, string> = {};
  const files: Record<string, File> = {};
  for (const { name, type } of fields) {
    const value = data.get(name);
    if (type === 'check') values[name] = `${value !== null}`;
    else if (value instanceof File) files[name] = value;
    else values[name] = value ?? '';
  }
  return { values, files };
}

/** Keeps a 64-bit integer as it was typed, where a number would round it. Throws in browsers without `JSON.rawJSON`. */
function keepDigits(_name: string, value: unknown, context?: { source: string }): unknown {
  if (!Number.isInteger(value) || Number.isSafeInteger(value)) return value;
  if (context === undefined)
    throw new Error('an integer is too large for this browser to read exactly. Put the integer in quotes');
  return (JSON as JSON & { rawJSON(text: string): object }).rawJSON(context.source);
}

/** Reads the JSON object in a field. The error's text is for the user. */
export function readTable(text: string, what: string): object {
  if (text.trim() === '') return {};
  let value: unknown;
  try {
    value = JSON.parse(text, keepDigits);
  } catch (error) {
    throw new Error(`${what} must be valid JSON: ${(error as Error).message}`);
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new Error(`${what} must be a JSON object, such as {"x-max-length": 1000}`);
  return value;
}
