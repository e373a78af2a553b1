/** Builds and updates elements. Texts are set as text, so nothing that users wrote becomes markup. */
export type Child = Node | string | number | null | undefined | false | readonly Child[];
export type Handler = (event: Event) => void;
export type Props = Readonly<Record<string, string | number | boolean | null | undefined | Handler>>;

const HANDLERS = ["onclick", "onsubmit", "oninput", "onchange", "onkeydown"] as const;

function setProp(element: HTMLElement, name: string, value: Props[string]): void {
  if (typeof value === "function") {
    const handler = HANDLERS.find((known) => known === name);
    if (!handler) throw new Error(`no such handler: ${name}`);
    element[handler] = value;
  } else if (name === "href" && !/^(#|\/api\/|https?:\/\/)/.test(String(value))) {
    throw new Error("a link must lead to this page or its API, or begin with http");
  } else if (value !== null && value !== undefined && value !== false) {
    element.setAttribute(name, value === true ? "" : String(value));
  }
}

function append(to: Node, children: readonly Child[]): void {
  for (const child of children) {
    if (Array.isArray(child)) append(to, child as readonly Child[]);
    else if (child instanceof Node) to.appendChild(child);
    else if (child !== null && child !== undefined && child !== false) to.appendChild(document.createTextNode(String(child as string | number)));
  }
}

export function h<K extends keyof HTMLElementTagNameMap>(tag: K, props?: Props | null, ...children: Child[]): HTMLElementTagNameMap[K] {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(props ?? {})) setProp(element, name, value);
  append(element, children);
  return element;
}

function isSame(a: Node, b: Node): boolean {
  return a.nodeName === b.nodeName && (!(a instanceof HTMLElement && b instanceof HTMLElement) || a.dataset["key"] === b.dataset["key"]);
}

function updateAttributes(from: HTMLElement, to: HTMLElement): void {
  for (const { name } of [...from.attributes]) if (!to.hasAttribute(name) && name !== "open") from.removeAttribute(name);
  for (const { name, value } of [...to.attributes]) if (from.getAttribute(name) !== value) from.setAttribute(name, value);
  for (const handler of HANDLERS) Object.assign(from, { [handler]: to[handler] });
}

/** Makes the children of `from` equal to those of `to`, which it takes. Elements that stay keep their focus, and <details> stay open. An element with
 * data-keep manages its own content. */
export function update(from: Node, to: Node): void {
  const present = [...from.childNodes];
  const wanted = [...to.childNodes];
  wanted.forEach((next, i) => {
    const now = present[i];
    if (!now) {
      from.appendChild(next);
    } else if (!isSame(now, next)) {
      from.replaceChild(next, now);
    } else if (now instanceof HTMLElement && next instanceof HTMLElement) {
      if (now.dataset["keep"] !== undefined) return;
      updateAttributes(now, next);
      update(now, next);
    } else if (now.nodeValue !== next.nodeValue) {
      now.nodeValue = next.nodeValue;
    }
  });
  for (const extra of present.slice(wanted.length)) extra.remove();
}

export interface Column<T> {
  readonly title: string;
  readonly cell: (row: T) => Child;
  /** Left out on narrow screens. */
  readonly minor?: boolean;
}

export function table<T>(label: string, columns: readonly Column<T>[], rows: readonly T[], none: string): HTMLElement {
  if (!rows.length) return h("p", { class: "none" }, none);
  const kind = (column: Column<T>): string | undefined => (column.minor ? "minor" : undefined);
  return h("div", { class: "table", tabindex: 0, role: "region", "aria-label": label },
    h("table", null,
      h("thead", null, h("tr", null, columns.map((column) => h("th", { scope: "col", class: kind(column) }, column.title || h("span", { class: "unseen" }, "Actions"))))),
      h("tbody", null, rows.map((row) => h("tr", null, columns.map((column) => h("td", { class: kind(column), "data-title": column.title }, column.cell(row))))))));
}

export function diffView(text: string): HTMLElement {
  const kind = (line: string): string | undefined => (/^(\+\+\+|---|@@)/.test(line) ? "place" : line.startsWith("+") ? "added" : line.startsWith("-") ? "removed" : undefined);
  return h("pre", { class: "diff", tabindex: 0 }, text.split("\n").map((line) => h("span", { class: kind(line) }, `${line}\n`)));
}
