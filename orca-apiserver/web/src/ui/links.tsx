/** Links to services and to what they serve, and texts of the API. */
import type { VNode } from "preact";
import { serviceAddress } from "./address.js";
import { Icon } from "./icon.js";
import { remedyOf } from "./remedy.js";

/** `id` is "project/name". */
export function ServiceLink({ id, tab }: { readonly id: string; readonly tab?: string }): VNode {
  return <a class="name" href={tab ? serviceAddress(id, tab) : serviceAddress(id)}>{id}</a>;
}

/** An address without its scheme and last slash. */
export function shortUrl(url: string): string {
  return url.replace(/^https?:\/\//, "").replace(/\/$/, "");
}

/** Whether a browser can open this address of a service: it is no wildcard, and no port of another protocol. */
export function isOpenable(url: string): boolean {
  return /^https?:\/\/[^*]+$/.test(url);
}

/** An address of a service, as the API gives it. It opens in a new tab. */
export function SiteLink({ url }: { readonly url: string }): VNode {
  if (!isOpenable(url)) return <span class="site"><span class="clipped" title={url}>{shortUrl(url)}</span></span>;
  return <a class="site" href={url} target="_blank" rel="noreferrer" title={url}><span class="clipped">{shortUrl(url)}</span><Icon name="external" /></a>;
}

/** A message of the API, with what it has in backticks as code. */
export function Words({ text }: { readonly text: string }): VNode {
  const { text: message, link } = remedyOf(text);
  return <>{message.split(/`([^`]+)`/).map((part, i) => (i % 2 ? <code key={i}>{part}</code> : part))}{link && <> {link}</>}</>;
}
