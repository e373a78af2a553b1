/** The pages in their groups, and who is logged in. */
import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { errorText } from "../api/client.js";
import { logOut } from "../api/session.js";
import type { Session } from "../api/types.js";
import { GROUPS, ROUTES } from "../routes.js";
import { notify } from "../ui/action.js";
import { address } from "../ui/address.js";
import { Choice } from "../ui/form.js";
import { Icon } from "../ui/icon.js";
import { Logo } from "./logo.js";
import { isPermitted, nameOf } from "./routing.js";
import { chooseTheme, chosenTheme } from "./theme.js";

export function Brand({ cluster }: { readonly cluster: string | undefined }): VNode {
  return <a class="brand" href="#/"><Logo /><strong>orca</strong>{cluster && <span class="dim">{cluster}</span>}</a>;
}

function Account({ session }: { readonly session: Session }): VNode {
  const [theme, setTheme] = useState(chosenTheme);
  const leave = (): void => { logOut().catch((error: unknown) => { notify(`You are still logged in: ${errorText(error)}`, true); }); };
  return (
    <div class="account">
      <div class="account-name" title={session.projects.length ? `Projects: ${session.projects.join(", ")}` : "All projects"}>
        <Icon name="user" /><span class="clipped">{session.name}</span> <span class="dim">({session.role})</span>
      </div>
      <Choice label="Theme" value={theme} onChange={(next) => { chooseTheme(next); setTheme(next); }}
        options={[["system", "System"], ["light", "Light"], ["dark", "Dark"]]} icons={{ system: "screen", light: "sun", dark: "moon" }} />
      <button type="button" class="quiet small" onClick={leave}>Log out</button>
    </div>
  );
}

export function SideBar({ session, current }: { readonly session: Session; readonly current: string }): VNode {
  const list = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    /* Not by scrollIntoView(), which also moves the place where Tab begins. */
    const [box, link] = [list.current, list.current?.querySelector("[aria-current]")].map((one) => one?.getBoundingClientRect());
    if (box && link) list.current?.scrollBy(0, Math.max(0, link.bottom + link.height - box.bottom) + Math.min(0, link.top - box.top));
  }, [current]);
  return (
    <>
      <nav class="pages" aria-label="Pages" ref={list}>
        {GROUPS.map((group) => {
          const routes = ROUTES.filter((route) => route.group === group && isPermitted(route));
          return routes.length > 0 && (
            <div key={group} role="group" aria-label={group || undefined}>
              {group && <div class="group" aria-hidden="true">{group}</div>}
              {routes.map((route) => (
                <a key={route.address} href={address(nameOf(route))} aria-current={nameOf(route) === current ? "page" : undefined}>{route.icon && <Icon name={route.icon} />}{route.title}</a>
              ))}
            </div>
          );
        })}
      </nav>
      <Account session={session} />
    </>
  );
}
