// Tables: rows keep their places while figures change, small screens hide the less important columns, and a click on a title sorts.

import type { Content } from './html.ts';
import { html } from './html.ts';

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => Content;
  /** CSS classes. `n`: a number; `name`: may wrap; `w2`: hidden on phones; `w3`: hidden on small screens. */
  readonly kind?: string;
  /** Name of the field by which the API sorts; absent: this column cannot be sorted. */
  readonly sort?: string;
}

export interface Sorting {
  readonly by: string;
  readonly isReversed: boolean;
  change(by: string, isReversed: boolean): void;
}

interface Props<Row> {
  readonly columns: readonly (Column<Row> | null | false)[];
  readonly rows: readonly Row[];
  readonly keyOf: (row: Row) => string;
  readonly sorting?: Sorting;
  readonly rowClass?: (row: Row) => string;
  /** Shown if there are no rows. */
  readonly empty?: Content;
  readonly label?: string;
}

export function Table<Row>({ columns: given, rows, keyOf, sorting, rowClass, empty, label }: Props<Row>) {
  if (rows.length === 0 && empty !== undefined) return html`<div class="pad muted">${empty}</div>`;
  const columns = given.filter((column) => column !== null && column !== false);
  const titleOf = ({ title, sort }: Column<Row>) => {
    if (sort === undefined || sorting === undefined) return title;
    // The first click sorts numbers from the largest, and names from the first.
    const isReversed = sorting.by === sort ? !sorting.isReversed : sort !== 'name';
    return html`<button type="button" onClick=${() => sorting.change(sort, isReversed)}>${title}</button>`;
  };
  const orderOf = ({ sort }: Column<Row>) => {
    if (sorting === undefined || sort !== sorting.by) return undefined;
    return sorting.isReversed ? 'descending' : 'ascending';
  };
  return html`<div class="scroll"><table aria-label=${label}>
    <thead><tr>${columns.map(
      (column) =>
        html`<th scope="col" class=${column.kind?.replace(/name|mono/, '')} aria-sort=${orderOf(column)}>${titleOf(column)}</th>`,
    )}</tr></thead>
    <tbody>${rows.map(
      (row) =>
        html`<tr key=${keyOf(row)} class=${rowClass?.(row)}>${columns.map((column) => {
          const cell = column.cell(row);
          return html`<td class=${`${column.kind ?? ''}${cell === '0' ? ' zero' : ''}`}>${cell}</td>`;
        })}</tr>`,
    )}</tbody>
  </table></div>`;
}
