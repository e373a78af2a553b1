"""What the benchmarks share: their peers, medians, tables, CPU time of processes."""
import os
import shutil
import statistics

TICK = os.sysconf("SC_CLK_TCK")


def require(*programs):
    """Raises unless these peers are installed: a comparison without them says nothing."""
    if "/usr/sbin" not in os.environ["PATH"].split(":"):  # nginx, haproxy and rsyslogd are there, and only root has it in its PATH
        os.environ["PATH"] += ":/usr/sbin"
    missing = [program for program in programs if not shutil.which(program)]
    if missing:
        raise RuntimeError(f"not installed: {', '.join(missing)}; `deploy/local/deps bench` installs the peers")


def median(values):
    return statistics.median(values) if values else float("nan")


def quantile(values, q):
    values = sorted(values)
    return values[min(len(values) - 1, int(q * len(values)))] if values else float("nan")


def cpu_seconds(pid):
    """User and system time of a process so far."""
    with open(f"/proc/{pid}/stat") as f:
        fields = f.read().rsplit(")", 1)[1].split()
    return (int(fields[11]) + int(fields[12])) / TICK


def run_seconds(pid):
    """Time on a core of all threads that a process has now: in nanoseconds where ticks of 10 ms would be too coarse."""
    total = 0
    for thread in os.listdir(f"/proc/{pid}/task"):
        with open(f"/proc/{pid}/task/{thread}/schedstat") as f:
            total += int(f.read().split()[0])
    return total / 1e9


def sleeps(pid):
    """How often the threads of a process have waited so far."""
    total = 0
    for thread in os.listdir(f"/proc/{pid}/task"):
        with open(f"/proc/{pid}/task/{thread}/status") as f:
            total += next(int(line.split()[1]) for line in f if line.startswith("voluntary_ctxt_switches:"))
    return total


def pss_bytes(pid):
    with open(f"/proc/{pid}/smaps_rollup") as f:
        for line in f:
            if line.startswith("Pss:"):
                return int(line.split()[1]) * 1024
    return 0


def table(title, columns, rows):
    """Prints rows of text under a title, columns aligned."""
    widths = [max(len(str(r[i])) for r in [columns, *rows]) for i in range(len(columns))]
    print(f"\n{title}")
    for r in [columns, ["-" * w for w in widths], *rows]:
        print("  " + "  ".join(str(v).ljust(w) if i == 0 else str(v).rjust(w) for i, (v, w) in enumerate(zip(r, widths))))
