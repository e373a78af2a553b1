/** What is wrong now, and whether somebody was told. */
import type { VNode } from "preact";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { CodeBlock, Command } from "../../ui/code.js";
import { Time } from "../../ui/format.js";
import { Card, Empty, PageHeader } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { isClusterAdmin } from "../data/volume.js";

type Answer = Schema<"Alerts">;

const ALERTS: readonly Column<Answer["alerts"][number]>[] = [
  { title: "What is wrong", cell: (a) => <div><Words text={a.text} />{a.diagnosis && <div class="dim answer">{a.diagnosis}</div>}</div> },
  { title: "Since", cell: (a) => <Time of={a.since} /> },
  { title: "Told", cell: (a) => (a.error ? <div class="remark bad-text">{a.error}</div> : <span class="nowrap"><Time of={a.told} none="no" /></span>) },
  { title: "", cell: (a) => (a.silenced_by ? <span class="dim">muted by {a.silenced_by}</span> : (
    <ActionButton role="deployer" class="small" label={`Mute ${a.id}`} run={() => send("POST", "/alerts/{name}/silence", { name: a.id })} done="No message is sent about it until it has ended.">Mute</ActionButton>
  )) },
];

const NOTICES: readonly Column<Answer["notices"][number]>[] = [
  { title: "Message", cell: (n) => <div><Words text={n.text} />{n.error && <div class="remark bad-text">{n.error}</div>}</div> },
  { title: "Since", cell: (n) => <Time of={n.since} /> },
  { title: "Next try", cell: (n) => <Time of={n.next_try} /> },
];

function Receivers(): VNode {
  return (
    <Card title="Nobody is told yet" description="Name an address of Slack, Discord, ntfy or your own in cluster.toml; e-mail is possible too.">
      <CodeBlock title="cluster.toml" text={'[observability.alerts]\nwebhook = "${secrets.ALERTS_URL}"\n'} />
      <Command text="orcactl secrets set ALERTS_URL --cluster" />
    </Card>
  );
}

export function Alerts(): VNode {
  const live = useLive("/alerts", {});
  return (
    <>
      <PageHeader title="Alerts" description="People are told once when something is wrong, and once more when it has ended.">
        {isClusterAdmin() && live.data?.has_receivers && <ActionButton role="admin" icon="bell" run={() => send("POST", "/alerts/test", {})} done="The test message was sent.">Send a test message</ActionButton>}
      </PageHeader>
      <Loaded of={live}>{({ alerts, notices, heartbeat, warnings, has_receivers: hasReceivers }) => (
        <>
          {warnings.map((text) => <Notice key={text} tone="warning">{text}</Notice>)}
          {heartbeat.error && <Notice tone="bad" title="The heartbeat does not reach its monitor"><Words text={heartbeat.error} /></Notice>}
          <Table label="Alerts" columns={ALERTS} rows={alerts} rowKey={(a) => a.id}
            empty={<Empty icon="bell" title={live.stale ? "It is not known whether there are alerts" : "No alerts"}>A problem appears here when it has lasted for a while. The overview shows it at once.</Empty>} />
          {notices.length > 0 && <Card title="Messages that wait to be sent" flush><Table label="Messages" columns={NOTICES} rows={notices} rowKey={(n) => n.id} empty={null} /></Card>}
          {isClusterAdmin() && !hasReceivers && <Receivers />}
        </>
      )}</Loaded>
    </>
  );
}
