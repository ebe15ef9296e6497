// Where the build puts its output. PURE.

/** Returns the compiled file of a source file. Both paths are from the root. */
export function compiledPath(file: string): string {
  const raft = 'cluster/raft-ts/src/';
  const compiled = file.replace(/\.ts$/, '.js');
  return compiled.startsWith(raft) ? `cluster/raft-ts/dist/${compiled.slice(raft.length)}` : `dist/${compiled}`;
}
