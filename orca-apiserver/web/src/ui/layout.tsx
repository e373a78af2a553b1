/** What pages are made of: header, cards, tabs, empty states, lists of facts. */
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { Command } from "./code.js";
import { Icon, type IconName } from "./icon.js";

export interface Link {
  readonly title: string;
  readonly href: string;
}

interface PageHeaderProps {
  readonly title: string;
  /** The pages above this one. */
  readonly crumbs?: readonly Link[];
  readonly badge?: ComponentChildren;
  readonly description?: ComponentChildren;
  /** The page's actions. */
  readonly children?: ComponentChildren;
}

/** Every page begins with one, also while it loads. It names the browser's tab and takes the focus, so that screen readers say the new page. */
export function PageHeader({ title, crumbs, badge, description, children }: PageHeaderProps): VNode {
  const heading = useRef<HTMLHeadingElement>(null);
  useLayoutEffect(() => {
    document.title = `${title} · orca`;
    heading.current?.focus({ preventScroll: true });
  }, [title]);
  return (
    <div class="page-header">
      <div class="page-title">
        {crumbs && <nav class="crumbs" aria-label="Breadcrumbs">{crumbs.map((link) => <span key={link.href}><a href={link.href}>{link.title}</a><Icon name="chevron" /></span>)}</nav>}
        <div class="row"><h1 ref={heading} tabIndex={-1}>{title}</h1>{badge}</div>
        {description && <div class="dim">{description}</div>}
      </div>
      {children && <div class="row">{children}</div>}
    </div>
  );
}

interface CardProps {
  readonly title?: ComponentChildren;
  readonly description?: ComponentChildren;
  readonly actions?: ComponentChildren;
  /** The content reaches the card's edges: for a Table or a `ul.items`. */
  readonly flush?: boolean;
  readonly children?: ComponentChildren;
}

export function Card({ title, description, actions, flush, children }: CardProps): VNode {
  return (
    <section class="card">
      {title && (
        <div class="card-head">
          <div><h2>{title}</h2>{description && <div class="dim">{description}</div>}</div>
          {actions && <div class="row">{actions}</div>}
        </div>
      )}
      <div class={flush ? "card-body flush" : "card-body"}>{children}</div>
    </section>
  );
}

/** Each tab has an address of its own; `current` is that of the open one. */
export function Tabs({ label, tabs, current }: { readonly label: string; readonly tabs: readonly Link[]; readonly current: string }): VNode {
  const bar = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    const open = bar.current?.querySelector<HTMLElement>("[aria-current]");
    if (open) bar.current?.scrollTo({ left: open.offsetLeft - (bar.current.clientWidth - open.offsetWidth) / 2 });
  }, [current]);
  return <nav class="tabs" aria-label={label} ref={bar}>{tabs.map(({ title, href }) => <a key={href} href={href} aria-current={href === current ? "page" : undefined}>{title}</a>)}</nav>;
}

interface EmptyProps {
  readonly icon: IconName;
  readonly title: string;
  /** What would be here. */
  readonly children?: ComponentChildren;
  /** The first step: a button or link, for those who may take it. */
  readonly action?: ComponentChildren;
  /** The first step in a terminal. */
  readonly command?: string;
}

export function Empty({ icon, title, children, action, command }: EmptyProps): VNode {
  return (
    <div class="empty">
      <span class="empty-icon"><Icon name={icon} /></span>
      <strong>{title}</strong>
      {children && <div class="dim">{children}</div>}
      {action && <div class="row">{action}</div>}
      {command && <Command text={command} />}
    </div>
  );
}

/** Names with their values. Those whose value is empty, false or undefined are left out. */
export function Facts({ of }: { readonly of: Readonly<Record<string, ComponentChildren>> }): VNode {
  return <dl class="facts">{Object.entries(of).filter(([, value]) => value === 0 || Boolean(value)).map(([name, value]) => <div key={name}><dt>{name}</dt><dd>{value}</dd></div>)}</dl>;
}

/** How much of something is used; `text` says it in words. */
export function Meter({ label, used, of, text }: { readonly label: string; readonly used: number; readonly of: number; readonly text: string }): VNode {
  const percent = of > 0 ? Math.min(100, (used / of) * 100) : 0;
  return (
    <div class="meter">
      <span class="dim">{label}</span><span>{text}</span>
      <span class={percent >= 90 ? "meter-bar full" : "meter-bar"} aria-hidden="true"><span style={{ width: `${percent}%` }} /></span>
    </div>
  );
}
