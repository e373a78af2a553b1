/** Places the nodes of a directed graph on a grid, so that edges lead to the right. */
export type Edge = readonly [from: string, to: string];

export interface Cell {
  readonly column: number;
  readonly row: number;
}

const COLUMNS_MIN = 4;

export function layOut(nodes: readonly string[], edges: readonly Edge[]): { readonly cells: ReadonlyMap<string, Cell>; readonly columns: number; readonly rows: number } {
  const parents = new Map(nodes.map((node) => [node, edges.filter(([, to]) => to === node).map(([from]) => from)]));
  const children = new Map(nodes.map((node) => [node, edges.filter(([from]) => from === node).map(([, to]) => to)]));
  const depths = new Map<string, number>();
  const depthOf = (node: string): number => {
    if (!depths.has(node)) {
      depths.set(node, 0); /* ends a circle */
      depths.set(node, Math.max(-1, ...(parents.get(node) ?? []).map(depthOf)) + 1);
    }
    return depths.get(node) ?? 0;
  };
  /* A box that no edge leads to stands one column left of the leftmost box that it points to, which keeps its edges short. */
  const columnOf = (node: string): number => (parents.get(node)?.length ? depthOf(node) : Math.min(...(children.get(node) ?? []).map(depthOf)) - 1);

  const cells = new Map<string, Cell>();
  const firstFree: number[] = [];
  const place = (node: string, wantedRow: number): void => {
    if (cells.has(node)) return;
    const column = columnOf(node);
    const row = Math.max(wantedRow, firstFree[column] ?? 0);
    cells.set(node, { column, row });
    firstFree[column] = row + 1;
    for (const child of children.get(node) ?? []) {
      /* An edge that skips columns keeps their cells in its row free. */
      for (let between = column + 1; between < columnOf(child); between++) firstFree[between] = Math.max(firstFree[between] ?? 0, cells.has(child) ? 0 : row + 1);
      place(child, row);
    }
  };
  const rowsUsed = (): number => Math.max(0, ...[...cells.values()].map(({ row }) => row + 1));
  const linked = nodes.filter((node) => parents.get(node)?.length || children.get(node)?.length);
  for (const node of linked.toSorted((a, b) => columnOf(a) - columnOf(b))) {
    const placedChild = children.get(node)?.map((child) => cells.get(child)).find(Boolean);
    place(node, placedChild?.row ?? rowsUsed());
  }

  const columns = Math.max(COLUMNS_MIN, firstFree.length);
  const below = rowsUsed();
  nodes.filter((node) => !cells.has(node)).forEach((node, i) => cells.set(node, { column: i % columns, row: below + Math.floor(i / columns) }));
  return { cells, columns, rows: rowsUsed() };
}
