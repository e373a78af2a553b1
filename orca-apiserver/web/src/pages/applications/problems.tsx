/** What is wrong, as the API says it, with links to where it is explained. */
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Schema } from "../../api/types.js";
import { address } from "../../ui/address.js";
import { count } from "../../ui/format.js";
import { Words } from "../../ui/links.js";
import { Notice } from "../../ui/notice.js";
import { idOf } from "./service_table.js";

const SHOWN_AT_FIRST = 6;

function Problem({ text, status }: { readonly text: string; readonly status: Schema<"Status"> }): VNode {
  const [, before = "", subject = "", after = ""] = /^(.*?)([\w-]+\/[\w-]+|(?<=^|\bon |\bof )node [\w.-]*\w)(.*)$/s.exec(text) ?? [];
  const service = status.services.find((one) => idOf(one) === subject);
  const job = status.jobs.find((one) => idOf(one) === subject);
  const href = service ? address("service", service.project, service.name) : job ? address("job", job.project, job.name) : subject.startsWith("node ") && address("node", subject.slice("node ".length));
  return <li>{href && !before.includes("`") ? <>{before}<a href={href}>{subject}</a><Words text={after} /></> : <Words text={text} />}</li>;
}

/** A repository reports its failed build, and so does the service, with a link. */
function repeatsBuild(text: string, all: readonly string[]): boolean {
  const [, project, service] = /^commit \w+ of ([\w-]+) was not deployed: build \d+ of ([\w-]+) failed/.exec(text) ?? [];
  return all.some((other) => other.startsWith(`${project ?? ""}/${service ?? ""}: the newest commit failed to build`));
}

/** Nothing if all is well. */
export function Problems({ status }: { readonly status: Schema<"Status"> }): VNode | null {
  const [showsAll, setShowsAll] = useState(false);
  const all = [...new Set([...status.reasons, ...status.problems])].filter((text, _, texts) => !repeatsBuild(text, texts));
  if (status.well && !all.length) return null;
  const shown = showsAll || all.length <= SHOWN_AT_FIRST + 2 ? all : all.slice(0, SHOWN_AT_FIRST);
  return (
    <Notice tone={status.well ? "warning" : "bad"} title={all.length ? `${count(all.length, "problem needs", "problems need")} attention` : status.summary}>
      <ul class="problems">{shown.map((text) => <Problem key={text} text={text} status={status} />)}</ul>
      {shown.length < all.length && <button type="button" class="small" onClick={() => { setShowsAll(true); }}>Show all</button>}
    </Notice>
  );
}
