"""Sweeps a system until its published bug shows, runs the control, and shrinks the failure. Prints a row of a table for each bug."""

import argparse
import json
import re
import resource
import signal
import subprocess
import sys
import tomllib
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from typing import NoReturn

HERE = Path(__file__).parent
# The exit codes of netsplit.
VERDICTS = {0: "passes", 1: "fails", 2: "unknown"}


@dataclass
class Bug:
    """A table of `bugs.toml`."""

    name: str
    address: str
    version: str
    system: str
    symptom: str
    control: list[str]
    harmless: list[str] = field(default_factory=list)
    made_for: str = "none"

    @property
    def file(self) -> Path:
        return HERE / "systems" / f"{self.system}.toml"


@dataclass
class Search:
    """What a sweep has cost and found."""

    seconds: float = 0
    scenarios: int = 0
    seed: int | None = None
    scenario: str = ""
    others: Counter[str] = field(default_factory=Counter)


def fail(message: str) -> NoReturn:
    print(f"error: {message}", file=sys.stderr)
    sys.exit(3)


def processor_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def search(netsplit: Path, bug: Bug, seconds: float, found: Search, log: Path) -> None:
    """Sweeps the next seeds on one thread, and interrupts the sweep at the first failure with the symptom."""
    found.seed, before, first = None, processor_seconds(), found.scenarios
    command: list[str | Path] = [netsplit, "sweep", bug.file, "--jobs=1", f"--minutes={seconds / 60}", f"--seeds={first}..1000000", "--json=-"]
    with log.open("w") as errors, subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors, text=True) as sweep:
        for line in sweep.stdout or ():
            if found.seed is not None:
                continue
            result = json.loads(line)
            found.scenarios += 1
            violated = result.get("violated", [])
            if any(re.search(bug.symptom, f"{name}: {text}", re.DOTALL) for name, text in violated):
                found.seed, found.scenario = result["seed"], result["scenario"]
            elif result["verdict"] != "holds":
                found.others[f"`{violated[0][0] if violated else result['verdict']}`"] += 1
            # After its last result a sweep would explain its other failures, which is no part of the search.
            if found.seed is not None or result["plan"].get("last"):
                sweep.send_signal(signal.SIGINT)
    if sweep.returncode not in VERDICTS or found.scenarios == first:
        fail(f"the sweep of {bug.file} has run no scenario, or has ended with an error:\n{log.read_text()}")
    found.seconds += processor_seconds() - before


def control(netsplit: Path, bug: Bug, failing: Path) -> str:
    if not bug.control and not bug.harmless:
        return "none"
    file, log, text = failing.with_name("control.toml"), failing.with_name("control.log"), failing.read_text()
    file.write_text(re.sub(bug.harmless[0], bug.harmless[1], text) if bug.harmless else text)
    command: list[str | Path] = [netsplit, "replay", file, *(f"--option={option}" for option in bug.control)]
    with log.open("w") as output:
        code = subprocess.run(command, stdout=output, stderr=subprocess.STDOUT, check=False).returncode
    return VERDICTS.get(code) or fail(log.read_text())


def shrunk(netsplit: Path, failing: Path, seconds: int) -> str:
    small = failing.with_name("shrunk.toml")
    command: list[str | Path] = [netsplit, "shrink", failing, "--jobs=1", f"--seconds={seconds}"]
    with failing.with_name("shrink.log").open("w") as errors:
        text = subprocess.run(command, stdout=subprocess.PIPE, stderr=errors, text=True, check=False).stdout
    if not text:
        return "not shrunk"
    small.write_text(text)
    before, after = (len(tomllib.loads(file.read_text()).get("fault", [])) for file in (failing, small))
    return f"{len(text.splitlines())} lines, {after} of {before} faults"


def measure(bug: Bug, arguments: argparse.Namespace) -> list[str]:
    netsplit, folder = arguments.netsplit, arguments.out / bug.name
    folder.mkdir(parents=True, exist_ok=True)
    found, failing, cells = Search(), folder / "failing.toml", None
    while cells is None and found.seconds < arguments.minutes * 60:
        search(netsplit, bug, arguments.minutes * 60 - found.seconds, found, folder / "sweep.log")
        if found.seed is None:
            continue
        failing.write_text(found.scenario)
        # A failure that the control shares is another bug with the same symptom.
        if (verdict := control(netsplit, bug, failing)) == "fails":
            found.others["of another bug, which the control has too"] += 1
        else:
            cells = [f"{found.seconds:.0f} s", str(found.scenarios), shrunk(netsplit, failing, arguments.shrink_seconds), verdict]
    cells = cells or [f"not in {found.seconds:.0f} s", str(found.scenarios), "", ""]
    others = ", ".join(f"{count} {name}" for name, count in found.others.most_common())
    return [f"[{bug.name}]({bug.address})", bug.version, *cells, bug.made_for, others]


def main() -> None:
    bugs = {name: Bug(name, **keys) for name, keys in tomllib.loads((HERE / "bugs.toml").read_text()).items()}
    parser = argparse.ArgumentParser(prog="benches/published/run", description=__doc__)
    parser.add_argument("netsplit", type=lambda path: Path(path).resolve(), help="the program, as a release build")
    parser.add_argument("bug", nargs="*", help=f"default: all, which are {', '.join(bugs)}")
    parser.add_argument("--minutes", type=float, default=15, help="processor time of the search for a bug; default: 15")
    parser.add_argument("--shrink-seconds", type=int, default=120, help="longest search for a smaller scenario; default: 120")
    parser.add_argument("--out", type=Path, default="target/published", help="folder for scenarios and logs; default: %(default)s")
    parser.add_argument("--dry-run", action="store_true", help=argparse.SUPPRESS)
    arguments = parser.parse_intermixed_args()
    if not arguments.netsplit.is_file():
        fail(f"{arguments.netsplit} is no file: `cargo build --release` makes target/release/netsplit")
    if unknown := [name for name in arguments.bug if name not in bugs]:
        fail(f"there is no bug {unknown[0]}: use one of {', '.join(bugs)}")
    if arguments.dry_run:
        return
    print("| bug | version | processor | scenarios | shrunk file | control | made for it | other results |\n|---|---|---:|---:|---|---|---|---|")
    for name in arguments.bug or bugs:
        print(f"| {' | '.join(measure(bugs[name], arguments))} |", flush=True)


if __name__ == "__main__":
    main()
