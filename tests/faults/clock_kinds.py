"""The wall clock of running processes jumps ahead or back, and is then corrected. libfaketime does that."""

import contextlib
from pathlib import Path

from faults.kinds import kind, one_of
from faults.operator_kinds import ExpiringValues

# Less than the retention, and more than the values of ExpiringValues live.
JUMP_MINUTES = (35, 240)
# libfaketime reads its file again when more than one whole second has passed.
NOTICE_SECONDS = 2.5


def library():
    return next(Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1"), None)


def no_library(campaign):
    return None if library() else "a clock that jumps needs the Debian package libfaketime"


def with_variables(command, variables):
    if "-c" not in command:
        return ["env", *(f"{name}={value}" for name, value in variables.items()), *command]
    # Python cannot sleep under libfaketime. So Patroni only passes it on to PostgreSQL.
    code = command.index("-c") + 1
    return [*command[:code], f"import os; os.environ.update({variables!r})\n{command[code]}", *command[code + 1 :]]


@contextlib.contextmanager
def settable_clock(campaign, parts):
    """Restarts the parts, and yields a function that sets how many minutes their clock is ahead."""
    file = campaign.histories.parent / "clock"
    variables = {
        "LD_PRELOAD": str(library()),
        "FAKETIME_TIMESTAMP_FILE": str(file),
        "FAKETIME_CACHE_DURATION": "1",
        "FAKETIME_DONT_FAKE_MONOTONIC": "1",
        "FAKETIME_FORCE_MONOTONIC_FIX": "0",
        "NO_FAKE_STAT": "1",
    }

    def set_clock(minutes):
        new = file.with_suffix(".new")
        new.write_text(f"{minutes * 60:+}\n")
        new.chmod(0o644)
        new.replace(file)
        campaign.pause(NOTICE_SECONDS)

    def restart():
        names = [part.name for part in parts]
        campaign.cluster.stop(*names, say=lambda text: None)
        campaign.cluster.start(*names)

    set_clock(0)
    try:
        for part in parts:
            part.command = lambda usual=part.command: with_variables(usual(), variables)
        restart()
        campaign.wait_until_served()
        yield set_clock
    finally:
        for part in parts:
            del part.command
        restart()


def add_jump_kind(title, choose, last=False):
    @kind(f"clock jumps: {title}", quick=False, needs=no_library, early=True, last=last)
    def jumped(campaign, random):
        parts = choose(campaign, random)
        jumps = [sign * random.randint(*JUMP_MINUTES) for sign in random.sample((1, -1), 2)]
        values = ExpiringValues(campaign, "jump")
        with contextlib.closing(values.client), settable_clock(campaign, parts) as set_clock:
            values.write(20)
            for minutes in jumps:
                set_clock(minutes)
                campaign.pause(random.uniform(1, 3))
            set_clock(0)
            values.require_all()
            yield f"{', '.join(part.name for part in parts)}: {jumps[0]:+} min, {jumps[1]:+} min", 0


def one_part_of(tier):
    return lambda campaign, random: campaign.cluster.select([one_of(tier)(campaign, random)])


# Keys keep the versions that an API gave them while it was ahead. Until that time has come, their writes are superseded
# in the queue and need the store, so later faults of the store would break promises that hold only for right clocks.
add_jump_kind("API", one_part_of("api"), last=True)
add_jump_kind("worker", one_part_of("worker"))
add_jump_kind("SQL store", lambda campaign, random: campaign.cluster.tiers["sql"].servers)
