"""Runs `compose up`, and waits until its containers are healthy. It never replaces a container that runs."""

import contextlib
import os
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from typing import IO

from containers import diagnosis
from containers.compose import Compose
from containers.diagnosis import Container
from containers.layout import ONE_SHOTS, RABBITMQ, REDIS, STORES, Deployment
from first_start import report

START_SECONDS = 600
# Compose gives up with these words if a container that others wait for is slow, or ends and is restarted by Docker. It
# is then called again, until the start's own deadline.
IMPATIENT = ("is unhealthy", "dependency failed to start")
AGAIN_SECONDS = 10


def rows(deployment: Deployment) -> dict[str, list[str]]:
    """{tier: [service, …]} for the progress, in the order of the start."""
    store = deployment.choices.store
    return {
        "redis": REDIS,
        "rabbitmq": RABBITMQ,
        store: STORES[store],
        "haproxy": ["haproxy"],
        "migrate": ["migrate"],
        "api": [f"api-{at + 1}" for at in range(deployment.choices.apis)],
        "worker": [f"worker-{at + 1}" for at in range(deployment.choices.workers)],
        "nginx": ["nginx"],
    }


def states(containers: list[Container]) -> dict[str, str]:
    """{row: 'ready' | 'starting' | reason of the failure}. Containers of a scaled service are numbered."""
    found: dict[str, str] = {}
    numbers: dict[str, int] = {}
    for one in sorted(containers, key=lambda one: one["name"]):
        service = one["service"]
        if service in ("api", "worker"):
            numbers[service] = numbers.get(service, 0) + 1
            service = f"{service}-{numbers[service]}"
        if one["service"] in ONE_SHOTS:
            state = "ready" if one["state"] == "exited" and one["exit"] == 0 else "starting"
            if one["state"] == "exited" and one["exit"] != 0:
                state = f"ended with exit code {one['exit']}"
        else:
            state = "ready" if one["state"] == "running" and one["health"] in ("healthy", None) else "starting"
        found[service] = state
    return found


@contextlib.contextmanager
def compose_up(composer: Compose, arguments: list[str]) -> Iterator[tuple[subprocess.Popen[bytes], IO[str]]]:
    """Yields the process and the file of its errors. Compose may wait for a broken container for ever, so it ends with
    the block."""
    with tempfile.TemporaryFile("w+", errors="replace") as errors:
        process = subprocess.Popen(
            [*composer.program, "up", "-d", "--no-recreate", *arguments],
            env=composer.environment(),
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            stderr=errors,
            start_new_session=True,
        )
        try:
            yield process, errors
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)  # the plugin is a child of the client
                process.wait(timeout=60)


def failure(deployment: Deployment, containers: list[Container], otherwise: str) -> diagnosis.StartFailed:
    order = [service for tier, services in rows(deployment).items() for service in (*services, tier)]
    found = diagnosis.suspects(containers, order)
    return diagnosis.StartFailed("; ".join(map(diagnosis.describe, found)) or otherwise, found)


def bring_up(
    deployment: Deployment,
    composer: Compose,
    parts: list[str],
    arguments: list[str],
    notify: Callable[[str, str], None] = lambda part, state: None,
) -> None:
    """Runs 'compose up' and waits until these parts are ready. Raises StartFailed."""
    seen: dict[str, str] = {}
    end, crash_loops = time.monotonic() + START_SECONDS, diagnosis.CrashLoops()
    while True:
        with compose_up(composer, arguments) as (starter, errors):
            while True:
                code = starter.poll()  # first, so that the states are not older than Compose's end
                containers = composer.containers()
                now = states(containers)
                for part in parts:
                    if part in now and now[part] != seen.get(part):
                        seen[part] = now[part]
                        notify(part, now[part] if now[part] in ("ready", "starting") else "failed")
                if crashing := crash_loops.among(containers):
                    raise failure(deployment, crashing, f"{crashing[0]['service']} ends again and again")
                if code not in (None, 0):
                    break
                missing = [part for part in parts if now.get(part) != "ready"]
                if code == 0 and not missing:
                    return
                given_up = code == 0 and any(now.get(part, "starting") != "starting" for part in missing)
                if given_up or time.monotonic() > end:
                    raise failure(deployment, containers, f"not healthy within {START_SECONDS} s: {', '.join(missing)}")
                time.sleep(0.5)
            errors.seek(0)
            said = errors.read().strip()
        if time.monotonic() > end or not any(words in said for words in IMPATIENT):
            break
        time.sleep(AGAIN_SECONDS)
    found = failure(deployment, containers, "")
    lines = [str(found), report.log_end("Compose's output", said.splitlines()[-5:])]
    raise diagnosis.StartFailed(
        "\n".join(lines) if found.containers else f"Compose failed. {lines[1]}", found.containers
    )
