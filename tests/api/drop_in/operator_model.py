"""An operator who does ordinary things to a volume in a random order, and what each start of the server owes them.

A start serves one true past state that is no older than what Redis would serve, or it stops with advice that works. It
asks nothing about a volume that nobody else has touched. It changes no neighbour's file, and deletes no unsaved write.
"""

import contextlib
import copy
import dataclasses
import os
import random
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

from support.redis_volume import Volume, send
from support.resp import RespConnection, encode
from support.server import STOP_SECONDS
from support.wait import until

# It has the numbers of its transactions. They grow with the time.
State = tuple[int, ...]
QUESTIONS_MAX = 3


@dataclasses.dataclass
class Knowledge:
    """It is what the model knows about a volume, so a backup takes it along."""

    store: set[State] = dataclasses.field(default_factory=set)  # A copy of a busy server may have one of several.
    is_saved: bool = True
    may_ask: bool = False
    may_be_torn: bool = False
    was_redis_6: bool = False
    declined: set[State] = dataclasses.field(default_factory=set)
    kept_stores: set[bytes] = dataclasses.field(default_factory=set)


def transaction(number: int) -> str:
    return f"MULTI; RPUSH history {number}; SET key-{number} 1; EXEC"


def state_of(redis: RespConnection) -> State:
    history = tuple(map(int, redis("LRANGE", "history", 0, -1)))
    assert sorted(int(key[4:]) for key in redis("KEYS", "key-*")) == list(history), "it serves half a transaction"
    return history


