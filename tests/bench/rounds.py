"""Comparisons on a noisy machine: rounds in which the contestants take short turns, the ratio within each round, and the targets that the ratios must meet."""
import collections
import contextlib
import math
import os
import signal
import statistics
import subprocess
import time

from figures import table

CONFIDENCE = 0.95
TURN_SECONDS = 0.04
ROUND_SECONDS_MAX = 120


def take_turns(commands):
    """Runs {name: argv} to completion, and returns {name: output}. Only one command runs at a time, for TURN_SECONDS, while the others are stopped.
    The speed of a shared machine changes from second to second, and such short turns expose all commands to the same changes."""
    processes, outputs = {}, {}
    waiting = collections.deque(commands)
    deadline = time.monotonic() + ROUND_SECONDS_MAX
    with contextlib.ExitStack() as cleanup:
        while waiting:
            if time.monotonic() > deadline:
                raise TimeoutError(f"the load of {', '.join(waiting)} did not finish within {ROUND_SECONDS_MAX} s")

            name = waiting.popleft()
            if name in processes:
                os.killpg(processes[name].pid, signal.SIGCONT)
            else:
                processes[name] = cleanup.enter_context(_process_group(commands[name]))

            process = processes[name]
            try:
                outputs[name], _ = process.communicate(timeout=TURN_SECONDS)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGSTOP)
                waiting.append(name)
            if process.returncode:
                raise RuntimeError(f"the load of {name} exited with status {process.returncode}: {outputs[name]}")
    return outputs


@contextlib.contextmanager
def _process_group(argv):
    with subprocess.Popen(list(map(str, argv)), stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, process_group=0) as process:
        try:
            yield process
        finally:
            if process.returncode is None:
                os.killpg(process.pid, signal.SIGKILL)


def interleave(contestants, rounds, measure):
    """Returns {name: [figures, ...]}. measure(contestants) runs one round and returns {name: figures}. The order rotates, so that no contestant always
    runs first. A first round warms up and is dropped."""
    order = collections.deque(contestants)
    results = []
    for _ in range(rounds + 1):
        results.append(measure({name: contestants[name] for name in order}))
        order.rotate()
    return {name: [result[name] for result in results[1:]] for name in contestants}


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
