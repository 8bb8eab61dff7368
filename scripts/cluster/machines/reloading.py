"""Gives a machine's running proxies a new configuration."""

from __future__ import annotations

import signal

from cluster import processes
from cluster.component import Component, ComponentFailed
from cluster.waiting import TimedOut, until

RELOAD_SECONDS = 60
# Each look at another machine costs a TLS handshake.
POLL_SECONDS = 0.5


class ReloadedHAProxy(Component):
    """Needs -W. The old worker keeps its connections until they end."""

    poll_seconds = POLL_SECONDS
    keeps_arguments = False

    def workers(self) -> set[int]:
        master = self.daemon.running()
        return {stat.pid for stat in processes.all_stats() if stat.parent == master and not processes.is_dead(stat)}

    def reload(self) -> None:
        with self.reloading():
            before = self.workers()
            self.daemon.identity().signal(signal.SIGUSR2)
            try:
                until(lambda: self.workers() - before, RELOAD_SECONDS, "a worker with the new configuration", every=0.2)
            except TimedOut as late:
                raise ComponentFailed(self, f"reload: {late}") from None
