"""Comparisons on a noisy machine: many short interleaved rounds, the ratio within each round, and the targets that the ratios must meet."""
import collections
import math
import statistics

from figures import table

CONFIDENCE = 0.95


def interleave(contestants, rounds, measure):
    """Returns {name: [measure(contestant), ...]}. The order rotates, so that no contestant always runs first. A first round warms up and is dropped."""
    samples = {name: [] for name in contestants}
    order = collections.deque(contestants)
    for _ in range(rounds + 1):
        for name in order:
            samples[name].append(measure(contestants[name]))
        order.rotate()
    return {name: runs[1:] for name, runs in samples.items()}


def spread(values):
    """The median and its 95% confidence interval, which assumes no distribution. With fewer than 6 values, the interval is their range."""
    values = sorted(values)
    count = len(values)
    skipped = 0
    while 2 * sum(math.comb(count, k) for k in range(skipped + 2)) / 2 ** count <= 1 - CONFIDENCE:
        skipped += 1
    return {"median": statistics.median(values), "low": values[skipped], "high": values[-1 - skipped]}


def ratio(samples, name, baseline, key):
    """The spread of the per-round ratios, or None if either contestant did not run."""
    if name not in samples or baseline not in samples:
        return None
    return spread([ours[key] / theirs[key] for ours, theirs in zip(samples[name], samples[baseline])])


def ratio_to_best(samples, name, baselines, key):
    """The ratio to the baseline against which `name` does worst, or None if any contestant did not run."""
    ratios = [ratio(samples, name, baseline, key) for baseline in baselines]
    return max(ratios, key=lambda r: r["median"]) if all(ratios) else None


def medians(runs):
    return {key: statistics.median(run[key] for run in runs) for key in runs[0]}


def text(figure):
    if figure is None:
        return "-"
    if figure["low"] == figure["high"]:
        return f"{figure['median']:.2f}"
    return f"{figure['median']:.2f} ({figure['low']:.2f}-{figure['high']:.2f})"


def verdict(figure, limit):
    if figure is None:
        return "not measured"
    word = "met" if figure["median"] <= limit else "missed"
    return f"{word}, within noise" if figure["low"] <= limit < figure["high"] else word


def target(what, figure, limit):
    """figure: a spread, or None."""
    return {"what": what, "figure": figure, "limit": limit, "verdict": verdict(figure, limit)}


def print_targets(targets):
    table("Targets: median (95% confidence interval)", ["", "measured", "at most", ""],
          [[t["what"], text(t["figure"]), f"{t['limit']:.2f}", t["verdict"]] for t in targets])
