"""The wall clock of running processes jumps ahead or back, and is then corrected. libfaketime does that."""

import contextlib

from faults.kinds import kind, one_of
from faults.operator_kinds import ExpiringValues
from support.fake_clock import FakeClock, library

# Less than the retention, and more than the values of ExpiringValues live.
JUMP_MINUTES = (35, 240)
# libfaketime reads its file again when more than one whole second has passed.
NOTICE_SECONDS = 2.5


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
    clock = FakeClock(campaign.histories.parent / "clock")
    variables = clock.variables()

    def set_clock(minutes):
        clock.set(minutes)
        campaign.pause(NOTICE_SECONDS)

    def restart():
        names = [part.name for part in parts]
        campaign.cluster.stop(*names, say=lambda text: None)
        campaign.cluster.start(*names)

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


def add_jump_kind(title, choose):
    @kind(f"clock jumps: {title}", quick=False, needs=no_library, early=True)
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


add_jump_kind("API", one_part_of("api"))
add_jump_kind("worker", one_part_of("worker"))
add_jump_kind("SQL store", lambda campaign, random: campaign.cluster.tiers["sql"].servers)
