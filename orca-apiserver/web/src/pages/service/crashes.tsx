/* Recent crashes: the latest one of each service, with its output. */
import type { VNode } from "preact";
import type { Schema } from "../../api/types.js";
import { address, serviceAddress, withQuery } from "../../ui/address.js";
import { CodeBlock } from "../../ui/code.js";
import { count, Time } from "../../ui/format.js";
import { Icon } from "../../ui/icon.js";
import { Card } from "../../ui/layout.js";
import { crashLogAddress, exitQuery } from "../../ui/log_address.js";
import { ErrorNotice } from "../../ui/notice.js";
import { ON_EVENTS, useLive } from "../../ui/use_live.js";
import { LogNotes } from "./log_history.js";
import { textOf, useLogSearch } from "./log_search.js";
import { plain } from "./stream.js";

const CRASHES_MAX = 200;
const SERVICES_SHOWN = 5;
const OUTPUT_LINES = 20;
/* A crash's output arrives shortly after the crash, without an event. */
const OUTPUT_WAIT_MS = 20000;

type Crash = Schema<"Crashes">["crashes"][number];

/* The cluster state has a crash's output only until the instance is replaced. */
function OutputFromHistory({ crash }: { readonly crash: Crash }): VNode | null {
  const [project, name = ""] = crash.service.split("/");
  const { at, ...container } = exitQuery(crash);
  const { result, error, repeat } = useLogSearch({ project, name, ...container, until: at, limit: OUTPUT_LINES });

  if (!result) return <ErrorNotice error={error} onRetry={repeat} />;
  if (!result.lines.length) return <LogNotes notes={result.notes} />;
  return <details open><summary>Last output</summary><CodeBlock text={result.lines.map(textOf).join("\n")} /></details>;
}

function LatestCrash({ crash, isOpen }: { readonly crash: Crash; readonly isOpen: boolean }): VNode {
  const { service, instance, node, reason, time, lines } = crash;
  return (
    <li class="line-item warning">
      <Icon name="alert" />
      <div class="stack tight">
        <div>
          <a href={serviceAddress(service)}>{instance}</a>: {reason}
          <div class="second dim"><Time of={time} />{time && ` (${new Date(time).toLocaleString()})`} · {node}</div>
        </div>
        {lines.length > 0 && <details open={isOpen}><summary>Last output</summary><CodeBlock text={plain(lines.join("\n"))} /></details>}
        {lines.length === 0 && isOpen && <OutputFromHistory crash={crash} />}
      </div>
      <a class="button small" href={crashLogAddress(crash)} aria-label={`Logs of ${instance} at the crash`}>Logs</a>
    </li>
  );
}

/* Without `at`, for all services. Renders nothing if there were no crashes. */
export function RecentCrashes({ at }: { readonly at?: { readonly project: string; readonly name: string } }): VNode | null {
  const filter = { project: at?.project, service: at?.name };
  const query = at ? { ...filter, limit: 1, since: "7d" } : { limit: CRASHES_MAX };
  const { data, error } = useLive("/crashes", query, ON_EVENTS);
  const newest = data?.crashes[0];
  const awaitsOutput = newest?.lines.length === 0 && Date.now() - Date.parse(newest.time ?? "") < OUTPUT_WAIT_MS;
  useLive("/crashes", awaitsOutput ? query : null);

  if (!data) return <ErrorNotice error={error} />;
  if (!data.total) return null;

  const latest = data.crashes.filter((crash) => crash === data.crashes.find(({ service }) => service === crash.service)).slice(0, SERVICES_SHOWN);
  return (
    <Card title="Recent crashes" description={`${count(data.total, "crash", "crashes")} in the last ${at ? "7 days" : "24 hours"}`} flush actions={<a href={withQuery(address("events"), filter)}>Events</a>}>
      <ul class="items">{latest.map((crash) => <LatestCrash key={crash.service} crash={crash} isOpen={at !== undefined} />)}</ul>
    </Card>
  );
}
