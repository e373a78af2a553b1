/** A choice on a page of choices. Its link covers all of it. */
import type { ComponentChildren, VNode } from "preact";

export function Tile({ href, title, text, children: symbol }: { readonly href: string; readonly title: string; readonly text: string; readonly children: ComponentChildren }): VNode {
  return (
    <div class="card source">
      <span class="empty-icon" aria-hidden="true">{symbol}</span>
      <div><a href={href}>{title}</a><p class="dim">{text}</p></div>
    </div>
  );
}
