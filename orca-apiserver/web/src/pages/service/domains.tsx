/** The domains of a service, each with the state of its DNS record and its certificate. */
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import { may } from "../../api/session.js";
import type { Schema, ServiceSpec } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { address } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { TextField } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Card, Empty } from "../../ui/layout.js";
import { isOpenable, SiteLink, Words } from "../../ui/links.js";
import { Loaded, ON_EVENTS, ONCE, SLOWLY, useLive } from "../../ui/use_live.js";
import { SpecChange } from "./spec_change.js";
import type { TabProps } from "./tab.js";

/** Browsers resolve these themselves. */
const LOCAL = /(^|\.)localhost$/;

function Check({ title, badge, action, children }: { readonly title: string; readonly badge: VNode; readonly action?: ComponentChildren; readonly children: ComponentChildren }): VNode {
  return <div class="stack tight"><div class="row check-head"><h3>{title}</h3>{badge}{action}</div><div class="stack tight dim">{children}</div></div>;
}

function dnsTexts(domain: string, { state, addresses, expected, error }: Schema<"DomainDns">): readonly [VNode, string] {
  const list = (only?: string): string => addresses.filter(({ of }) => !only || of === only).map(({ address }) => address).join(", ");
  const record = `${expected.includes(":") ? "AAAA" : "A"} record for \`${domain}\` with a node's public IP address, such as \`${expected}\``;
  switch (state) {
    case "ok": return [<Badge tone="good">points here</Badge>, `Resolves to ${list()}.`];
    case "proxy": return [<Badge tone="good">points to a proxy</Badge>, `Resolves to ${list()}, which is listed under trusted_proxies in cluster.toml.`];
    case "elsewhere": return [<Badge tone="warning">points elsewhere</Badge>, `Resolves to ${list("other")}, which is not a known node address. This is expected if a load balancer or router is in front of the cluster. Otherwise, set an ${record}.`];
    case "missing": return [<Badge tone="bad">no record</Badge>, `At your DNS provider, add an ${record}.`];
    case "unknown": return [<Badge tone="warning">unknown</Badge>, `DNS lookup failed: ${error}`];
  }
}

function Dns({ domain }: { readonly domain: string }): VNode {
  const dns = useLive("/certificates/{name}/dns", LOCAL.test(domain) ? null : { name: domain }, SLOWLY);
  if (LOCAL.test(domain)) return <Check title="DNS" badge={<Badge>local</Badge>}>No DNS record is required. This domain works only in a browser on the node itself.</Check>;
  const [badge, text] = dns.data ? dnsTexts(domain, dns.data) : dns.error ? [<Badge tone="warning">unknown</Badge>, dns.error.message] : [<Badge>checking</Badge>, ""];
  return <Check title="DNS" badge={badge} action={<button type="button" class="small quiet" aria-label={`Check again: ${domain}`} onClick={dns.reload}>Check again</button>}><p><Words text={text} /></p></Check>;
}

function Certificate({ name, certificate }: { readonly name: string; readonly certificate: Schema<"CertificateDetail"> }): VNode {
  const { state, issuer, expires, renews, own, error, advice, checks, next_try: nextTry } = certificate;
  const retry = state === "failed" && <ActionButton role="deployer" class="small quiet" run={() => send("POST", "/certificates/{name}/retry", { name })} done={`Requested a certificate for ${name}.`}>Retry</ActionButton>;
  return (
    <Check title="Certificate" badge={<Badge state={state} />} action={<>{retry}<a class="button small quiet" href={address("certificate", name)} aria-label={`Certificate details for ${name}`}>Details</a></>}>
      {expires && <p>{own ? "Custom certificate" : issuer && `Issued by ${issuer}`}{(own || issuer) && ". "}{state === "expired" ? "Expired" : "Expires"} <Time of={expires} />{renews && <>; renews <Time of={renews} /></>}.</p>}
      {state === "none" && <p>This domain is served over plain HTTP.</p>}
      {error && <p class={state === "none" ? undefined : "bad-text"}><Words text={error} /></p>}
      {state !== "valid" && checks.filter(({ level, text }) => level !== "ok" && !error.includes(text)).map(({ text }) => <p key={text}><Words text={text} /></p>)}
      {nextTry && <p>Next attempt <Time of={nextTry} />.</p>}
      {advice && state !== "valid" && state !== "none" && <p><Words text={advice} /></p>}
    </Check>
  );
}

