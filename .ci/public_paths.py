#!/usr/bin/env python3
"""Prints every public path of the published packages of a checkout, hidden ones too: `.ci/public_paths.py CHECKOUT`.

`.ci/released` compiles a `use` line for each. It reads rustdoc's JSON, which is unstable, so the list of a release is made once
and committed.
"""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Json = dict[str, Any]


def document(checkout: Path) -> dict[str, Json]:
    """Returns rustdoc's description of each published crate, by its name."""
    command = ["cargo", "metadata", "--no-deps", "--format-version=1"]
    workspace = json.loads(subprocess.check_output(command, cwd=checkout))
    packages = [it["name"] for it in workspace["packages"] if it["publish"] is None]
    names = [package.replace("-", "_") for package in packages]
    flags = "--cfg madsim -Z unstable-options --output-format json --document-hidden-items"
    environment = os.environ | {"RUSTC_BOOTSTRAP": ",".join(names), "RUSTDOCFLAGS": flags}
    command = ["cargo", "doc", "--no-deps", "--lib", *(f"--package={it}" for it in packages)]
    subprocess.run(command, cwd=checkout, env=environment, check=True)
    folder = Path(workspace["target_directory"], "doc")
    return {name: json.loads((folder / f"{name}.json").read_text()) for name in names}


class Crates:
    """The items of several crates, with re-exports followed from one crate into another."""

    def __init__(self, crates: dict[str, Json]) -> None:
        self.crates = crates
        self.by_path = {
            (tuple(summary["path"]), summary["kind"]): (name, int(number))
            for name, crate in crates.items()
            for number, summary in crate["paths"].items()
            if summary["crate_id"] == 0
        }

    def find(self, crate: str, number: int | None) -> tuple[str, Json] | None:
        """Returns an item and the crate that defines it; nothing for an item of a dependency."""
        summary = self.crates[crate]["paths"].get(str(number))
        if summary is not None and summary["crate_id"] != 0:
            crate, number = self.by_path.get((tuple(summary["path"]), summary["kind"]), (crate, None))
        item = self.crates[crate]["index"].get(str(number))
        return None if item is None else (crate, item)

    def below(self, path: str, crate: str, parent: Json) -> Iterator[str]:
        """Yields the paths below a module or an enum."""
        inner = parent["inner"]
        numbers = inner.get("module", {}).get("items", []) + inner.get("enum", {}).get("variants", [])
        for number in numbers:
            item = self.crates[crate]["index"][str(number)]
            if "name: \"doc\"" in str(item["attrs"]):
                continue  # It exists only under `cfg(doc)`.
            name, target = item["name"], self.find(crate, number)
            if use := item["inner"].get("use"):
                name, target = (None if use["is_glob"] else use["name"]), self.find(crate, use["id"])
            child = path if name is None else f"{path}::{name}"
            if name not in (None, "_"):
                yield child
            if target is not None:
                yield from self.below(child, *target)


def main() -> None:
    crates = Crates(document(Path(sys.argv[1])))
    paths: set[str] = set()
    for name, crate in crates.crates.items():
        paths.update(crates.below(name, name, crate["index"][str(crate["root"])]))
    print("\n".join(sorted(paths)))


if __name__ == "__main__":
    main()
