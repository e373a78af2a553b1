/** Draws averages and their peaks with uPlot, in the page's colors, with a dashed line at each mark. */
import uPlot from "uplot";

export interface Mark {
  /** Seconds since 1970. */
  readonly time: number;
  readonly label: string;
}

export interface PlotData {
  readonly times: number[];
  readonly values: (number | null)[];
  readonly peaks: (number | null)[];
  readonly marks: readonly Mark[];
}

export interface PlotOptions {
  readonly format: (value: number) => string;
  /** The axis reaches at least this value. */
  readonly least: number;
  /** Its steps are powers of two. */
  readonly binary: boolean;
  /** The index under the pointer. */
  readonly onHover: (index: number | undefined) => void;
  /** The index that was clicked. */
  readonly onSelect: (index: number) => void;
}

const FONT_PIXELS = 11;
const CLOCK = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
const DATE = new Intl.DateTimeFormat(undefined, { month: "short", day: "numeric" });
const SNAP_PIXELS = 3;
const POWERS_OF_TWO = Array.from({ length: 48 }, (_, i) => 2 ** i);
const TIME_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720, 1440, 2880, 7200, 10080, 21600].map((minutes) => minutes * 60);

function token(name: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(name);
}

function timeLabel(seconds: number): string {
  const time = new Date(seconds * 1000);
  return (time.getHours() || time.getMinutes() ? CLOCK : DATE).format(time);
}

/** A line cannot show a value between two gaps. */
function isolatedPoints(plot: uPlot, series: number): number[] {
  const values = Array.from(plot.data[series] ?? []);
  const isKnown = (index: number): boolean => typeof values[index] === "number";
  return [...values.keys()].filter((i) => isKnown(i) && !isKnown(i - 1) && !isKnown(i + 1));
}

/** A pixel can cover several intervals, so the pointer snaps to the highest peak near it. */
function snapToPeak(plot: uPlot, closest: number): number {
  const left = plot.cursor.left ?? 0;
  const peak = (index: number): number => plot.data[1]?.[index] ?? -1;

  let best = closest;
  for (let i = plot.posToIdx(left - SNAP_PIXELS); i <= plot.posToIdx(left + SNAP_PIXELS); i++) {
    if (peak(i) > peak(best)) best = i;
  }
  return best;
}

function pointedIndex(plot: uPlot): number | undefined {
  const { idx } = plot.cursor;
  return typeof idx === "number" ? snapToPeak(plot, idx) : undefined;
}

function drawMarks(plot: uPlot, marks: readonly Mark[]): void {
  const { ctx, bbox } = plot;
  let labelEnd = -Infinity;
  ctx.save();
  ctx.strokeStyle = ctx.fillStyle = token("--dim");
  ctx.lineWidth = devicePixelRatio;
  ctx.setLineDash([3 * devicePixelRatio, 3 * devicePixelRatio]);
  ctx.font = `${FONT_PIXELS * devicePixelRatio}px ${token("--font")}`;
  ctx.textAlign = "center";
  ctx.textBaseline = "bottom";
  for (const { time, label } of marks) {
    const x = Math.round(plot.valToPos(time, "x", true));
    const half = ctx.measureText(label).width / 2;
    ctx.beginPath();
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
    if (x - half <= labelEnd) continue;
    ctx.fillText(label, x, bbox.top - 2);
    labelEnd = x + half + 4;
  }
  ctx.restore();
}

export function createPlot(box: HTMLElement, { format, least, binary, onHover, onSelect }: PlotOptions): { readonly show: (data: PlotData) => void; readonly destroy: () => void } {
  let marks: readonly Mark[] = [];
  const axis = { stroke: () => token("--dim"), font: `${FONT_PIXELS}px ${token("--font")}`, ticks: { show: false } };
  const points = { show: false, size: 4, filter: isolatedPoints };
  const plot = new uPlot({
    width: box.clientWidth, height: box.clientHeight, padding: [16, 24, 0, 0], legend: { show: false }, cursor: { y: false, drag: { x: false, y: false }, dataIdx: (self, _series, closest) => snapToPeak(self, closest) },
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(max * 1.15, least)] } },
    axes: [
      { ...axis, size: 24, space: 64, grid: { show: false }, incrs: TIME_STEPS, values: (_plot, times) => times.map(timeLabel) },
      { ...axis, size: 62, space: 26, grid: { stroke: () => token("--line"), width: 1 }, ...(binary && { incrs: POWERS_OF_TWO }), values: (_plot, values) => values.map(format) },
    ],
    series: [
      {},
      { stroke: () => `${token("--accent")}80`, width: 1, points },
      { stroke: () => token("--accent"), fill: () => `${token("--accent")}1f`, width: 1.5, points },
    ],
    hooks: { draw: [(self) => { drawMarks(self, marks); }], setCursor: [(self) => { onHover(pointedIndex(self)); }] },
  }, [[], [], []], box);
  plot.over.addEventListener("click", () => {
    const index = pointedIndex(plot);
    if (index !== undefined) onSelect(index);
  });
  const redraw = (): void => { plot.redraw(); };
  const resize = new ResizeObserver(() => { if (box.clientWidth) plot.setSize({ width: box.clientWidth, height: box.clientHeight }); });
  resize.observe(box);
  addEventListener("theme", redraw);
  return {
    show: (data) => {
      ({ marks } = data);
      plot.setData([data.times, data.peaks, data.values]);
    },
    destroy: () => {
      removeEventListener("theme", redraw);
      resize.disconnect();
      plot.destroy();
    },
  };
}
