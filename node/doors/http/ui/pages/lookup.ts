// Lists that change rarely. They are loaded when shown, and again after each change on this page.

import { useEffect, useState } from 'preact/hooks';
import { ask } from './requests.ts';

export interface Looked<T> {
  /** The rows that were found; null: not loaded yet. */
  readonly rows: readonly T[] | null;
  readonly problem: string | null;
  again(): Promise<void>;
}

/** `rowsOf`: finds the rows in the answer; default: it is a list. */
// biome-ignore lint/suspicious/noExplicitAny: the caller knows what the path answers.
export function useLookup<T>(path: string, rowsOf: (answer: any) => readonly T[] = (answer) => answer): Looked<T> {
  const [rows, setRows] = useState<readonly T[] | null>(null);
  const [problem, setProblem] = useState<string | null>(null);
  const again = async () => {
    try {
      setRows(rowsOf(await ask(path)));
      setProblem(null);
    } catch (error) {
      setProblem((error as Error).message);
    }
  };
  useEffect(() => void again(), [path]);
  return { rows, problem, again };
}
