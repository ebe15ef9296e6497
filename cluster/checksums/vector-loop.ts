// The loop of `folding.ts` in WebAssembly with vector instructions: its listing, and the few lines that make a module of it. The only file of this
// folder that looks at the process. Names and numbers are those of the WebAssembly Core Specification 2.0, chapter 5.
//
// State owned: one page of working memory, made on first use. All loops share it, because each memory reserves gigabytes of address space.

export interface VectorLoop {
  readonly memory: Uint8Array;
  /**
   * XORs into each vector from `target` to `end` the vectors at the loop's offsets from `source`, which advances with `target`. Takes whole vectors,
   * and at least one: it may change bytes after `end`.
   */
  readonly run: (target: number, end: number, source: number) => void;
}

export const vectorBytes = 16;

/** False where zlib may use the processor's own instructions for CRC-32, which folding is not known to beat. */
export const isZlibScalar: boolean = process.arch === 'x64' && !process.versions.zlib.includes('zlib-ng');

/** The project's type libraries lack this global, and so does a process with `--jitless`. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object;
  Memory: new (pages: { initial: number; maximum: number }) => { buffer: ArrayBuffer };
  Instance: new (module: object, imports: object) => { exports: Pick<VectorLoop, 'run'> };
};

let memory: { buffer: ArrayBuffer } | undefined;

/** Null: the process lacks WebAssembly, vector instructions or address space. */
export function compileLoop(offsets: readonly number[]): VectorLoop | null {
  const bytes = encodeModule(listLoop(offsets));
  try {
    const module = new WebAssembly.Module(bytes);
    memory ??= new WebAssembly.Memory({ initial: 1, maximum: 1 });
    const { run } = new WebAssembly.Instance(module, { loop: { memory } }).exports;
    return { memory: new Uint8Array(memory.buffer), run };
  } catch {
    return null;
  }
}

function listLoop(offsets: readonly number[]): Code {
  const [target, end, source] = [0, 1, 2];
  const advance = (pointer: number) => [local.get(pointer), i32.const(vectorBytes), i32.add, local.set(pointer)];
  return [
    control.loop,
    local.get(target), // the address for the store
    [local.get(target), v128.load(0)],
    offsets.map((offset) => [local.get(source), v128.load(offset), v128.xor]),
    v128.store(0),
    advance(target),
    advance(source),
    [local.get(target), local.get(end), i32.lt_u, control.br_if(0)],
    control.end,
  ];
}

// ---- the binary format ----

/** Bytes, nested for the reader. */
type Code = number | readonly Code[];

const control = { loop: [0x03, 0x40], br_if: (depth: number) => [0x0d, depth], end: 0x0b };
const local = { get: (index: number) => [0x20, index], set: (index: number) => [0x21, index] };
const i32 = { type: 0x7f, const: (value: number) => [0x41, leb128(value)], lt_u: 0x49, add: 0x6a };
const unaligned = 0;
const v128 = {
  load: (offset: number) => [0xfd, 0x00, unaligned, leb128(offset)],
  store: (offset: number) => [0xfd, 0x0b, unaligned, leb128(offset)],
  xor: [0xfd, 0x51],
};

/** Returns a module that imports `loop.memory`, and exports `body` as the function `run` of three integers. */
function encodeModule(body: Code): Uint8Array {
  const section = { type: 1, import: 2, function: 3, export: 7, code: 10 };
  const kind = { function: 0, memory: 2 };
  const [functionType, noMaximum, pages, first] = [0x60, 0, 1, 0];
  const [results, locals] = [list(), list()];
  return Uint8Array.from(
    flatten([
      [ascii('\0asm'), 1, 0, 0, 0], // version 1
      [section.type, sized(list([functionType, list(i32.type, i32.type, i32.type), results]))],
      [section.import, sized(list([sized(ascii('loop')), sized(ascii('memory')), kind.memory, noMaximum, pages]))],
      [section.function, sized(list(first))],
      [section.export, sized(list([sized(ascii('run')), kind.function, first]))],
      [section.code, sized(list(sized([locals, body, control.end])))],
    ]),
  );
}

/** For numbers from 0. The last byte stays below 0x40, so that the signed and the unsigned form are the same. */
const leb128 = (value: number): Code => (value < 0x40 ? value : [0x80 | (value & 0x7f), leb128(value >>> 7)]);
const flatten = (code: Code): number[] => (typeof code === 'number' ? [code] : code.flatMap(flatten));
const ascii = (text: string): Code => [...text].map((letter) => letter.charCodeAt(0));
const list = (...items: Code[]): Code => [leb128(items.length), items];
const sized = (code: Code): Code => [leb128(flatten(code).length), code];
