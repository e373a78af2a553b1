/** Webhooks, and the last deliveries of one. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { ApiError, get, send } from "../../api/client.js";
import { ActionButton } from "../../ui/action.js";
import { address, navigate, serviceAddress, setQuery, type PageProps } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Card, Empty, Facts, PageHeader } from "../../ui/layout.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { HostSettings, WebhookDialog, type Webhook } from "./webhook_form.js";

function targetOf(hook: Webhook): string {
  return hook.infra ? "the infra repository" : hook.service;
}

function Target({ hook }: { readonly hook: Webhook }): VNode {
  return hook.infra || hook.previews ? <span>{targetOf(hook)}</span> : <a href={serviceAddress(hook.service)}>{hook.service}</a>;
}

/** A failed delivery is answered with 422 and no error: its cause is that of the newest delivery. */
async function test({ id }: Webhook): Promise<void> {
  try {
    await send("POST", "/webhooks/{name}/test", { name: id });
  } catch (error) {
    const delivery = error instanceof ApiError && error.status === 422 && (await get("/webhooks", {})).webhooks.find((hook) => hook.id === id)?.deliveries[0];
    throw delivery ? new Error(delivery.message) : error;
  }
}

function Actions({ hook, kind = "", onEdit }: { readonly hook: Webhook; readonly kind?: string; readonly onEdit: () => void }): VNode {
  const remove = async (): Promise<void> => {
    await send("DELETE", "/webhooks/{name}", { name: hook.id });
    navigate(address("webhooks"));
  };
  return (
    <>
      {!hook.previews && (
        <ActionButton role="admin" class={kind} run={() => test(hook)} done="Test delivery sent."
          question={{ title: `Trigger the webhook for ${hook.repo}?`, text: `This deploys ${targetOf(hook)}.`, button: "Deploy" }}>Test</ActionButton>
      )}
      <button type="button" class={kind} onClick={onEdit}>Edit</button>
      <ActionButton role="admin" class={`${kind} danger`} run={remove} done="Webhook deleted."
        question={{ title: `Delete webhook for ${hook.repo}?`, text: `This deletes the webhook's secret and delivery history. It will no longer deploy ${targetOf(hook)}.`, button: "Delete webhook", danger: true }}>Delete</ActionButton>
    </>
  );
}

const DELIVERIES: readonly Column<Webhook["deliveries"][number]>[] = [
  { title: "Time", cell: (d) => <Time of={d.time} /> },
  { title: "Event", cell: (d) => <span>{d.event || "delivery"}{d.host !== "test" && <span class="dim"> from {d.host}</span>}</span> },
  { title: "Commit", cell: (d) => (d.branch || d.sha) && <span>{d.branch} <code>{d.sha.slice(0, 7)}</code></span> },
  { title: "Result", cell: (d) => <div><Badge state={d.result} /><div class={d.result === "failed" ? "remark bad-text" : "remark dim"}>{d.message}</div></div> },
];

function OneWebhook({ id }: { readonly id: string }): VNode {
  const live = useLive("/webhooks", {});
  const [editing, setEditing] = useState(false);
  const hook = live.data?.webhooks.find((one) => one.id === id);
  return (
    <>
      <PageHeader title={hook?.repo ?? id} crumbs={[{ title: "Webhooks", href: address("webhooks") }]}>{hook && <Actions hook={hook} onEdit={() => { setEditing(true); }} />}</PageHeader>
      <Loaded of={live}>{({ url }) => (hook ? (
        <>
          <Card><Facts of={{ Deploys: <Target hook={hook} />, Branch: hook.branch ?? "all", Added: <><Time of={hook.created} /> by {hook.created_by}</>, ID: <code>{hook.id}</code> }} /></Card>
          <Card title="Deliveries" description="The last 20 deliveries. Deliveries with an invalid secret are listed under Events." flush>
            <Table label="Deliveries" columns={DELIVERIES} rows={hook.deliveries} rowKey={(d) => `${d.time ?? ""} ${d.sha} ${d.message}`} empty="No deliveries yet." />
          </Card>
          <Card title="Git host settings"><HostSettings hook={hook} url={url} /></Card>
        </>
      ) : <Empty icon="hook" title="Webhook not found" action={<a class="button" href={address("webhooks")}>All webhooks</a>} />)}</Loaded>
      {hook && editing && <WebhookDialog hook={hook} onClose={() => { setEditing(false); }} />}
    </>
  );
}

/** The dialog for a new one is in the address, so that other pages can lead to it. */
function AllWebhooks({ adding }: { readonly adding: string | null }): VNode {
  const live = useLive("/webhooks", {});
  const [editing, edit] = useState<Webhook>();
  const add = <button type="button" class="primary" onClick={() => { setQuery("add", "service"); }}><Icon name="plus" />Add a webhook</button>;
  const columns: Column<Webhook>[] = [
    { title: "Repository", cell: (w) => <a class="name" href={address("webhooks", w.id)}>{w.repo}</a> },
    { title: "Branch", cell: (w) => <span>{w.branch ?? "all"}</span> },
    { title: "Deploys", cell: (w) => <Target hook={w} /> },
    { title: "Last delivery", cell: ({ deliveries: [last] }) => (last ? <span class="row"><Badge state={last.result} /><Time of={last.time} /></span> : <span class="dim">none yet</span>) },
    { title: "", cell: (w) => <Actions hook={w} kind="small" onEdit={() => { edit(w); }} /> },
  ];
  return (
    <>
      <PageHeader title="Webhooks" description="Trigger deploys from your git host or CI.">{Boolean(live.data?.webhooks.length) && add}</PageHeader>
      <Loaded of={live}>{({ webhooks }) => (
        <Table label="Webhooks" columns={columns} rows={webhooks} rowKey={(w) => w.id}
          empty={<Empty icon="hook" title="No webhooks" action={add}>Add a webhook to deploy on every push or to create a preview for every pull request.</Empty>} />
      )}</Loaded>
      {adding && <WebhookDialog action={adding === "previews" ? adding : "service"} onClose={() => { setQuery("add", ""); }} />}
      {editing && <WebhookDialog hook={editing} onClose={() => { edit(undefined); }} />}
    </>
  );
}

export function Webhooks({ parts: [id], query }: PageProps): VNode {
  return id ? <OneWebhook id={id} /> : <AllWebhooks adding={query.get("add")} />;
}
