"""The commands of the operator's pages, and a shell that runs them as they are written."""

import os
import re
import shlex
import subprocess

from cluster.ports import DEFAULT_BASE
from support.server import ROOT, binary, child_environment

PAGES = [
    *(
        ROOT / f"docs/operate/{name}.md"
        for name in ("server", "backup", "monitoring", "failures", "upgrading", "sizing")
    ),
    *(ROOT / f"docs/cluster/{name}.md" for name in ("cluster-operations", "scaling")),
    ROOT / "docs/reference/operations.md",
]
PROGRAMS = (
    r"armazem |\./|sudo |systemctl |journalctl|apt |cmake |curl |gdb |chronyc|certbot |dmesg|ulimit|git |docker "
    r"|redis-cli|rabbitmqctl|rabbitmq-[a-z]+ |patronictl|etcdctl|psql|pg_dump|pg_restore"
)
# What ./start.sh compares with the program to see whether it must build.
SOURCES = ("CMakeLists.txt", "CMakePresets.json", "cmake", "src", "web", "docs", "bench/load")


def commands():
    """Lines of shell blocks, statements of SQL blocks, and commands within the text."""
    text = "\n".join(page.read_text() for page in PAGES)
    found = []
    for kind, block in re.findall(r"^```(\w*)\n(.*?)^```$", text, re.MULTILINE | re.DOTALL):
        if kind == "sql":
            found += [f"{statement.strip()};" for statement in block.split(";") if statement.strip()]
        elif kind == "sh":
            found += [re.sub(r"\s+# .*", "", line) for line in block.splitlines() if line]
    prose = re.sub(r"^```.*?^```$", "", text, flags=re.MULTILINE | re.DOTALL)
    found += [span for span in re.findall(r"`([^`]+)`", prose) if re.match(PROGRAMS, span)]
    return list(dict.fromkeys(found))


def guide(start):
    """The command that is exactly this, or else the only one that begins with it."""
    matches = [start] if start in commands() else [command for command in commands() if command.startswith(start)]
    assert len(matches) == 1, f"the pages have {len(matches)} commands that begin with '{start}'"
    return matches[0]


class Shell:
    """Works in `folder`, which looks like a checkout whose program is built. So ./start.sh builds nothing."""

    def __init__(self, folder, settings=None):
        self.folder, self.settings = folder, settings
        for name in "start.sh", "stop.sh", "scripts":
            (folder / name).symlink_to(ROOT / name)
        for name in (*SOURCES, "build/release/bin"):
            (folder / name).mkdir(parents=True)
        (folder / "build/release/bin/armazem").symlink_to(binary())

    def line(self, command):
        """With the directory and the ports of the test's cluster."""
        if self.settings is None:
            return command
        data, base = shlex.quote(str(self.settings.data)), self.settings.ports.base
        command = re.sub(r"(?<=[: ])26\d{3}\b", lambda port: str(int(port[0]) - DEFAULT_BASE + base), command)
        command = command.replace("data-cluster", data)
        return f"{command} --data {data}" if command.startswith(("./start.sh", "./stop.sh")) else command

    def environment(self, command):
        path = os.pathsep.join([str(self.folder / "build/release/bin"), os.environ["PATH"]])
        of_scripts = {"ARMAZEM_SKIP_INSTALL": "1", "ARMAZEM_BIN": str(binary())} if command.startswith("./") else {}
        return child_environment({"PATH": path, "no_proxy": "*", **of_scripts})

    def run(self, command, **variables):
        """(exit code, everything that it printed)."""
        done = subprocess.run(
            ["bash", "-c", self.line(command)],
            cwd=self.folder,
            env={**self.environment(command), **variables},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=900,
            check=False,
        )
        return done.returncode, done.stdout

    def succeeds(self, command, **variables):
        code, text = self.run(command, **variables)
        assert code == 0, f"{command}\n{text}"
        return text

    def fails(self, command, **variables):
        code, text = self.run(command, **variables)
        assert code != 0 and "Traceback" not in text, f"{command}\n{text}"
        return text
