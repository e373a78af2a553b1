/** A table. On narrow screens each row becomes a block: its first cell, and below it the others with their titles. */
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";

const ROWS_AT_ONCE = 100;

export interface Column<T> {
  /** "" for the column of a row's actions. */
  readonly title: string;
  readonly cell: (row: T) => ComponentChildren;
  /** Left out on narrow screens. */
  readonly minor?: boolean;
  /** A figure: aligned right, and not wrapped. */
  readonly numeric?: boolean;
}

interface TableProps<T> {
  readonly label: string;
  readonly columns: readonly Column<T>[];
  readonly rows: readonly T[];
  readonly rowKey: (row: T) => string | number;
  /** Shown instead of a table without rows: a sentence, or an Empty. */
  readonly empty: ComponentChildren;
}

function classOf<T>({ title, minor, numeric }: Column<T>): string | undefined {
  return [!title && "actions", minor && "minor", numeric && "numeric"].filter(Boolean).join(" ") || undefined;
}

export function Table<T>({ label, columns, rows, rowKey, empty }: TableProps<T>): VNode {
  const [limit, setLimit] = useState(ROWS_AT_ONCE);
  if (!rows.length) return typeof empty === "string" ? <p class="table none">{empty}</p> : <>{empty}</>;
  return (
    <div class="table">
      <table aria-label={label}>
        <thead><tr>{columns.map((column) => <th key={column.title} scope="col" class={classOf(column)}>{column.title || <span class="unseen">Actions</span>}</th>)}</tr></thead>
        <tbody>
          {rows.slice(0, limit).map((row) => (
            <tr key={rowKey(row)}>{columns.map((column) => <td key={column.title} class={classOf(column)} data-title={column.title}>{column.cell(row)}</td>)}</tr>
          ))}
        </tbody>
      </table>
      {rows.length > limit && (
        <div class="table-more">
          <span class="dim">{limit} of {rows.length.toLocaleString("en")}</span>
          <button type="button" class="small" onClick={() => { setLimit(limit * 4); }}>Show more</button>
        </div>
      )}
    </div>
  );
}
