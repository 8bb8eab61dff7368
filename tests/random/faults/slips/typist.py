"""An operator who types the manual's commands, and slips. After each command, one plain start must repair the cluster.

Only a restore of a file or of a named time may remove acknowledged writes, and only all that came after its state. A
backup has the state that it reports. No command on a copy of the folder touches the original's processes.
"""

import random
import re
import shutil
import subprocess
import time
from collections.abc import Callable
from datetime import datetime
from functools import partial

from cluster.ports import pick_base
from faults.clock_kinds import with_variables
from faults.slips.sites import Machines, Native
from faults.slips.writes import Mark, Writes, describe, keys_in
from support.fake_clock import FakeClock, library

CLOCK_AHEAD_SECONDS = 25  # The archive has a round every 20 s.
LINES_BEFORE_CTRL_C_MAX = 6


def is_restore(line: str) -> bool:
    return "backup" not in line and bool(re.search("restore|--at", line))


def with_one_option_fewer(line: str) -> list[str]:
    """Without --cluster or --docker, it would be another program."""
    options = re.findall(r" --(?!cluster|docker)[\w-]+(?: [^- ]\S*)?", line)
    return [line.replace(option, "") for option in options]


class Typist:
    def __init__(self, site: Native, writes: Writes, seed: int) -> None:
        self.site, self.writes, self.random = site, writes, random.Random(seed)
        self.marks: dict[str, Mark] = {}  # by the word that names them: a file or a time
        self.violations: list[str] = []
        self.typed = 0

    def slips(self) -> dict[str, Callable[[], None]]:
        lines = [line for line in self.site.commands() if "--wipe" not in line]
        shorter = [short for line in lines for short in with_one_option_fewer(line) if short not in lines]
        found = {f"twice: {line}": partial(self.twice, line) for line in lines}
        found |= {f"an option fewer: {line}": partial(self.once, line) for line in shorter}
        found |= {f"Ctrl-C: {line}": partial(self.interrupted, line) for line in lines if "--help" not in line}
        if not isinstance(self.site, Machines):  # No command of a machine can name another folder.
            found["all commands on a copy"] = self.on_a_copy
        if type(self.site) is Native:
            found["a drill after the primary was killed"] = self.after_a_crash
            found |= {"a drill after a wrong clock": self.after_a_wrong_clock} if library() else {}
        return found

    def once(self, line: str) -> None:
        self.type(self.filled(line))

    def twice(self, line: str) -> None:
        self.type(line := self.filled(line))
        self.type(line)

    def interrupted(self, line: str) -> None:
        line = self.filled(line)
        if is_restore(line):  # Then the queue has writes with a 202.
            self.site.stop_workers()
            self.writes.await_more()
        elif line == self.site.start:  # Otherwise it has nothing to do.
            self.site.succeeds(self.site.stop)
        # Most steps are short, so most delays are.
        self.type(line, (self.random.randint(0, LINES_BEFORE_CTRL_C_MAX), round(3 * self.random.random() ** 4, 2)))

    def on_a_copy(self) -> None:
        lines = [self.filled(line) for line in self.site.commands()]
        copy, before = self.site.folder / "elsewhere" / self.site.data.name, self.site.processes()
        copy.parent.mkdir()
        # Files that a running server removes meanwhile do not matter.
        subprocess.run(["cp", "-a", self.site.data, copy], stderr=subprocess.DEVNULL, check=False, timeout=600)
        try:
            for line in sorted(lines, key=lambda line: ("--wipe" in line, self.random.random())):
                _, said = self.site.type(line, data=copy)
                self.typed += 1
                self.report(f"on a copy: {line}", ["it ended with a traceback"] * ("Traceback" in said), said)
                if self.site.processes() != before:
                    self.report(f"on a copy: {line}", ["it stopped or restarted parts of the original"], said)
                    break
        finally:
            self.site.type(self.site.stop, data=copy)
            shutil.rmtree(copy.parent)
        self.repair()
        self.report("on a copy", self.writes.judge())

    def after_a_crash(self) -> None:
        self.site.cluster.kill(self.site.cluster.patroni_primary().name)
        self.once(f"{self.site.start} --at now --backup $FILE")

    def after_a_wrong_clock(self) -> None:
        cluster, clock = self.site.cluster, FakeClock(self.site.folder / "clock")
        for node in cluster.tiers["sql"].servers:
            node.command = lambda usual=node.command: with_variables(usual(), clock.variables())
        cluster.stop("sql")
        cluster.start("sql")
        clock.set(60)
        time.sleep(CLOCK_AHEAD_SECONDS)
        clock.set(0)
        self.writes.await_more(200)
        self.report("a wrong clock", self.writes.judge())
        self.once(f"{self.site.start} --at now --backup $FILE")

    def filled(self, line: str) -> str:
        """Gives the line a new file, or a state that has later writes."""
        if "$AT" in line:
            at = time.time()
            self.marks[f"{at:.3f}"] = Mark(frozenset(self.writes.kept), at)
            line = line.replace("$AT", f"{at:.3f}")
        if "$FILE" in line:
            file = str(self.site.folder / f"{time.time_ns()}.dump")
            if "restore" in line:
                self.type(next(one for one in self.site.commands() if "backup $FILE" in one).replace("$FILE", file))
            line = line.replace("$FILE", file)
        if is_restore(line):
            self.writes.await_more()
            self.report("no command", self.writes.judge())
        return line.replace("$URL", self.site.archive).replace("9000", str(pick_base()))

    def repair(self) -> None:
        self.site.repair()
        self.writes.await_more()

    def type(self, line: str, interruption: tuple[int, float] | None = None) -> None:
        if is_restore(line):
            self.site.before_restore()
        before, begun = frozenset(self.writes.kept), time.time()
        code, said = self.site.type(line, interruption)
        self.typed, ended = self.typed + 1, time.time()
        what = line + f", Ctrl-C after (lines, seconds) {interruption}" * bool(interruption)
        print(f"    {what}: exit code {code} after {ended - begun:.0f} s; {said.strip()[-110:]!r}", flush=True)
        # Before its first line, Python may still be loading the command.
        found = ["it ended with a traceback"] * ("Traceback" in said and not (interruption and not interruption[0]))
        found += ["it took a whole archive for damaged"] * ("is damaged" in said)
        if stated := re.search(r"(?:Restored|has) the state of (\S+)", said):
            reached = datetime.fromisoformat(stated[1]).timestamp()
            before = frozenset(write for write in before if write.applied_by < reached)
        if code == 0 and (written := re.search(r"Wrote and checked (\S+)", said)):
            self.marks[written[1]], keys = Mark(before, ended), keys_in(self.site.folder / written[1])
            if lacking := {write for write in before if write.key not in keys}:
                found.append(f"its file lacks {describe(lacking)}")
        self.repair()
        mark = next((self.marks[word] for word in line.split() if word in self.marks), None)
        if mark and is_restore(line):
            found += self.writes.judge_restore(mark, ended, code == 0, undoes_queue="--at" in line)
        else:
            found += self.writes.judge()
        self.report(what, found, said)

    def report(self, what: str, found: list[str], said: str = "") -> None:
        for violation in found:
            self.violations.append(f"{what}: {violation}")
            print(f"  VIOLATION: {self.violations[-1]}\n{said[-2000:]}", flush=True)
