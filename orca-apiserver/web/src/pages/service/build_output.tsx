/** The output of a build, live while it runs. */
import type { VNode } from "preact";
import { urlOf } from "../../api/client.js";
import { Notice } from "../../ui/notice.js";
import { Output, plain, useStream } from "./stream.js";

const PIECES_MAX = 2000;

/** A build that runs is not well yet, unlike a service. */
export function buildState(state: string): string {
  return state === "running" ? "building" : state;
}

function parse(name: string, data: unknown): string | undefined {
  return name === "output" ? plain((data as { readonly text: string }).text) : undefined;
}

export function BuildOutput({ project, name, build }: { readonly project: string; readonly name: string; readonly build: number }): VNode {
  const { items, state, error } = useStream(urlOf("GET", "/services/{name}/build-output", { name, project, build, follow: true }), { parse, max: PIECES_MAX, endless: false });
  return (
    <>
      {error && <Notice tone="bad" alert>{error}</Notice>}
      <Output label={`Logs for build ${build}`} short><div class="log-line">{items.join("") || <span class="dim">{state === "ended" ? "No output." : "Waiting for output…"}</span>}</div></Output>
    </>
  );
}