class Operator:
    def __init__(self, scratch: Path, seed: int) -> None:
        self.scratch, self.random = scratch, random.Random(seed)
        self.mishaps = random.Random(f"mishaps {seed}")  # Their own numbers leave the story of a seed as it is.
        self.volume = Volume(scratch)
        self.has_log = self.random.random() < 0.5
        self.flags = ("--appendonly", "yes" if self.has_log else "no")
        logs = ["cache.aof", "appendonly.aof.cache", *([] if self.has_log else ["appendonly.aof"])]
        self.log_of_neighbour = self.random.choice(logs)
        self.known = Knowledge()
        self.backups: list[tuple[Path, Knowledge]] = []
        self.true_states: set[State] = {()}
        self.clock = 0
        self.running = contextlib.ExitStack()
        self.redis: RespConnection | None = None
        self.files_of_neighbour: dict[Path, bytes] = {}
        self.story: list[str] = []

    def run(self, starts: int) -> None:
        while_running = [self.write, self.write, self.write, self.save, self.save, self.back_up, self.back_up_slowly]
        with self.running:
            for _ in range(starts):
                while_stopped = [self.back_up, self.visit, self.neighbour]
                while_stopped += [self.visit_of_redis_6] if self.has_log else []
                while_stopped += (
                    [self.unpack, self.unpack, self.put_dump_back, self.put_dump_back] if self.backups else []
                )
                steps = [*self.random.choices(while_stopped, k=self.random.randrange(3)), self.start]
                steps += self.random.choices(while_running, k=self.random.randrange(5))
                steps.append(self.random.choice([self.stop, self.kill]))
                if self.mishaps.random() < 0.15:
                    steps[-1] = self.kill_a_save
                if self.has_log and self.mishaps.random() < 0.25:
                    steps.append(self.forget_appendonly)
                for step in steps:
                    self.story.append(step.__name__)
                    step()

    # ---- our server

    def start(self) -> None:
        known, answer = self.known, ""
        self.files_of_neighbour = self.read_neighbour()
        of_redis = self.what_redis_serves(known.was_redis_6) if known.may_ask else None
        files, old_store = self.volume.files_of_redis(), self.identities("armazem")
        for _ in range(QUESTIONS_MAX + 1):
            if self.try_start(answer):
                break
            assert known.may_ask, "it asks without a reason"
            assert self.volume.files_of_redis() == files, "a stop changes the files of Redis"
            answer = self.follow_advice()
            old_store &= self.identities("armazem")
        assert self.redis, "the advice does not work"

        served = state_of(self.redis)
        assert served in self.true_states, "it serves a state that never existed"
        is_loaded = self.identities("armazem") != old_store
        assert is_loaded or served in known.store, "it serves the store as of another time"
        assert not (is_loaded and old_store and answer.startswith("armazem")), "it ignores the answer"
        if is_loaded and not known.is_saved:
            assert answer, "it drops unsaved writes without a question"
            known.kept_stores |= old_store
        assert known.kept_stores <= self.identities("armazem.*"), "it deletes unsaved writes"
        if of_redis is not None and of_redis[-1:] > served[-1:]:
            assert answer or of_redis in known.declined, f"it serves {served}, and Redis would serve {of_redis}"
            known.declined.add(of_redis)
        known.store, known.is_saved, known.may_ask = {served}, known.is_saved or is_loaded, False
        known.may_be_torn = False

    def try_start(self, answer: str) -> bool:
        process = self.running.enter_context(self.volume.starting(*self.flags, ARMAZEM_KEEP=answer))
        until(lambda: "Ready to accept" in self.volume.log() or process.poll() is not None, 120, "the start", 0.005)
        if process.poll() is None:
            self.redis = self.running.enter_context(RespConnection(self.volume.address))
        else:
            self.running.close()
            assert process.returncode in (1, 2), "it crashes"
        return self.redis is not None

    def follow_advice(self) -> str:
        """Returns the value for ARMAZEM_KEEP."""
        said = self.volume.log()
        offers = re.findall(r"ARMAZEM_KEEP=(\w+-\d+)", said) + re.findall(r"run: (cd .*?\))", said)
        offers += [f"rm {path}" for path in re.findall(r"delete (/\S+/SYNCED)", said)]
        if not offers and "Restore the whole directory" in said and self.known.may_be_torn:
            assert not self.volume.dump.exists(), "it does not offer the dump"
            offers = ["rm -r armazem"]  # The copy of a busy server is all that there is.
        assert offers, "it stops without advice"
        chosen: str = self.random.choice(offers)
        self.story.append(f"({chosen})")
        if " " not in chosen:
            return chosen
        self.shell(chosen)
        return ""

    def write(self) -> None:
        assert self.redis
        self.known.store, self.known.is_saved = {self.add_transaction(self.redis)}, False

    def save(self) -> None:
        assert self.redis
        send(self.redis, "SAVE")
        self.known.is_saved = True

    def stop(self) -> None:
        self.volume.process.terminate()
        assert self.volume.process.wait(STOP_SECONDS) == 0
        logs = self.volume.path / "appendonly.aof", self.volume.path / "appendonlydir/appendonly.aof.manifest"
        leaves_old_log = "yes" not in self.flags and self.has_log and any(log.exists() for log in logs)
        self.known.is_saved |= (
            '"saved"' in self.volume.log().partition("saving before the stop")[2] and not leaves_old_log
        )
        self.kill()

    def kill(self) -> None:
        self.running.close()
        self.redis = None
        assert self.read_neighbour() == self.files_of_neighbour, "it changes the files of a neighbour"

    def kill_a_save(self) -> None:
        self.story.append(f"(sync {(number := self.mishaps.randrange(1, 30))})")
        self.volume.save_until_sync(number)
        self.known.is_saved = True
        self.kill()

    def forget_appendonly(self) -> None:
        flags, self.flags = self.flags, ("--appendonly", "no")
        self.start()
        if self.mishaps.random() < 0.5:
            self.write()
        if self.mishaps.random() < 0.5:
            assert self.redis
            send(self.redis, "SAVE")
            logs = self.volume.path / "appendonly.aof", self.volume.path / "appendonlydir/appendonly.aof.manifest"
            self.known.is_saved |= not any(log.exists() for log in logs)
        self.stop()
        self.flags = flags

    # ---- backups

    def back_up(self) -> None:
        """Even an idle server compacts its tables, so a file may vanish under the copy."""
        backup, known = self.scratch / f"backup-{len(self.backups)}", copy.deepcopy(self.known)
        before = sorted(os.listdir(self.volume.path / "armazem")) if self.redis else []
        self.shell(self.random.choice([f"cp -a . {backup} || :", f"mkdir {backup}; tar -c . | tar -xC {backup}"]))
        if self.redis and before != sorted(os.listdir(self.volume.path / "armazem")):
            known.may_ask = known.may_be_torn = True
        self.backups.append((backup, known))

    def back_up_slowly(self) -> None:
        """Like tar, it lists the files first, and the server works while it reads them."""
        backup, known = self.scratch / f"backup-{len(self.backups)}", copy.deepcopy(self.known)
        files = sorted(path.relative_to(self.volume.path) for path in self.volume.path.rglob("*") if path.is_file())
        self.random.shuffle(files)
        steps: list[Path | Callable[[], None]] = [*files]
        for step in self.write, self.random.choice([self.save, self.restart]), self.write:
            steps.insert(self.random.randrange(len(steps) + 1), step)
        for one in steps:
            if not isinstance(one, Path):
                one()
                known.store |= self.known.store
                continue
            (backup / one).parent.mkdir(parents=True, exist_ok=True)
            with contextlib.suppress(FileNotFoundError):
                shutil.copy2(self.volume.path / one, backup / one)
        known.is_saved = known.may_ask = known.may_be_torn = True
        self.backups.append((backup, known))

    def restart(self) -> None:
        self.kill()
        self.start()

    def unpack(self) -> None:
        backup, known = copy.deepcopy(self.random.choice(self.backups))
        if self.random.random() < 0.3:
            self.story.append("(into an empty folder)")
            self.shell("find . -mindepth 1 -delete")
        elif known.store:
            known.may_ask, known.kept_stores = True, set()
            if known.may_be_torn:
                known.store |= self.true_states  # It may know a log that it lacks. If that survives, it is replayed.
        else:
            known = dataclasses.replace(self.known, may_ask=True)
        self.story.append(f"({backup.name})")
        self.shell(self.random.choice([f"cp -a {backup}/. .", f"tar -cC {backup} . | tar -x"]))
        self.known = known
        # A file system may give the mark its old inode again. Then the other files look as if they were put back.
        mark, note = self.volume.path / "armazem/VOLUME-MARK", self.volume.path / "armazem/REDIS-FILES"
        known.may_ask |= mark.exists() and note.exists() and str(mark.stat().st_ino) in note.read_text().split()[:5]

    def put_dump_back(self) -> None:
        dumps = [backup / "dump.rdb" for backup, _ in self.backups if (backup / "dump.rdb").exists()]
        if dumps:
            shutil.copy(self.random.choice(dumps), self.volume.dump)
            self.known.may_ask = True

    # ---- real servers

    def visit(self) -> None:
        if self.what_redis_serves(False) is None:
            return
        # On a torn copy, Redis itself appends to a stray part of a log, and so makes a state that never existed.
        parts = {path.name for path in self.volume.path.glob("appendonlydir/*")}
        if self.known.may_be_torn and "appendonly.aof.1.incr.aof" in parts and "appendonly.aof.manifest" not in parts:
            return
        with self.volume.theirs(*self.flags) as redis:
            self.add_transaction(redis)
        self.known.may_ask, self.known.was_redis_6 = True, False

    def visit_of_redis_6(self) -> None:
        """It appends to one file, and knows nothing of the folder."""
        before = self.what_redis_serves(True)
        assert before is not None
        self.clock += 1
        with (self.volume.path / "appendonly.aof").open("ab") as log:
            log.writelines(encode(*command.split()) for command in transaction(self.clock).split(";"))
        self.true_states.add((*before, self.clock))
        self.known.may_ask = self.known.was_redis_6 = True

    def neighbour(self) -> None:
        names = ("--appendfilename", self.log_of_neighbour, "--dbfilename", "cache.rdb")
        self.volume.fill("INCR visits", "--appendonly", "yes", *names)
        self.known.may_ask |= not self.known.store

    def read_neighbour(self) -> dict[Path, bytes]:
        files = [
            *self.volume.path.glob(f"appendonlydir/{self.log_of_neighbour}.*"),
            *self.volume.path.glob("cache.rdb"),
        ]
        return {path: path.read_bytes() for path in files}

    def what_redis_serves(self, is_redis_6: bool) -> State | None:
        """Returns None if Redis does not start."""
        folder = self.scratch / "copy"
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        other = Volume(folder)
        ignored = shutil.ignore_patterns("*armazem*", *(["appendonlydir"] if is_redis_6 else []))
        shutil.copytree(self.volume.path, other.path, ignore=ignored, dirs_exist_ok=True)
        with other.their_start(*self.flags) as process:
            until(lambda: "Ready to accept" in other.log() or process.poll() is not None, 120, "Redis", 0.002)
            if process.poll() is not None:
                return None
            with RespConnection(other.address) as redis:
                return state_of(redis)

    # ---- helpers

    def add_transaction(self, redis: RespConnection) -> State:
        self.clock += 1
        send(redis, transaction(self.clock))
        self.true_states.add(state := state_of(redis))
        return state

    def identities(self, stores: str) -> set[bytes]:
        return {path.read_bytes() for path in self.volume.path.glob(f"{stores}/IDENTITY")}

    def shell(self, line: str) -> None:
        subprocess.run(["sh", "-ec", line], cwd=self.volume.path, check=True)
