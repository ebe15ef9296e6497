// Lists of rows in snapshots, each row as JSON. They are written and read in steps. PURE, without state.

import type { ByteReader, Steps } from '../../bytes.ts';
import { ListImage, type Sections } from '../../images.ts';

/** The rows must never change. */
export function captureRows<Row>(sections: Sections, rows: Iterable<Row>): void {
  const list = [...rows];
  sections.bytes.u32(list.length);
  if (list.length > 0) sections.add(new ListImage(list, (writer, row) => writer.text(JSON.stringify(row))));
}

export function* restoreRows<Row>(reader: ByteReader, add: (row: Row) => void): Steps {
  for (let left = reader.u32(); left > 0; left--) {
    if (reader.isTired) yield;
    add(JSON.parse(yield* reader.longText()) as Row);
  }
}
