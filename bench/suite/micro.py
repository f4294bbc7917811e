"""The micro cases: programs on Google Benchmark."""

import itertools
import json
import re
import subprocess
import sys

from console import say
from results import Failed

# Other programs named *_bench have commands of their own, and would run whole when asked for a list.
PROGRAMS = ("cluster/quern_cluster_bench", "runtime/quern_codec_bench", "runtime/quern_runtime_bench")


def programs(folder):
    return [folder / name for name in PROGRAMS if (folder / name).is_file()]


def cases(folder):
    """(program, [names])"""
    found = []
    for program in programs(folder):
        listing = subprocess.run([program, "--benchmark_list_tests"], capture_output=True, text=True, timeout=60)
        names = [_short(name) for name in itertools.takewhile(str.strip, listing.stdout.splitlines())]
        if names:
            found.append((program, list(dict.fromkeys(names))))
    return found


def _short(name):
    """Without how it was measured: "tell/from a thread/process_time/real_time"."""
    return re.sub(r"(/(process_time|real_time|iterations:\d+|repeats:\d+|threads:\d+|manual_time))+$", "", name)


def run(program, names, quick, folder):
    """Runs the cases, and returns [{"name", "values"}] with the nanoseconds of each run."""
    say(f"==> {program.name}")
    output = folder / f"{program.name}.json"
    options = ["--benchmark_repetitions=1", "--benchmark_min_time=0.05"] if quick else ["--benchmark_repetitions=5", "--benchmark_min_time=0.2"]
    pattern = "|".join(re.sub(r"([.^$*+?()\[\]{}|\\])", r"\\\1", name) for name in names)
    command = [program, *options, f"--benchmark_filter=^({pattern})(/|$)", f"--benchmark_out={output}", "--benchmark_out_format=json"]
    if code := subprocess.run(command, stdin=subprocess.DEVNULL, stdout=sys.stderr, check=False).returncode:
        raise Failed(f"{program.name} has ended with code {code}")
    samples: dict[str, list] = {}
    for case in json.loads(output.read_text())["benchmarks"]:
        if case.get("run_type") == "iteration" and not case.get("error_occurred"):
            scale = {"ns": 1, "us": 1e3, "ms": 1e6, "s": 1e9}[case["time_unit"]]
            samples.setdefault(_short(case["run_name"]), []).append(case["real_time"] * scale)
    return [{"name": name, "values": values} for name, values in samples.items()]
