/** What is wrong now, and whether somebody was told. */
import type { VNode } from "preact";
import { send } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { ActionButton } from "../../ui/action.js";
import { Time } from "../../ui/format.js";
import { Card, Empty, PageHeader } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { Table, type Column } from "../../ui/table.js";
import { Loaded, useLive } from "../../ui/use_live.js";
import { isClusterAdmin } from "../data/volume.js";
import { Receivers } from "./receivers.js";

type Answer = Schema<"Alerts">;

const ALERTS: readonly Column<Answer["alerts"][number]>[] = [
  { title: "Alert", cell: (a) => <div><Words text={a.text} />{a.diagnosis && <div class="dim answer">{a.diagnosis}</div>}</div> },
  { title: "Since", cell: (a) => <Time of={a.since} /> },
  { title: "Notified", cell: (a) => (a.error ? <div class="remark bad-text">{a.error}</div> : <span class="nowrap"><Time of={a.told} none="Not sent" /></span>) },
  { title: "", cell: (a) => (a.silenced_by ? <span class="dim">silenced by {a.silenced_by}</span> : (
    <ActionButton role="deployer" class="small" label={`Silence ${a.id}`} run={() => send("POST", "/alerts/{name}/silence", { name: a.id })} done="Alert silenced until it is resolved.">Silence</ActionButton>
  )) },
];

const NOTICES: readonly Column<Answer["notices"][number]>[] = [
  { title: "Message", cell: (n) => <div><Words text={n.text} />{n.error && <div class="remark bad-text">{n.error}</div>}</div> },
  { title: "Since", cell: (n) => <Time of={n.since} /> },
  { title: "Next attempt", cell: (n) => <Time of={n.next_try} /> },
];

export function Alerts(): VNode {
  const live = useLive("/alerts", {});
  return (
    <>
      <PageHeader title="Alerts" description="Notifications are sent when an alert fires and when it is resolved.">
        {isClusterAdmin() && live.data?.has_receivers && <ActionButton role="admin" icon="bell" run={() => send("POST", "/alerts/test", {})} done="Test notification sent.">Send test notification</ActionButton>}
      </PageHeader>
      <Loaded of={live}>{({ alerts, notices, heartbeat, warnings }) => (
        <>
          {warnings.map((text) => <Notice key={text} tone="warning">{text}</Notice>)}
          {heartbeat.error && <Notice tone="bad" title="Heartbeat delivery failed"><Words text={heartbeat.error} /></Notice>}
          <Table label="Alerts" columns={ALERTS} rows={alerts} rowKey={(a) => a.id}
            empty={<Empty icon="bell" title={live.stale ? "Alert status is unknown" : "No alerts"}>Problems that persist raise an alert. The overview shows problems immediately.</Empty>} />
          {notices.length > 0 && <Card title="Pending notifications" flush><Table label="Pending notifications" columns={NOTICES} rows={notices} rowKey={(n) => n.id} empty={null} /></Card>}
          {isClusterAdmin() && <Receivers />}
        </>
      )}</Loaded>
    </>
  );
}
