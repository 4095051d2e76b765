import type { ComponentChildren, VNode } from 'preact';
import { useState } from 'preact/hooks';

export interface Column<Row> {
  readonly title: string;
  readonly cell: (row: Row) => ComponentChildren;
  /** `data` is for text of any length, which wraps. */
  readonly kind?: 'number' | 'data';
  /** Hidden on a phone. */
  readonly minor?: boolean;
  /** A click on the title sorts by this value, the highest first. Another click reverses that. Nulls come last. */
  readonly sortBy?: (row: Row) => number | null;
}

interface Order {
  readonly title: string;
  readonly direction: 'ascending' | 'descending';
}

function sorted<Row>(rows: readonly Row[], sortBy: (row: Row) => number | null, { direction }: Order): Row[] {
  const sign = direction === 'ascending' ? 1 : -1;
  return rows.toSorted((first, second) => {
    const [a, b] = [sortBy(first), sortBy(second)];
    return a === null || b === null ? Number(a === null) - Number(b === null) : sign * (a - b);
  });
}

export function Table<Row>({
  columns,
  rows,
}: {
  columns: readonly Column<Row>[];
  rows: readonly Row[];
}): VNode {
  const classOf = ({ kind, minor }: Column<Row>): string => `${kind ?? ''} ${minor ? 'wide-only' : ''}`;
  const [order, setOrder] = useState<Order>();
  const directionOf = ({ title }: Column<Row>) => (title === order?.title ? order.direction : undefined);
  const sort = (column: Column<Row>): void =>
    setOrder({
      title: column.title,
      direction: directionOf(column) === 'descending' ? 'ascending' : 'descending',
    });
  const sortBy = columns.find(directionOf)?.sortBy;
  return (
    <div class="table">
      <table>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.title} class={classOf(column)} aria-sort={directionOf(column)}>
                {column.sortBy ? (
                  <button type="button" onClick={() => sort(column)}>
                    {column.title}
                  </button>
                ) : (
                  column.title
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {(order && sortBy ? sorted(rows, sortBy, order) : rows).map((row, index) => (
            <tr key={index}>
              {columns.map((column) => (
                <td key={column.title} class={classOf(column)}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
