/** Addresses within the page: #/service/shop/web?x=1. */

/** What a page gets. */
export interface PageProps {
  /** The parts of the address after the page's name, decoded. */
  readonly parts: readonly string[];
  readonly query: URLSearchParams;
}

/** The address of a page; parts may contain any text. */
export function address(...parts: readonly string[]): string {
  return `#/${parts.map(encodeURIComponent).join("/")}`;
}

/** Parameters that are undefined or empty are left out. */
export function withQuery(to: string, parameters: Readonly<Record<string, string | number | undefined>>): string {
  const query = new URLSearchParams(Object.entries(parameters).flatMap(([key, value]) => (value === undefined || value === "" ? [] : [[key, String(value)]]))).toString();
  return query ? `${to}?${query}` : to;
}

/** The page of a service that is named "project/name". */
export function serviceAddress(id: string, ...rest: readonly string[]): string {
  return address("service", ...id.split("/", 2), ...rest);
}

export function navigate(to: string): void {
  location.hash = to;
}

function decode(part: string): string {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

export function parseAddress(hash: string): { readonly name: string } & PageProps {
  const [path = "", ...query] = hash.replace(/^#\/?/, "").split("?");
  const [name = "", ...parts] = path.replace(/\/$/, "").split("/").map(decode);
  return { name, parts, query: new URLSearchParams(query.join("?")) };
}

/** The present address with these parameters changed. An empty value removes its parameter. */
export function changedQuery(changes: Readonly<Record<string, string>>): string {
  const { name, parts, query } = parseAddress(location.hash);
  return withQuery(address(name, ...parts), { ...Object.fromEntries(query), ...changes });
}

/** Changes parameters of the present address, without a step in the browser's history. */
export function setQueries(changes: Readonly<Record<string, string>>): void {
  history.replaceState(null, "", changedQuery(changes));
  dispatchEvent(new HashChangeEvent("hashchange"));
}

export function setQuery(key: string, value: string): void {
  setQueries({ [key]: value });
}
