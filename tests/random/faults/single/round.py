"""What one seed does to a new server. Each lane is a thread that draws one action after another, so they overlap."""

import contextlib
import itertools
import subprocess
import threading
import time
from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path
from random import Random

import pytest

from faults.recovery import patience
from faults.single import accidents, loads
from faults.single.jobs import Jobs
from faults.single.machine import Machine
from faults.single.traffic import Traffic
from support.wait import Deadline

Action = Callable[[Traffic, Random], None]

WAITING = "armazem_memory_waiting_requests"
CHARGES = ("armazem_http_inflight_body_bytes", "armazem_http_held_answer_bytes", "armazem_memory_command_bytes")
# This is longer than a client stalls, and shorter than the timeouts with which the server would end a deadlock.
STANDSTILL_SECONDS = 25
LONGEST_COMMAND_SECONDS = 120


class Round:
    def __init__(self, seed: int, machine: Machine, folder: Path, stack: contextlib.ExitStack) -> None:
        self.violations: list[str] = []
        self.counts: Counter[str] = Counter()
        self._seed = seed
        self._has_outages = seed % 2 == 0
        self._begun = time.monotonic()
        self._events = folder / "events.log"
        self._over = threading.Event()
        self._lanes: list[threading.Thread] = []
        self._machine = machine
        self._traffic = Traffic(self._machine)
        self._clients = stack.enter_context(contextlib.ExitStack())
        self.jobs = Jobs(self._machine, folder, self._clients, Random(seed), self._has_outages)

    def run(self, seconds: float) -> None:
        try:
            self.jobs.await_workers()
            self._start_lanes()
            self._watch_lanes(time.monotonic() + seconds)
            self._note("the faults are over")
            self.jobs.finish()
            self._clients.close()
            self._await_no_charges()
            self._machine.server.stop()
        except (AssertionError, OSError) as error:
            self._violate(str(error))
            self._note("the sockets:\n" + subprocess.check_output(["ss", "--tcp", "-nom"], text=True))
        finally:
            self._end_lanes()

    def _note(self, event: str) -> str:
        line = f"{time.strftime('%T')} {time.monotonic() - self._begun:5.1f} s  {event}"
        with self._events.open("a") as events:
            print(line, file=events)
        return line

    def _violate(self, what: str) -> None:
        self.violations.append(self._note(what))

    def _start_lanes(self) -> None:
        def worker_restart(_traffic: Traffic, random: Random) -> None:
            self.jobs.restart_a_worker(random)

        # The number is the longest pause before an action, in seconds.
        lanes: list[tuple[Sequence[Action], float]] = [
            (loads.LOADS, 1),
            (loads.LOADS, 1),
            ([loads.subscribers], 4),
            ([accidents.vanishing_clients, accidents.stalling_uploads], 6),
            ([accidents.full_disk, accidents.no_byte_left] if self._has_outages else [accidents.full_disk], 15),
            ([accidents.slow_syncs], 25),
            ([worker_restart], 20),
        ]
        if self._has_outages:
            lanes.append(([accidents.kill_9], 25))
        for number, (actions, pause) in enumerate(lanes):
            random = Random(f"{self._seed}/{number}")
            self._lanes.append(threading.Thread(target=self._run_lane, args=(actions, pause, random), daemon=True))
            self._lanes[-1].start()

    def _run_lane(self, actions: Sequence[Action], pause: float, random: Random) -> None:
        for action in itertools.cycle(random.sample(actions, len(actions))):
            if self._over.wait(random.uniform(pause / 5, pause)):
                return
            name, epoch = action.__name__, self._machine.epoch
            self._note(f"{name} begins")
            try:
                action(self._traffic, Random(random.random()))
                self.counts[name] += 1
            except pytest.skip.Exception as reason:
                print(f"not possible here: {name}: {reason}", flush=True)
            except Exception as error:  # noqa: BLE001 (whatever it is, the round has failed)
                if not (isinstance(error, OSError) and self._machine.was_killed_since(epoch)):
                    self._violate(f"{name}: {error!r}")
            self._note(f"{name} ends")

    def _watch_lanes(self, end: float) -> None:
        random = Random(self._seed)
        excused_at = self._traffic.moved_at = time.monotonic()
        while any(lane.is_alive() for lane in self._lanes):
            time.sleep(0.15)
            now = time.monotonic()
            if now < end:
                self.jobs.order(random)
            else:
                self._over.set()
            self._machine.assert_runs()
            if self._machine.is_full or self._machine.alive.locked():
                excused_at = now
            self._judge_silence((now - max(excused_at, self._traffic.moved_at)) / patience())

    def _judge_silence(self, seconds: float) -> None:
        if seconds < STANDSTILL_SECONDS:
            return
        with self._machine.alive:
            gauges = self._machine.gauges(WAITING, *CHARGES)
        may_compute = gauges[WAITING] == 0 and seconds < LONGEST_COMMAND_SECONDS
        assert may_compute, f"standstill: no large request has moved for {seconds:.0f} s: {gauges}"

    def _await_no_charges(self) -> None:
        deadline = Deadline(STANDSTILL_SECONDS)
        while any((gauges := self._machine.gauges(WAITING, *CHARGES)).values()):
            assert not deadline.passed(), f"memory is still charged after all clients have gone: {gauges}"
            time.sleep(0.2)

    def _end_lanes(self) -> None:
        """The end of the server frees those that hang."""
        self._over.set()
        while any(lane.is_alive() for lane in self._lanes):
            self._machine.kill()
            time.sleep(0.2)
