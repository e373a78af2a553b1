/** The domains with their certificates, and why one has none. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { address, serviceAddress, type PageProps } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { Filter, matches } from "../../ui/form.js";
import { Time } from "../../ui/format.js";
import { Card, Empty, Facts, PageHeader } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { NewApplication } from "../applications/service_table.js";

type Certificate = Schema<"Certificate">;

function Retry({ name, kind }: { readonly name: string; readonly kind?: string }): VNode {
  return <ActionButton role="deployer" class={kind} label={`Retry ${name}`} run={() => send("POST", "/certificates/{name}/retry", { name })} done={`Requested a certificate for ${name}.`}>Retry</ActionButton>;
}

function Owner({ id }: { readonly id: string }): VNode {
  return id.includes("/") ? <a href={serviceAddress(id)}>{id}</a> : <>{id}</>;
}

const COLUMNS: readonly Column<Certificate>[] = [
  { title: "Domain", cell: (c) => <div><a class="name" href={address("certificate", c.name)}>{c.name}</a> {c.own && <span class="tag">custom</span>}</div> },
  { title: "State", cell: (c) => <div><Badge state={c.state} />{c.error && <div class={c.state === "none" ? "remark dim" : "remark bad-text"}><Words text={c.error} /></div>}</div> },
  { title: "Expires", cell: (c) => <Time of={c.expires} /> },
  { title: "Service", minor: true, cell: (c) => <Owner id={c.service} /> },
  { title: "", cell: (c) => c.state === "failed" && <Retry name={c.name} kind="small" /> },
];

export function Certificates(): VNode {
  const live = useLive("/certificates", {});
  const [filter, setFilter] = useState("");
  const rank = ({ state }: Certificate): number => (state === "failed" || state === "expired" ? 0 : 1);
  return (
    <>
      <PageHeader title="Certificates" description="TLS certificates for your domains are issued and renewed automatically." />
      <Loaded of={live}>{({ certificates }) => (certificates.length ? (
        <>
          <div class="row"><Filter label="Filter domains" value={filter} onChange={setFilter} /></div>
          <Table label="Certificates" columns={COLUMNS} rows={certificates.filter((c) => matches(filter, c.name, c.service, c.state)).sort((a, b) => rank(a) - rank(b))} rowKey={(c) => `${c.name} ${c.service}`}
            empty="No domain matches the filter." />
        </>
      ) : (
        <Empty icon="shield" title="No service has a domain yet" action={<NewApplication />}>
          Add one to a service's configuration: <code>domain = "app.example.com"</code>
        </Empty>
      ))}</Loaded>
    </>
  );
}

export function CertificatePage({ parts: [name = ""] }: PageProps): VNode {
  const live = useLive("/certificates/{name}", { name });
  const { state, own, challenge } = live.data ?? {};
  return (
    <>
      <PageHeader title={name} crumbs={[{ title: "Certificates", href: address("certificates") }]} badge={state && <Badge state={state} />}>
        {state === "failed" && <Retry name={name} />}
        {state === "valid" && !own && challenge && (
          <ActionButton role="deployer" run={() => send("POST", "/certificates/{name}/renew", { name })} done={`Requested a new certificate for ${name}.`}
            question={{ title: `Renew the certificate for ${name} now?`, text: "Renewals count toward the certificate authority's rate limits.", button: "Renew" }}>Renew now</ActionButton>
        )}
      </PageHeader>
      <Loaded of={live}>{(c) => (
        <>
          {(c.error || c.advice) && <Notice tone={c.state === "expired" || (c.error && c.state !== "none") ? "bad" : "neutral"} title={c.error}><Words text={c.advice} /></Notice>}
          <Card>
            <Facts of={{
              Services: c.services.length > 0 && <span class="row names">{c.services.map((id) => <Owner key={id} id={id} />)}</span>, Issuer: c.issuer, "Served by": c.served_by !== name && c.served_by,
              Challenge: c.challenge, Issued: c.issued && <Time of={c.issued} />, Expires: <Time of={c.expires} />, Renewal: c.renews && <Time of={c.renews} />, "Next attempt": c.next_try && <Time of={c.next_try} />,
            }} />
          </Card>
          {c.checks.length > 0 && (
            <Card title="Checks before the last order" flush>
              <ul class="items">{c.checks.map(({ check, level, text }) => <li key={check + text} class="row"><Badge state={level}>{check}</Badge><span>{text}</span></li>)}</ul>
            </Card>
          )}
        </>
      )}</Loaded>
    </>
  );
}
