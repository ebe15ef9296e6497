// Flags with which V8 optimizes later and less. Most processes of a test run last seconds, and the compiler would take a quarter of their processor time.

/** Later releases have a cheaper compiler, and refuse the first flag. */
export const shortV8 = process.versions.node.startsWith('20.')
  ? ['--interrupt-budget=500000', '--max-inlined-bytecode-size-cumulative=200']
  : [];
