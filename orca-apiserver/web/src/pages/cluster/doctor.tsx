/** The checks of `orcactl doctor`: what is wrong first, with what to do. */
import type { VNode } from "preact";
import { useEffect, useState } from "preact/hooks";
import { get } from "../../api/client.js";
import type { Schema } from "../../api/types.js";
import { address } from "../../ui/address.js";
import { Badge } from "../../ui/badge.js";
import { byName, count } from "../../ui/format.js";
import { Card, PageHeader } from "../../ui/layout.js";
import { Words } from "../../ui/links.js";
import { ErrorNotice, Notice } from "../../ui/notice.js";
import { Loading } from "../../ui/use_live.js";

type Finding = Schema<"Finding"> & { readonly nodes: string[] };

/** Equal findings of several nodes become one. */
function findingsOf(report: Schema<"Doctor">): Finding[] {
  const all = new Map<string, Finding>();
  for (const { node, findings } of [{ node: "", findings: report.findings }, ...report.nodes]) {
    for (const finding of findings) {
      const key = JSON.stringify([finding, node === ""]);
      const one = all.get(key) ?? { ...finding, nodes: [] };
      all.set(key, one);
      if (node) one.nodes.push(node);
    }
  }
  return [...all.values()];
}

function Findings({ findings }: { readonly findings: readonly Finding[] }): VNode {
  return (
    <ul class="items">
      {findings.map(({ check, level, text, advice, nodes }, i) => (
        <li key={i} class="finding">
          <span><Badge state={level}>{check}</Badge></span>
          <div>
            <Words text={text} />
            {level !== "well" && advice && <div class="dim"><Words text={advice} /></div>}
            {nodes.length > 0 && <div class="row names">{nodes.toSorted(byName).map((node) => <a key={node} href={address("node", node)}>{node}</a>)}</div>}
          </div>
        </li>
      ))}
    </ul>
  );
}

function Report({ report, time }: { readonly report: Schema<"Doctor">; readonly time: Date }): VNode {
  const findings = findingsOf(report);
  const [wrong = [], warnings = [], well = []] = ["wrong", "warning", "well"].map((level) => findings.filter((one) => one.level === level));
  const summary = [report.wrong > 0 && count(report.wrong, "problem"), report.warnings > 0 && count(report.warnings, "warning")].filter(Boolean).join(" and ");
  return (
    <>
      <Notice tone={report.wrong ? "bad" : report.warnings ? "warning" : "good"} title={summary || "All checks passed"}>
        {count(report.well + report.warnings + report.wrong, "check")} ran on {count(report.nodes.length, "node")} and master {report.master} at {time.toLocaleTimeString()}.
      </Notice>
      {summary && <Card title="Needs attention" flush><Findings findings={[...wrong, ...warnings]} /></Card>}
      {well.length > 0 && <details open={!summary}><summary>{count(report.well, "check")} passed</summary><Card flush><Findings findings={well} /></Card></details>}
    </>
  );
}

/** A report is dropped when the next one is asked for: an old one must not stand for a request that has failed. */
export function Doctor(): VNode {
  const [round, setRound] = useState(0);
  const [result, setResult] = useState<{ report?: Schema<"Doctor">; time?: Date; error?: unknown }>({});
  useEffect(() => {
    const client = new AbortController();
    setResult({});
    get("/doctor", {}, client.signal).then((report) => { setResult({ report, time: new Date() }); }, (error: unknown) => { if (!client.signal.aborted) setResult({ error }); });
    return () => { client.abort(); };
  }, [round]);
  const { report, time, error } = result;
  return (
    <>
      <PageHeader title="Doctor" description="Checks the servers, the network between them, and the cluster's settings.">
        <button type="button" disabled={!report && !error} onClick={() => { setRound(round + 1); }}>Check again</button>
      </PageHeader>
      {report && time ? <Report report={report} time={time} /> : error ? <ErrorNotice error={error} /> : <Loading />}
    </>
  );
}
