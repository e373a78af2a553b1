/** Draws series with uPlot, in the page's colors. */
import uPlot from "uplot";
import { h } from "./dom.js";
import type { Series } from "./usage.js";

const HEIGHT = 130;
const plots = new WeakMap<HTMLElement, readonly uPlot[]>();

function create(box: HTMLElement, series: Series): uPlot {
  const style = getComputedStyle(document.documentElement);
  const axis = { stroke: style.getPropertyValue("--dim"), grid: { stroke: style.getPropertyValue("--line"), width: 1 } };
  const figure = h("figure", { "aria-label": series.title }, h("figcaption", null, series.title));
  box.append(figure);
  const plot = new uPlot({
    width: 200, height: HEIGHT, legend: { show: false }, cursor: { show: false },
    scales: { y: { range: (_plot, _min, max) => [0, Math.max(max * 1.1, 0.01)] } },
    axes: [axis, { ...axis, size: 48 }],
    series: [{}, { stroke: style.getPropertyValue("--accent"), fill: style.getPropertyValue("--accent-soft"), width: 2 }],
  }, [series.times, series.values], figure);
  /* A figure has no width before it is shown. */
  new ResizeObserver(() => {
    const width = figure.clientWidth - 16;
    if (width > 0 && width !== plot.width) plot.setSize({ width, height: HEIGHT });
  }).observe(figure);
  return plot;
}

export function draw(box: HTMLElement, all: readonly Series[]): void {
  const known = plots.get(box);
  if (!known) {
    plots.set(box, all.map((series) => create(box, series)));
    return;
  }
  known.forEach((plot, i) => {
    const series = all[i];
    if (series) plot.setData([series.times, series.values]);
  });
}
