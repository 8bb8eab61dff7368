"""Writes the sections of bench/RESULTS.md. Each script owns one section and leaves the others as they are."""

import os
import re
import subprocess
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PAGE = ROOT / "bench/RESULTS.md"
# The test servers and the clusters run this program.
PROGRAM = Path(os.environ.get("ARMAZEM_BIN", ROOT / "build/release/bin/armazem"))


def hardware() -> str:
    """Describes the machine in a few words, for example '2 × AMD EPYC, 24 GiB of memory, Linux 6.1'."""
    model = re.search(r"model name\s*:\s*(.+)", Path("/proc/cpuinfo").read_text())
    processor = f"{os.cpu_count()} × {model[1].strip() if model else os.uname().machine}"
    memory = os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES") / 2**30
    kernel = ".".join(os.uname().release.split(".")[:2])
    return f"{processor}, {memory:.0f} GiB of memory, Linux {kernel}"


def version_of(program: Path | str) -> str:
    """Returns, say, 'Armazém 0.5.0'. A run of only the peers needs no program, so a missing one is no error."""
    try:
        done = subprocess.run([Path(program).absolute(), "--version"], capture_output=True, check=True, timeout=60)
    except FileNotFoundError:
        return "an unknown version"
    return f"Armazém {done.stdout.decode().split()[1]}"


def command_line(script: str, arguments: list[str]) -> str:
    """Shortens absolute paths to their last part, because the page is committed."""
    return " ".join([script, *(re.sub(r"(^|=)/(?:.*/)?", r"\1…/", argument) for argument in arguments)])


def section(title: str, command: str, body: str, program: Path | str = PROGRAM) -> str:
    """Puts heading, command, version and hardware above the figures. Headings in `body` begin with ###."""
    return f"## {title}\n\nMeasured by `{command}` with {version_of(program)} on {hardware()}.\n\n{body.strip()}\n"


def write(text: str, path: Path = PAGE) -> None:
    """Replaces the section that has the same heading as `text`, or appends it. Creates the file if necessary."""
    heading = text.partition("\n")[0]
    old = path.read_text("utf-8") if path.exists() else ""
    parts = [part.strip() for part in re.split(r"^(?=## )", old, flags=re.MULTILINE) if part.strip()]
    headings = [part.partition("\n")[0] for part in parts]
    place = headings.index(heading) if heading in headings else len(parts)
    parts[place : place + 1] = [text.strip()]
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("\n\n".join(parts) + "\n", "utf-8")
