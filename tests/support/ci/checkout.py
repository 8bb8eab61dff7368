"""A repository with the real test.sh and scripts/release.sh, in which a test chooses the steps. Nothing is built."""

import os
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

from support.server import ROOT

COPIED = "test.sh", "scripts/options.sh", "scripts/packages.sh", "scripts/release.sh", "scripts/source_copy.sh"
COPIED += ".gitignore", *(f"tests/support/ci/{name}.sh" for name in ("commands", "runner", "steps"))
COMMIT = "git add -A && git -c user.name=a -c user.email=a@example.org commit -qm change --allow-empty"


@dataclass
class Outcome:
    code: int
    lines: list[str]
    begun: list[str]


class Checkout:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        for name in COPIED:
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, folder / name)
        self.program("cmake", "true")
        self.shell("git init -q")

    def program(self, name: str, script: str) -> None:
        """It stands in for the program of this name."""
        file = self.folder / "build/programs" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(f"#!/bin/sh\n{script}\n")
        file.chmod(0o755)

    def plan(self, **steps: str) -> None:
        """Both plans get these steps. The step `a_b` is b of the folder a."""
        names = " ".join(name.replace("_", "/") for name in steps)
        with (self.folder / "tests/support/ci/steps.sh").open("a") as file:
            file.writelines(f"steps_of_{plan}=({names})\n" for plan in ("ci", "all"))
            file.writelines(f"step_{name}() {{ echo {name} >>build/begun; {steps[name]}; }}\n" for name in steps)
        self.shell(COMMIT)

    def shell(self, command: str) -> None:
        subprocess.run(command, shell=True, cwd=self.folder, check=True, timeout=60)

    def run(self, command: str) -> Outcome:
        (begun := self.folder / "build/begun").write_text("")
        variables = {"HOME": str(self.folder / "build"), "ARMAZEM_SKIP_INSTALL": "1"}
        done = subprocess.run(
            ["bash", "-c", command],
            cwd=self.folder,
            env=variables | {"PATH": f"{self.folder}/build/programs:{os.environ['PATH']}"},
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
            timeout=300,
            check=False,
        )
        print(done.stdout)
        return Outcome(done.returncode, done.stdout.splitlines(), begun.read_text().split())
