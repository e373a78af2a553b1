/* The receivers of alerts, and the dialogs that add and remove one. */
import type { ComponentChildren, VNode } from "preact";
import { useState } from "preact/hooks";
import { get, send } from "../../api/client.js";
import { notify } from "../../ui/action.js";
import { Diff } from "../../ui/code.js";
import { Dialog } from "../../ui/dialog.js";
import { Form, SelectField, TextField } from "../../ui/form.js";
import { Icon } from "../../ui/icon.js";
import { Card } from "../../ui/layout.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, ON_EVENTS, useLive } from "../../ui/use_live.js";
import { addReceiver, describe, KINDS, receiversOf, removeReceiver, withoutLiteralUrls, type Change, type Kind, type Receiver, type Section, type Values } from "./receiver_settings.js";

const TYPES = { webhook: "Webhook", apprise: "Apprise", email: "Email" } as const;

interface Planned {
  readonly change: Change;
  readonly before: Section;
  readonly diff: string;
  /* The infra repository, if there is one. Its next push could revert a direct deploy. */
  readonly repo: string | null;
}

async function loadSection(): Promise<Section> {
  return (await get("/alerts", { settings: true })).observability ?? {};
}

async function makePlan(change: Change): Promise<Planned> {
  const [before, { repo }] = await Promise.all([loadSection(), get("/git", {})]);
  const plan = await send("POST", "/deploy", { dry_run: true }, { services: [], cluster: { observability: change.apply(before) } });
  return { change, before, repo, diff: withoutLiteralUrls(plan.cluster_diff ?? "", before) };
}

function Review({ planned: { change, before, diff, repo }, onBack, onClose }: { readonly planned: Planned; readonly onBack: () => void; readonly onClose: () => void }): VNode {
  const names = Object.keys(change.secrets);
  const apply = async (): Promise<void> => {
    const [now, { secrets }] = await Promise.all([loadSection(), get("/secrets", {})]);
    const isTaken = secrets.some(({ name, cluster }) => cluster && names.includes(name));
    if (isTaken || JSON.stringify(now) !== JSON.stringify(before)) throw new Error("The settings have changed during your review. Select Cancel, then review again.");

    if (names.length) await send("POST", "/secrets", { cluster: true }, { secrets: change.secrets });
    if (!repo) await send("POST", "/deploy", {}, { services: [], cluster: { observability: change.apply(before) } });
    notify(repo ? "Nothing changes until you commit cluster.toml." : "Receivers updated.");
    onClose();
  };
  const inRepository = names.length ? "Save secret" : "Done";
  return (
    <Form submit={repo ? inRepository : "Deploy"} onSubmit={apply} onCancel={onBack}>
      <Diff text={diff} />
      {names.map((name) => <p key={name}>The credential is stored encrypted as the cluster secret {name}, and is never shown again.</p>)}
      {repo
        ? <Notice tone="warning" title="Commit this change yourself">The cluster's settings come from {repo}. Make this change in its <code>cluster.toml</code>.</Notice>
        : <Notice>If your own <code>cluster.toml</code> has an <code>[observability]</code> section, make the same change there, or its next deploy will revert this one.</Notice>}
    </Form>
  );
}

interface ChangeProps {
  readonly title: string;
  readonly change: () => Change | Promise<Change>;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

function ChangeDialog({ title, change, onClose, children }: ChangeProps): VNode {
  const [planned, setPlanned] = useState<Planned>();
  return (
    <Dialog title={title} wide={planned !== undefined} onClose={onClose}>
      {planned ? <Review planned={planned} onBack={() => { setPlanned(undefined); }} onClose={onClose} />
        : <Form submit="Review" onSubmit={async () => { setPlanned(await makePlan(await change())); }} onCancel={onClose}>{children}</Form>}
    </Dialog>
  );
}

function AddReceiver({ email, onClose }: { readonly email: string | undefined; readonly onClose: () => void }): VNode {
  const [kind, setKind] = useState<Kind>("slack");
  const [values, setValues] = useState<Values>({ url: "", email: "", smtp: "", user: "", password: "" });
  const field = (name: keyof Values): { name: string; value: string; onChange: (value: string) => void } => (
    { name, value: values[name], onChange: (value) => { setValues((old) => ({ ...old, [name]: value })); } });
  const change = async (): Promise<Change> => addReceiver(kind, values, (await get("/secrets", {})).secrets.map(({ name }) => name));
  const urlHint = kind === "apprise" ? "Such as tgram://BOT_TOKEN/CHAT_ID. Requires the apprise package on every master." : "Stored as a secret, because anyone who has the URL can post to it.";
  return (
    <ChangeDialog title="Add a receiver" change={change} onClose={onClose}>
      <SelectField label="Type" name="kind" value={kind} onChange={setKind} options={KINDS} />
      {kind === "email" ? (
        <>
          <TextField label="Recipient" required placeholder="ops@example.com" {...field("email")} hint={email && `Replaces ${email}: there can be only one recipient.`} />
          <TextField label="SMTP server" required placeholder="smtps://mail.example.com" {...field("smtp")} />
          <TextField label="Username" {...field("user")} />
          <TextField label="Password" type="password" autocomplete="new-password" {...field("password")} hint="Stored as a secret." />
        </>
      ) : <TextField label="URL" type="password" autocomplete="new-password" required {...field("url")} hint={urlHint} />}
    </ChangeDialog>
  );
}

export function Receivers(): VNode {
  const live = useLive("/alerts", { settings: true }, ON_EVENTS);
  const [isAdding, setAdding] = useState(false);
  const [removed, setRemoved] = useState<Receiver>();
  const section: Section = live.data?.observability ?? {};
  const columns: readonly Column<Receiver>[] = [
    { title: "Type", cell: ({ key }) => <strong>{TYPES[key]}</strong> },
    { title: "Destination", cell: describe },
    { title: "", cell: (one) => <button type="button" class="small quiet" aria-label={`Remove ${describe(one)}`} onClick={() => { setRemoved(one); }}>Remove</button> },
  ];
  return (
    <>
      <Card title="Receivers" flush actions={<button type="button" class="small" onClick={() => { setAdding(true); }}><Icon name="plus" />Add a receiver</button>}>
        <Loaded of={live}>{() => <Table label="Receivers" columns={columns} rows={receiversOf(section)} rowKey={({ key, value }) => key + value} empty="No notifications are set up." />}</Loaded>
      </Card>
      {isAdding && <AddReceiver email={section.alerts?.email} onClose={() => { setAdding(false); }} />}
      {removed && (
        <ChangeDialog title="Remove the receiver?" change={() => removeReceiver(removed)} onClose={() => { setRemoved(undefined); }}>
          <p>{TYPES[removed.key]} ({describe(removed)}) will get no more notifications. Secrets are kept.</p>
        </ChangeDialog>
      )}
    </>
  );
}
