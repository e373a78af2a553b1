/** Shows a page that is written with dom.ts. */
import type { ComponentType } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { session } from "../api/session.js";
import type { PageProps } from "../ui/address.js";
import { PageHeader } from "../ui/layout.js";
import { ErrorNotice } from "../ui/notice.js";
import { h, update } from "./dom.js";
import type { Page } from "./page.js";

const REFRESH_MS = 2000;

export function oldPage(page: Page, live = false): ComponentType<PageProps> {
  return function OldPage({ parts, query }) {
    const box = useRef<HTMLDivElement>(null);
    const [title, setTitle] = useState("");
    const [error, setError] = useState<unknown>();
    useEffect(() => {
      const leaving = new AbortController();
      const { signal } = leaving;
      const who = session();
      let isShown = false;
      const load = (): void => {
        if (!who) return;
        page({ parts, query, session: who, signal, reload: load }).then((view) => {
          if (signal.aborted || !box.current) return;
          if (isShown) update(box.current, h("div", null, view.content));
          else box.current.replaceChildren(...view.content);
          isShown = true;
          setTitle(view.title);
          setError(undefined);
        }, (cause: unknown) => { if (!signal.aborted) setError(cause); });
      };
      const timer = live ? setInterval(() => { if (!document.hidden) load(); }, REFRESH_MS) : undefined;
      load();
      return () => { leaving.abort(); clearInterval(timer); };
    }, [parts, query]);
    return <>{title && <PageHeader title={title} />}<ErrorNotice error={error} /><div class="old" ref={box} /></>;
  };
}
