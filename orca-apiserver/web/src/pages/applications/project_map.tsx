/** Draws a project: domains lead to services, these to what they depend on and to their volumes. */
import type { VNode } from "preact";
import type { Schema } from "../../api/types.js";
import { address, serviceAddress } from "../../ui/address.js";
import { shownState, toneOf, type Tone } from "../../ui/badge.js";
import { readyCount } from "../../ui/format.js";
import { Icon, type IconName } from "../../ui/icon.js";
import { shortUrl } from "../../ui/links.js";
import { volumeAddress, volumeId, volumeName } from "../data/volume.js";
import { layOut, type Cell, type Edge } from "./map_layout.js";
import { currentVolumes, protectionOf, type Volume } from "./protection.js";
import { idOf, trouble } from "./service_table.js";

/** In pixels; a column is as wide as the page permits, and its box takes this share of it. */
const ROW = 72;
const BOX_HEIGHT = 56;
const COLUMN_MIN = 190;
const BOX_SHARE = 0.85;

interface Box {
  readonly kind: "Domain" | "Service" | "Job" | "Volume";
  readonly title: string;
  readonly state: string;
  readonly tone: Tone;
  readonly href: string;
  /** What needs it gets no answer. */
  readonly isDown?: boolean;
}

const ICONS: Readonly<Record<Box["kind"], IconName>> = { Domain: "globe", Service: "box", Job: "clock", Volume: "disk" };

function graphOf({ services, jobs }: Schema<"Status">, volumes: readonly Volume[]): { readonly boxes: ReadonlyMap<string, Box>; readonly edges: readonly Edge[] } {
  const boxes = new Map<string, Box>();
  const edges: Edge[] = [];
  for (const s of services) {
    const state = s.status === "running" ? readyCount(s.ready_replicas, s.replicas) : shownState(s.status, s.last_error).replaceAll("_", " ");
    const tone = trouble(s) === 1 ? "warning" : s.replicas || trouble(s) ? toneOf(s.status) : "neutral";
    boxes.set(idOf(s), { kind: "Service", title: s.name, state, tone, href: serviceAddress(idOf(s)), isDown: trouble(s) > 0 && !s.ready_replicas });
  }
  for (const job of jobs) boxes.set(idOf(job), { kind: "Job", title: job.name, state: job.status.replaceAll("_", " "), tone: toneOf(job.status), href: address("job", job.project, job.name) });
  for (const s of services) {
    for (const url of s.urls) {
      const [state, tone]: readonly [string, Tone] = s.ready_replicas ? [url.startsWith("https") ? "HTTPS" : "HTTP", "good"] : s.status === "asleep" ? ["wakes on request", "neutral"] : ["unavailable", trouble(s) ? "bad" : "neutral"];
      boxes.set(url, { kind: "Domain", title: shortUrl(url), state, tone, href: serviceAddress(idOf(s), "domains") });
      edges.push([url, idOf(s)]);
    }
    for (const name of s.depends_on) {
      const id = name.includes("/") ? name : `${s.project}/${name}`;
      const isForeign = !id.startsWith(`${s.project}/`);
      if (!boxes.has(id)) boxes.set(id, { kind: "Service", title: name, state: isForeign ? "in another project" : "does not exist", tone: isForeign ? "neutral" : "bad", href: serviceAddress(isForeign ? id : idOf(s)) });
      edges.push([idOf(s), id]);
    }
  }
  for (const one of [...services, ...jobs]) if (one.inherit && boxes.has(`${one.project}/${one.inherit}`)) edges.push([idOf(one), `${one.project}/${one.inherit}`]);
  for (const volume of currentVolumes(volumes)) {
    const id = volumeId(volume);
    const { tone, text } = protectionOf(volume, services);
    boxes.set(`volume ${id}`, { kind: "Volume", title: volumeName(volume), state: text, tone, href: volumeAddress(volume) });
    for (const name of [...volume.services, ...volume.jobs]) if (boxes.has(`${volume.project}/${name}`)) edges.push([`${volume.project}/${name}`, `volume ${id}`]);
  }
  return { boxes, edges };
}

/** x counts columns, y pixels. An edge keeps its row up to the last gap. */
function pathOf(from: Cell, to: Cell): string {
  const [y1, y2] = [from.row * ROW + BOX_HEIGHT / 2, to.row * ROW + BOX_HEIGHT / 2];
  const gap = 1 - BOX_SHARE;
  return `M${from.column + BOX_SHARE} ${y1}H${to.column - gap}C${to.column - gap / 3} ${y1} ${to.column - (gap * 2) / 3} ${y2} ${to.column} ${y2}`;
}

export function ProjectMap({ status, volumes }: { readonly status: Schema<"Status">; readonly volumes: readonly Volume[] }): VNode {
  const { boxes, edges } = graphOf(status, volumes);
  const { cells, columns, rows } = layOut([...boxes.keys()], edges);
  const width = columns - (1 - BOX_SHARE);
  const height = rows * ROW - (ROW - BOX_HEIGHT);
  const percent = (x: number): string => `${(x / width) * 100}%`;
  return (
    <div class="card map" role="group" aria-label="Project map">
      <div style={{ height: `${height}px`, minWidth: `${width * COLUMN_MIN}px` }}>
        <svg viewBox={`0 0 ${width} ${height}`} preserveAspectRatio="none" aria-hidden="true">
          {edges.map(([from, to]) => {
            const [start, end] = [cells.get(from), cells.get(to)];
            return start && end && <path key={`${from} ${to}`} d={pathOf(start, end)} class={boxes.get(to)?.isDown ? "broken" : undefined} />;
          })}
        </svg>
        {[...cells].map(([id, { column, row }]) => {
          const box = boxes.get(id);
          const next = edges.filter(([from]) => from === id).map(([, to]) => boxes.get(to)?.title);
          return box && (
            <a key={id} class={`map-box ${box.tone}`} href={box.href} title={`${box.kind} ${box.title}: ${box.state}`} style={{ left: percent(column), top: `${row * ROW}px`, width: percent(BOX_SHARE), height: `${BOX_HEIGHT}px` }}>
              <Icon name={ICONS[box.kind]} /><strong class="clipped"><span class="unseen">{box.kind} </span>{box.title}</strong>
              <span class="dot" /><span class="second dim clipped">{box.state}</span>
              {next.length > 0 && <span class="unseen">, connects to {next.join(", ")}</span>}
            </a>
          );
        })}
      </div>
    </div>
  );
}
