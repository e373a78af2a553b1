/** Draws one series with uPlot, in the page's colors, with a dashed line at each mark. */
import uPlot from "uplot";

export interface Mark {
  /** Seconds since 1970. */
  readonly time: number;
  readonly label: string;
}

export interface PlotData {
  readonly times: number[];
  readonly values: (number | null)[];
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
}

const FONT_PIXELS = 11;
const CLOCK = new Intl.DateTimeFormat(undefined, { hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
const POWERS_OF_TWO = Array.from({ length: 48 }, (_, i) => 2 ** i);
const TIME_STEPS = [1, 2, 5, 10, 15, 30, 60, 120, 180, 360, 720].map((minutes) => minutes * 60);

function token(name: string): string {
  return getComputedStyle(document.documentElement).getPropertyValue(name);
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

export function createPlot(box: HTMLElement, { format, least, binary, onHover }: PlotOptions): { readonly show: (data: PlotData) => void; readonly destroy: () => void } {
  let marks: readonly Mark[] = [];
  const axis = { stroke: () => token("--dim"), font: `${FONT_PIXELS}px ${token("--font")}`, ticks: { show: false } };
  const plot = new uPlot({
    width: box.clientWidth, height: box.clientHeight, padding: [16, 24, 0, 0], legend: { show: false }, cursor: { y: false, drag: { x: false, y: false } },
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(max * 1.15, least)] } },
    axes: [
      { ...axis, size: 24, space: 64, grid: { show: false }, incrs: TIME_STEPS, values: (_plot, times) => times.map((time) => CLOCK.format(time * 1000)) },
      { ...axis, size: 62, space: 26, grid: { stroke: () => token("--line"), width: 1 }, ...(binary && { incrs: POWERS_OF_TWO }), values: (_plot, values) => values.map(format) },
    ],
    series: [{}, { stroke: () => token("--accent"), fill: () => `${token("--accent")}1f`, width: 1.5, points: { show: false } }],
    hooks: { draw: [(self) => { drawMarks(self, marks); }], setCursor: [(self) => { onHover(self.cursor.idx ?? undefined); }] },
  }, [[], []], box);
  const redraw = (): void => { plot.redraw(); };
  const resize = new ResizeObserver(() => { if (box.clientWidth) plot.setSize({ width: box.clientWidth, height: box.clientHeight }); });
  resize.observe(box);
  addEventListener("theme", redraw);
  return {
    show: (data) => {
      ({ marks } = data);
      plot.setData([data.times, data.values]);
    },
    destroy: () => {
      removeEventListener("theme", redraw);
      resize.disconnect();
      plot.destroy();
    },
  };
}
