/** Finds pages, projects, services, jobs, nodes and domains by keyboard. */
import type { VNode } from "preact";
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { Schema } from "../api/types.js";
import { ROUTES } from "../routes.js";
import { address, navigate } from "../ui/address.js";
import { useModal } from "../ui/dialog.js";
import { matches } from "../ui/form.js";
import { Icon, type IconName } from "../ui/icon.js";
import { shortUrl } from "../ui/links.js";
import { ONCE, useLive } from "../ui/use_live.js";
import { findRoute, isPermitted, nameOf } from "./routing.js";

const SHOWN_MAX = 10;

interface Entry {
  readonly kind: string;
  readonly icon: IconName;
  readonly title: string;
  readonly href: string;
  readonly section?: string;
}

/** Ctrl+K and Cmd+K, but in a terminal, which needs them; the slash, but in a field. */
export function useSearchKeys(setOpen: (open: boolean) => void): void {
  useLayoutEffect(() => {
    const pressed = (event: KeyboardEvent): void => {
      const isIn = (selector: string): boolean => event.target instanceof Element && event.target.closest(selector) !== null;
      const hasModifier = event.ctrlKey || event.metaKey;
      const isAsked = hasModifier ? event.key === "k" && !isIn(".xterm") : event.key === "/" && !isIn("input, textarea, select, [contenteditable]");
      if (!isAsked || event.defaultPrevented || document.querySelector("dialog:modal")) return;
      event.preventDefault();
      setOpen(true);
    };
    addEventListener("keydown", pressed);
    return () => { removeEventListener("keydown", pressed); };
  }, [setOpen]);
}

function entriesOf(status: Schema<"Status"> | undefined, nodes: readonly Schema<"Node">[]): readonly Entry[] {
  const { services = [], jobs = [] } = status ?? {};
  const pages = ROUTES.filter((route) => isPermitted(route) && findRoute(nameOf(route), []) === route);
  return [
    ...pages.map((route): Entry => ({ kind: "Page", icon: route.icon ?? "file", title: route.title, href: address(nameOf(route)), section: route.section })),
    ...[...new Set([...services, ...jobs].map((one) => one.project))].map((title): Entry => ({ kind: "Project", icon: "folder", title, href: address("project", title) })),
    ...services.map((s): Entry => ({ kind: "Service", icon: "box", title: `${s.project}/${s.name}`, href: address("service", s.project, s.name) })),
    ...jobs.map((j): Entry => ({ kind: "Job", icon: "clock", title: `${j.project}/${j.name}`, href: address("job", j.project, j.name) })),
    ...nodes.map((n): Entry => ({ kind: "Node", icon: "server", title: n.name, href: address("node", n.name) })),
    ...services.flatMap((s) => s.urls.map((url): Entry => ({ kind: "Domain", icon: "globe", title: shortUrl(url), href: address("service", s.project, s.name, "domains") }))),
  ];
}

/** Lower is better: the whole name, the name within its project, a beginning, anything. */
function rank(title: string, text: string): number {
  const names = [title.toLowerCase(), title.slice(title.indexOf("/") + 1).toLowerCase()];
  return names.includes(text) ? names.indexOf(text) : names.some((name) => name.startsWith(text)) ? 2 : title.toLowerCase().includes(text) ? 3 : 4;
}

export function Search({ onClose }: { readonly onClose: () => void }): VNode {
  const status = useLive("/status", {}, ONCE);
  const nodes = useLive("/nodes", {}, ONCE).data?.nodes;
  const [text, setText] = useState("");
  const [position, setPosition] = useState(0);
  const entries = useMemo(() => entriesOf(status.data, nodes ?? []), [status.data, nodes]);
  const wanted = text.trim().toLowerCase();
  const found = entries.filter((one) => matches(wanted, one.title, one.kind, one.section ?? "")).sort((a, b) => rank(a.title, wanted) - rank(b.title, wanted));
  const shown = found.slice(0, SHOWN_MAX);
  const selected = Math.min(position, shown.length - 1);
  const open = (entry: Entry | undefined): void => {
    if (!entry) return;
    onClose();
    navigate(entry.href);
  };
  const pressed = (event: KeyboardEvent): void => {
    if (event.key === "Enter") open(shown[selected]);
    else if (event.key === "ArrowDown" || event.key === "ArrowUp") setPosition((selected + (event.key === "ArrowUp" ? shown.length - 1 : 1)) % (shown.length || 1));
    else return;
    event.preventDefault();
  };
  const note = status.error?.message ?? (!status.data ? "Loading…" : !found.length ? "No results." : wanted && found.length > shown.length ? `${found.length - shown.length} more. Keep typing to narrow the results.` : "");
  return (
    <dialog ref={useModal()} class="search" aria-label="Search" onClose={onClose} onClick={(event) => { if (event.target === event.currentTarget) onClose(); }}>
      <div class="search-field">
        <Icon name="search" />
        <input type="text" role="combobox" aria-label="Search" aria-controls="found" aria-expanded={shown.length > 0} aria-activedescendant={shown.length ? `found-${selected}` : undefined}
          placeholder="Page, project, service, job, node or domain" autocomplete="off" autocapitalize="off" spellcheck={false} value={text} onKeyDown={pressed}
          onInput={(event) => { setText(event.currentTarget.value); setPosition(0); }} />
      </div>
      <ul id="found" role="listbox" aria-label="Results">
        {shown.map((entry, i) => (
          <li key={entry.href + entry.title} id={`found-${i}`} role="option" aria-selected={i === selected} onClick={() => { open(entry); }} onMouseMove={() => { setPosition(i); }}>
            <Icon name={entry.icon} /><span class="clipped">{entry.title}</span><span class="dim">{entry.kind}</span>
          </li>
        ))}
      </ul>
      <p class="dim" role="status">{note}</p>
    </dialog>
  );
}
