// The files of the web UI, as a browser gets them: the page, its modules and styles, and the modules of npm packages that they import.
//
//   /                    the page, never cached
//   /ui/HASH/FILE        everything else, cached for ever: HASH changes with every change of a file
//
// State owned: the files, read once when a browser first asks for one. Invariant: a path is looked up among names known in advance, never in a
// folder, so nothing else can be read through it.

import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import type { OutgoingHttpHeaders } from 'node:http';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';

export interface Asset {
  readonly headers: OutgoingHttpHeaders;
  readonly bytes: Buffer;
  /** The file compressed with gzip. */
  readonly gzipped: Buffer;
}

export interface Assets {
  readonly page: Asset;
  /** The files by their path below /ui/. */
  readonly files: ReadonlyMap<string, Asset>;
}

const root = fileURLToPath(new URL('../../../../../', import.meta.url));
const compiledFolder = join(root, 'dist/node/doors/http/ui/pages');
const staticFolder = join(root, 'node/doors/http/ui/static');

const types = {
  js: 'text/javascript; charset=utf-8',
  css: 'text/css; charset=utf-8',
  svg: 'image/svg+xml',
  html: 'text/html; charset=utf-8',
} as const;

/** Modules that the UI imports by the names of their packages. */
function packageModules(): ReadonlyMap<string, string> {
  const { resolve } = createRequire(import.meta.url);
  return new Map([
    ['preact', resolve('preact')],
    ['preact/hooks', resolve('preact/hooks')],
    ['htm', join(dirname(resolve('htm')), 'htm.module.js')],
    ['uplot', join(dirname(resolve('uplot')), 'uPlot.esm.js')],
  ]);
}

let loaded: Assets | null = null;

export function assets(): Assets {
  loaded ??= load();
  return loaded;
}

function load(): Assets {
  const contents = new Map<string, Buffer>();
  for (const name of readdirSync(compiledFolder))
    if (name.endsWith('.js')) contents.set(name, withoutSourceMap(readFileSync(join(compiledFolder, name))));
  for (const name of readdirSync(staticFolder)) contents.set(name, readFileSync(join(staticFolder, name)));
  const chartStyles = join(dirname(createRequire(import.meta.url).resolve('uplot')), 'uPlot.min.css');
  contents.set('uplot.css', readFileSync(chartStyles));
  const imports: [name: string, file: string][] = [];
  for (const [name, path] of packageModules()) {
    const file = `${name.replace('/', '-')}.module.js`;
    contents.set(file, withoutSourceMap(readFileSync(path)));
    imports.push([name, file]);
  }
  const hash = createHash('sha256');
  for (const [name, bytes] of contents) hash.update(`${name} ${bytes.length}\n`).update(bytes);
  const folder = hash.digest('hex').slice(0, 16);

  const files = new Map<string, Asset>();
  for (const [name, bytes] of contents) {
    const type = types[name.slice(name.lastIndexOf('.') + 1) as keyof typeof types];
    files.set(`${folder}/${name}`, asset(bytes, type, { 'cache-control': 'public, max-age=31536000, immutable' }));
  }
  return { page: pageOf(`ui/${folder}`, [...contents.keys()], imports), files };
}

/** All addresses are relative: the UI also works below a path of a proxy. */
function pageOf(folder: string, names: readonly string[], imports: readonly (readonly [string, string])[]): Asset {
  const map = JSON.stringify({
    imports: Object.fromEntries(imports.map(([name, file]) => [name, `./${folder}/${file}`])),
  });
  const preloads = names
    .filter((name) => name.endsWith('.js'))
    .map((name) => `<link rel="modulepreload" href="${folder}/${name}">`);
  const html = `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width,initial-scale=1">
<title>Warren</title>
<link rel="icon" href="${folder}/icon.svg">
<link rel="stylesheet" href="${folder}/uplot.css">
<link rel="stylesheet" href="${folder}/style.css">
<script type="importmap">${map}</script>
${preloads.join('\n')}
<body>
<noscript>The web UI requires JavaScript. These pages work without JavaScript: <a href="health">/health</a>, <a href="cluster">/cluster</a>, <a href="metrics">/metrics</a>.</noscript>
<script type="module" src="${folder}/main.js"></script>
</html>
`;
  const mapHash = createHash('sha256').update(map).digest('base64');
  const policy = [
    "default-src 'none'",
    `script-src 'self' 'sha256-${mapHash}'`,
    "style-src 'self'",
    "img-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join('; ');
  return asset(Buffer.from(html), types.html, {
    'cache-control': 'no-store',
    'content-security-policy': policy,
    'cross-origin-opener-policy': 'same-origin',
    'x-frame-options': 'DENY',
    vary: 'accept, accept-encoding',
  });
}

function asset(bytes: Buffer, type: string, headers: OutgoingHttpHeaders): Asset {
  const shared = { 'x-content-type-options': 'nosniff', 'referrer-policy': 'no-referrer', vary: 'accept-encoding' };
  return { headers: { 'content-type': type, ...shared, ...headers }, bytes, gzipped: gzipSync(bytes) };
}

/** Removes the link to the source map, because maps are not served and browsers would request them. */
function withoutSourceMap(bytes: Buffer): Buffer {
  return Buffer.from(bytes.toString('utf8').replace(/\n\/\/# sourceMappingURL=.*\s*$/, '\n'));
}
