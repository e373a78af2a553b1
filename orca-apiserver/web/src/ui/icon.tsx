/** Line icons on a grid of 16 by 16, in the color of the text. They are decoration: the text beside them says the same. */
import type { VNode } from "preact";

const ring = (x: number, y: number, r: number): string => `M${x - r} ${y}a${r} ${r} 0 1 0 ${2 * r} 0a${r} ${r} 0 1 0 ${-2 * r} 0`;
const CIRCLE = ring(8, 8, 6);

const PATHS = {
  alert: "M8 2.2 14.3 13.3H1.7zM8 6.5v3M8 11.4v.1",
  archive: "M2 3h12v3H2zM3 6v7h10V6M6.5 8.7h3",
  arrow: "M3 8h10M9 4l4 4-4 4",
  bell: "M4 7a4 4 0 0 1 8 0v2.5l1.3 2H2.7L4 9.5zM6.7 13.7h2.6",
  box: "M8 1.8 13.5 4.8v6.4L8 14.2 2.5 11.2V4.8zM2.7 5 8 8l5.3-3M8 8v6",
  branch: `${ring(4.5, 3.5, 1.5)}${ring(4.5, 12.5, 1.5)}${ring(11.5, 5, 1.5)}M4.5 5v6M11.5 6.5c0 3-7 1.5-7 4.5`,
  chat: "M2.5 3h11v8H7.5l-3 2.5V11h-2z",
  check: "M3 8.5 6.5 12 13 4.5",
  chevron: "M6 3.5 10.5 8 6 12.5",
  clock: `${CIRCLE}M8 4.7V8l2.3 1.5`,
  close: "M4 4l8 8M12 4l-8 8",
  commit: `${ring(8, 8, 2.5)}M1.5 8h4M10.5 8h4`,
  copy: "M5.5 5.5h8v8h-8zM10.5 3.5v-1h-8v8h1",
  database: "M3 4c0-2.6 10-2.6 10 0s-10 2.6-10 0v8c0 2.6 10 2.6 10 0V4M3 8c0 2.6 10 2.6 10 0",
  disk: "M2 9l2-6h8l2 6v4H2zM2 9h12M11.4 11h.1",
  edit: "M2.5 13.5l.7-3.2 7.8-7.8 2.5 2.5-7.8 7.8zM9.5 4l2.5 2.5",
  external: "M7 3.5H3v9.5h9.5V9M9.5 2.5h4v4M13.5 2.5 7.5 8.5",
  file: "M3.5 2h6l3 3v9h-9zM9.5 2v3h3M6 8.5h4M6 11h4",
  folder: "M2 3.5h4.3l1.5 1.8H14V13H2z",
  gauge: "M3.4 13A6.2 6.2 0 1 1 12.6 13zM8 9.5l2.5-3.3",
  globe: `${CIRCLE}M2 8h12M8 2c-3.3 3-3.3 9 0 12 3.3-3 3.3-9 0-12`,
  good: `${CIRCLE}M5.4 8.2l1.9 1.9 3.4-3.9`,
  hook: "M9 1.8 3.5 9h4L7 14.2 12.5 7h-4z",
  info: `${CIRCLE}M8 7.5V11M8 5.2v.1`,
  key: `${ring(5, 11, 2.8)}M7 9l6.5-6.5M11.3 4.7l2 2`,
  layers: "M8 2l6 3.2-6 3.2-6-3.2zM2 8.2l6 3.2 6-3.2M2 11l6 3.2 6-3.2",
  list: "M5.5 4H14M5.5 8H14M5.5 12H14M2.3 4h.1M2.3 8h.1M2.3 12h.1",
  lock: "M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 0 1 5 0v2",
  menu: "M2.5 4h11M2.5 8h11M2.5 12h11",
  moon: "M13.5 9.6A5.8 5.8 0 1 1 6.4 2.5a5 5 0 0 0 7.1 7.1",
  play: "M4.5 2.8v10.4L13 8z",
  plus: "M8 3v10M3 8h10",
  pulse: "M1.5 8h3l2-5 3 10 2-5h3",
  screen: "M2 3h12v8H2zM5.5 13.7h5M8 11v2.7",
  search: `${ring(7, 7, 4.5)}M10.5 10.5 14 14`,
  server: "M2.5 2.5h11V7h-11zM2.5 9h11v4.5h-11zM5 4.75h.1M5 11.25h.1",
  shield: "M8 1.8 13 3.6V8c0 3-2 5-5 6.2C5 13 3 11 3 8V3.6zM6 8l1.5 1.5L10.2 6.5",
  sun: `${ring(8, 8, 2.6)}M8 1.5v1.2M8 13.3v1.2M1.5 8h1.2M13.3 8h1.2M3.4 3.4l.8.8M11.8 11.8l.8.8M3.4 12.6l.8-.8M11.8 4.2l.8-.8`,
  terminal: "M2 3h12v10H2zM4.7 6.2l2 1.8-2 1.8M8.5 10h2.7",
  tool: "M2 11.8l5-5a3.6 3.6 0 0 1 4.6-4.6L9.5 4.4l2.1 2.1 2.2-2.1A3.6 3.6 0 0 1 9.2 9l-5 5z",
  trash: "M2.5 4.3h11M6 4.3v-2h4v2M4 4.3l.6 9.4h6.8l.6-9.4",
  undo: "M5.5 2.5l-3 3 3 3M2.5 5.5h7a3.8 3.8 0 0 1 0 7.6H6",
  user: `${ring(8, 5.2, 2.7)}M2.8 14c.4-4.6 10-4.6 10.4 0`,
} as const;

export type IconName = keyof typeof PATHS;

export function Icon({ name }: { readonly name: IconName }): VNode {
  return <svg class="icon" viewBox="0 0 16 16" aria-hidden="true"><path d={PATHS[name]} /></svg>;
}
