/** The result of a rehearsal, with its migrations and logs. */
import type { VNode } from "preact";
import type { Schema } from "../api/types.js";
import { plain } from "../pages/service/stream.js";
import { Badge } from "../ui/badge.js";
import { CodeBlock } from "../ui/code.js";
import { duration } from "../ui/format.js";
import { Words } from "../ui/links.js";
import { Notice } from "../ui/notice.js";

type Rehearsal = Schema<"Rehearsal">;
type Service = Rehearsal["services"][number];

const RESULTS = {
  running: { tone: "busy", title: "Rehearsing on a copy of production's data …" },
  passed: { tone: "good", title: "The rehearsal passed" },
  failed: { tone: "bad", title: "The rehearsal failed" },
  could_not_rehearse: { tone: "warning", title: "Could not rehearse" },
} as const;

function exactDuration(ms: number): string {
  return ms < 60000 ? `${(ms / 1000).toFixed(1)} s` : `${Math.floor(ms / 60000)} min ${Math.floor(ms / 1000) % 60} s`;
}

function Log({ title, text, open }: { readonly title: string; readonly text: string | undefined; readonly open: boolean }): VNode | null {
  return text ? <details open={open}><summary>{title}</summary><CodeBlock text={plain(text).trimEnd()} /></details> : null;
}

function ServiceBadge({ service, hasFailed }: { readonly service: Service; readonly hasFailed: boolean }): VNode {
  if (hasFailed) return <Badge state="failed" />;
  if (!service.ready) return <Badge tone="neutral">not checked</Badge>;
  return <Badge state={service.job ? "succeeded" : "ready"} />;
}

function ServiceReport({ service, hasFailed }: { readonly service: Service; readonly hasFailed: boolean }): VNode {
  const { migration, smoke_test: smokeTest } = service;
  const facts = [
    service.changed ? "changed" : "dependency",
    migration && `${service.job ? "the job" : "the migration"} took ${exactDuration(migration.duration_ms)}`,
    smokeTest && `the smoke test ${smokeTest.passed ? "passed" : "did not pass"}`,
  ];
  return (
    <li class="stack tight">
      <div class="row"><strong>{service.service}</strong><ServiceBadge service={service} hasFailed={hasFailed} /><span class="dim">{facts.filter(Boolean).join(" · ")}</span></div>
      <Log title="Migration log" text={migration?.log} open={hasFailed} />
      <Log title="Smoke test log" text={smokeTest?.log} open={hasFailed} />
      <Log title="Service log" text={service.log} open={hasFailed} />
    </li>
  );
}

export function RehearsalReport({ operation, rehearsal }: { readonly operation: Schema<"Operation">; readonly rehearsal: Rehearsal }): VNode {
  const { result, data_time: time, data_age_ms: age, notes, services } = rehearsal;
  const { tone, title } = RESULTS[result];
  const step = operation.steps.find(({ state, detail }) => state === "running" && detail);
  const failed = operation.steps.filter(({ state }) => state === "failed").map(({ subject }) => subject);
  return (
    <div class="stack">
      <div role="status">
        <Notice tone={tone} title={operation.state === "cancelled" ? "The rehearsal was canceled" : title}>
          {step && <p>{step.subject}: {step.detail}</p>}
          {operation.error && <p><Words text={operation.error.replace(/^(could not rehearse|(the )?rehearsal failed): /, "")} /></p>}
          {time && <p>The data was copied on {new Date(time).toLocaleString()}{age !== undefined && `, and was ${duration(age / 1000)} old at the end`}.</p>}
          {notes.map((note) => <p key={note}>Note: <Words text={note} /></p>)}
        </Notice>
      </div>
      {result !== "running" && services.length > 0 && (
        <ul class="plan-changes">{services.map((one) => <ServiceReport key={one.service} service={one} hasFailed={failed.includes(one.service)} />)}</ul>
      )}
    </div>
  );
}
