/** What is around every page: the side bar, which is a drawer on narrow screens, and the warning about stale data. */
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { oldestStale, onStaleChange } from "../api/live.js";
import type { Session } from "../api/types.js";
import { HOME } from "../routes.js";
import { Overlays } from "../ui/action.js";
import { parseAddress } from "../ui/address.js";
import { useModal } from "../ui/dialog.js";
import { Icon } from "../ui/icon.js";
import { Notice } from "../ui/notice.js";
import { mayNavigate } from "../ui/unsaved.js";
import { ONCE, useLive, useRedraw } from "../ui/use_live.js";
import { NoPage, Page } from "./page.js";
import { findRoute, pageKey, sectionOf } from "./routing.js";
import { Search, useSearchKeys } from "./search.js";
import { Brand, SectionTabs, SideBar } from "./side_bar.js";

function useHash(): string {
  const [hash, setHash] = useState(location.hash);
  useLayoutEffect(() => {
    const changed = (): void => { if (mayNavigate()) setHash(location.hash); };
    addEventListener("hashchange", changed);
    return () => { removeEventListener("hashchange", changed); };
  }, []);
  return hash;
}

/** While it is shown, the styles take the color from all that says "well". */
function StaleWarning(): VNode | null {
  const redraw = useRedraw();
  useLayoutEffect(() => onStaleChange(redraw), [redraw]);
  const stale = oldestStale();
  if (!stale) return null;
  return <div class="stale"><Notice tone="warning" alert title={`Not live: last updated at ${new Date(stale.time).toLocaleTimeString()}`}>{stale.error?.message} Reconnecting…</Notice></div>;
}

function Drawer({ onClose, children }: { readonly onClose: () => void; readonly children: ComponentChildren }): VNode {
  const click = (event: MouseEvent): void => { if (event.target === event.currentTarget || (event.target as Element).closest("a")) onClose(); };
  return <dialog ref={useModal()} class="drawer" aria-label="Menu" onClose={onClose} onClick={click}><div class="side">{children}</div></dialog>;
}

export function Frame({ session }: { readonly session: Session }): VNode {
  const hash = useHash();
  const { name, parts, query } = useMemo(() => parseAddress(hash), [hash]);
  const [isDrawerOpen, setDrawerOpen] = useState(false);
  const [isSearching, setSearching] = useState(false);
  useSearchKeys(setSearching);
  const cluster = useLive("/cluster/info", {}, ONCE).data?.name;
  const route = findRoute(name || HOME, parts);
  const closeDrawer = (): void => { setDrawerOpen(false); };
  const search = (): void => { setSearching(true); };
  const sideBar = <SideBar session={session} current={route && sectionOf(route, parts)} />;
  return (
    <div class="frame">
      <header>
        <a class="skip" href="#main" onClick={(event) => { event.preventDefault(); document.querySelector("h1")?.focus(); }}>Skip to content</a>
        <div class="top">
          <button type="button" class="quiet" aria-label="Menu" aria-haspopup="dialog" onClick={() => { setDrawerOpen(true); }}><Icon name="menu" /></button>
          <Brand cluster={cluster} />
          <button type="button" class="quiet" aria-label="Search" aria-haspopup="dialog" onClick={search}><Icon name="search" /></button>
        </div>
        <div class="side">
          <Brand cluster={cluster} />
          <button type="button" class="search-button" aria-haspopup="dialog" aria-keyshortcuts="/ Control+K Meta+K" onClick={search}><Icon name="search" />Search<kbd aria-hidden="true">/</kbd></button>
          {sideBar}
        </div>
        {isSearching && <Search onClose={() => { setSearching(false); }} />}
        {isDrawerOpen && (
          <Drawer onClose={closeDrawer}>
            <div class="row spread"><Brand cluster={cluster} /><button type="button" class="quiet" aria-label="Close menu" onClick={closeDrawer}><Icon name="close" /></button></div>
            {sideBar}
          </Drawer>
        )}
      </header>
      <main id="main">
        <StaleWarning />
        {route && !parts.length && <SectionTabs route={route} />}
        {route ? <Page key={pageKey(route, parts)} route={route} parts={parts} query={query} /> : <NoPage />}
      </main>
      <Overlays />
    </div>
  );
}
