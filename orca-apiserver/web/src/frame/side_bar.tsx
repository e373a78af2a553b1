/** The sidebar with its sections and the account, and the tabs of a section. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { errorText } from "../api/client.js";
import { logOut } from "../api/session.js";
import type { Session } from "../api/types.js";
import { SECTIONS, type Route, type Section } from "../routes.js";
import { notify } from "../ui/action.js";
import { address } from "../ui/address.js";
import { Choice } from "../ui/form.js";
import { Icon } from "../ui/icon.js";
import { Tabs } from "../ui/layout.js";
import { Logo } from "./logo.js";
import { nameOf, pagesOf } from "./routing.js";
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
        <Icon name="user" /><a class="clipped" href={address("account")}>{session.name}</a> <span class="dim">({session.role})</span>
      </div>
      <Choice label="Theme" value={theme} onChange={(next) => { chooseTheme(next); setTheme(next); }}
        options={[["system", "System"], ["light", "Light"], ["dark", "Dark"]]} icons={{ system: "screen", light: "sun", dark: "moon" }} />
      <button type="button" class="quiet small" onClick={leave}>Log out</button>
    </div>
  );
}

export function SideBar({ session, current }: { readonly session: Session; readonly current: Section | undefined }): VNode {
  return (
    <>
      <nav class="pages" aria-label="Pages">
        {SECTIONS.map((section) => {
          const [first] = pagesOf(section);
          return first && <a key={section} href={address(nameOf(first))} aria-current={section === current ? "page" : undefined}>{first.icon && <Icon name={first.icon} />}{section}</a>;
        })}
      </nav>
      <Account session={session} />
    </>
  );
}

export function SectionTabs({ route }: { readonly route: Route }): VNode | null {
  const pages = route.section ? pagesOf(route.section) : [];
  if (!route.section || pages.length < 2) return null;

  return <Tabs label={route.section} tabs={pages.map((page) => ({ title: page.title, href: address(nameOf(page)) }))} current={address(nameOf(route))} />;
}
