"""Finds the containers that make a start fail. A container is an entry of Compose.containers()."""

from __future__ import annotations

import re
from typing import Any

Container = dict[str, Any]

# Docker doubles its pause after each crash, so this many take half a minute. A server that only waits for another one
# has needed fewer.
RESTARTS_MAX = 8
SHOWN_MAX = 3


class StartFailed(Exception):
    """`containers` are those whose logs explain it."""

    def __init__(self, text: str, containers: list[Container]) -> None:
        super().__init__(text)
        self.containers = containers


class CrashLoops:
    """Notices containers that end again and again, so that a start does not wait for them until its deadline."""

    def __init__(self) -> None:
        self.restarts_before: dict[str, int] = {}

    def among(self, containers: list[Container]) -> list[Container]:
        """Crashes before this start prove nothing: the user may have removed their cause. So two must be new."""
        for one in containers:
            self.restarts_before.setdefault(one["id"], one["restarts"])
        return [
            one
            for one in containers
            if one["state"] == "restarting"
            and one["restarts"] >= max(RESTARTS_MAX, self.restarts_before[one["id"]] + 2)
        ]


def has_ended_badly(container: Container) -> bool:
    return container["state"] in ("restarting", "exited", "dead") and container["exit"] != 0


def suspects(containers: list[Container], order: list[str]) -> list[Container]:
    """Those that have crashed, or else those that are not healthy. `order` has servers before their clients."""
    crashed = [one for one in containers if has_ended_badly(one)]
    unhealthy = [one for one in containers if one["state"] == "running" and one["health"] not in ("healthy", None)]
    found = sorted(crashed or unhealthy, key=lambda one: order.index(one["service"]) if one["service"] in order else 0)
    # NGINX is not healthy while any other part keeps the API from starting.
    found = [one for one in found if one["service"] != "nginx" or has_ended_badly(one)] or found
    one_of_each_kind: dict[str, Container] = {}
    for one in found:
        one_of_each_kind.setdefault(re.sub(r"-\d+$", "", one["service"]), one)
    return list(one_of_each_kind.values())[:SHOWN_MAX]


def describe(container: Container) -> str:
    if container["state"] == "running":
        return f"{container['service']} is not healthy"
    again = f", and was restarted {container['restarts']} times" if container["restarts"] else ""
    return f"{container['service']} ended with exit code {container['exit']}{again}"