function Domain({ domain, url, onRemove }: { readonly domain: string; readonly url: string | undefined; readonly onRemove: () => void }): VNode {
  const certificate = useLive("/certificates/{name}", { name: domain }, ON_EVENTS);
  const actions = (
    <>
      {url && isOpenable(url) && <a class="button small" href={url} target="_blank" rel="noreferrer" aria-label={`Open ${domain}`}>Open<Icon name="external" /></a>}
      {may("deployer") && <button type="button" class="small danger" aria-label={`Remove ${domain}`} onClick={onRemove}>Remove</button>}
    </>
  );
  return <Card title={domain} actions={actions}><div class="columns"><Dns domain={domain} /><Loaded of={certificate}>{(data) => <Certificate name={domain} certificate={data} />}</Loaded></div></Card>;
}

function AddDomain({ at, spec, onClose }: TabProps & { readonly onClose: () => void }): VNode {
  const ofCluster = useLive("/cluster/info", {}, ONCE).data?.domain;
  const [typed, setTyped] = useState<string>();
  const [port, setPort] = useState("");
  const { domains = [] } = spec;
  const proposal = ofCluster ? [`${at.name}.${ofCluster}`, `${at.name}-${at.project}.${ofCluster}`].find((one) => !domains.includes(one)) : undefined;
  const text = typed ?? proposal ?? "";
  const change = (latest: ServiceSpec): ServiceSpec => {
    const domain = text.trim().toLowerCase().replace(/^https?:\/\//, "").replace(/\/$/, "");
    if (latest.domains?.includes(domain)) throw new Error(`The service already uses ${domain}.`);
    return { ...latest, domains: [...(latest.domains ?? []), domain], ...(port && { port: Number(port) }) };
  };
  return (
    <SpecChange title="Add a domain" at={at} change={change} onClose={onClose}>
      <TextField label="Domain" name="domain" required placeholder="app.example.com" value={text} onChange={setTyped} hint="Point the domain's DNS record to a node. The record is checked after you add the domain." />
      {!spec.port && !spec.module && <TextField label="Port" name="port" type="number" min={1} max={65535} required value={port} onChange={setPort} hint="The container's HTTP port." />}
    </SpecChange>
  );
}

function withoutDomain(spec: ServiceSpec, domain: string): ServiceSpec {
  const { domains = [], ...rest } = spec;
  const kept = domains.filter((one) => one !== domain);
  return kept.length ? { ...spec, domains: kept } : rest;
}

export function DomainsTab(props: TabProps): VNode {
  const { id, at, spec, detail: { addresses } } = props;
  const [isAdding, setAdding] = useState(false);
  const [removed, setRemoved] = useState<string>();
  const { domains = [] } = spec;
  /* The API lists an address for each route of each domain, and then the ports. */
  const routes = spec.routes?.length || 1;
  const ports = addresses.slice(domains.length * routes);
  const add = may("deployer") && <button type="button" class={domains.length ? undefined : "primary"} onClick={() => { setAdding(true); }}><Icon name="plus" />Add a domain</button>;
  return (
    <>
      {domains.map((domain, i) => <Domain key={domain} domain={domain} url={addresses[i * routes]} onRemove={() => { setRemoved(domain); }} />)}
      {domains.length ? <div class="row">{add}</div> : <Empty icon="globe" title="No domain" action={add}>Other services in {at.project} can reach this service at <code>{at.name}</code>. Add a domain to make it public.</Empty>}
      {ports.length > 0 && <Card title="Ports" flush><ul class="items">{ports.map((port) => <li key={port}><SiteLink url={port} /></li>)}</ul></Card>}
      {isAdding && <AddDomain {...props} onClose={() => { setAdding(false); }} />}
      {removed && (
        <SpecChange title={`Remove ${removed}?`} at={at} change={(latest) => withoutDomain(latest, removed)} onClose={() => { setRemoved(undefined); }}>Requests for {removed} will no longer reach {id}.</SpecChange>
      )}
    </>
  );
}
