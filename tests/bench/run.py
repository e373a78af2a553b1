#!/usr/bin/env -S sh -c 'exec "$(dirname "$0")/../python" -B "$0" "$@"'
"""`make bench`: every figure of the README in one run; tables to the terminal, JSON to build/bench/results.json. Names on the command line choose."""
import importlib
import json
import os
import pathlib
import platform
import subprocess
import sys
import time
import traceback

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parents[1]
sys.path[:0] = [str(HERE), str(HERE / "data"), str(HERE / "proxy"), str(ROOT / "tests/lib")]
from rounds import print_targets  # noqa: E402

BENCHES = ["deploy", "rollout", "sync", "compose", "handover", "push", "repository", "build", "image_push", "api", "proxy", "tls", "h2", "proxy_counts", "fairness", "ports", "store", "masters", "logs", "log_viewers", "log_history", "forwarding", "exec", "volume_move", "checkpoint", "rehearsal", "backup", "upgrade", "network", "service_address", "power_cut", "database", "gossip", "wasm", "web", "scale", "placement", "footprint"]


def main():
    os.chdir(ROOT)
    own_image = "ORCA_TEST_IMAGE" not in os.environ
    os.environ.setdefault("ORCA_TEST_IMAGE", f"orca-test/bench:run-{os.getpid()}")
    subprocess.run(["tests/run", "prepare"], check=True)
    chosen = sys.argv[1:] or BENCHES
    results = {"machine": {"cores": os.cpu_count(), "kernel": platform.release(), "arch": platform.machine()}}
    failed, began = [], time.monotonic()
    for name in chosen:
        try:
            results[name] = importlib.import_module(f"bench_{name}").main()
        except Exception:  # one bench that fails must not take the others' figures along
            failed.append(name)
            print(f"bench {name} failed:\n{traceback.format_exc()}", file=sys.stderr)
    if targets := [target for result in results.values() if isinstance(result, dict) for target in result.get("targets", [])]:
        print_targets(targets)
    if own_image:
        subprocess.run(["docker", "image", "rm", os.environ["ORCA_TEST_IMAGE"]], stdout=subprocess.DEVNULL, check=False)
    out = ROOT / "build/bench/results.json"
    out.parent.mkdir(parents=True, exist_ok=True)
    out.write_text(json.dumps(results, indent=2) + "\n")
    print(f"\nJSON: {out.relative_to(ROOT)} (after {time.monotonic() - began:.0f} s)")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
