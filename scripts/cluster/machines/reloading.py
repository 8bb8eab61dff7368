"""Finds the running components whose configuration a new bundle has changed."""

from __future__ import annotations

import hashlib
import signal
from pathlib import Path

from cluster import processes
from cluster.component import Component, ComponentFailed
from cluster.settings import write_private
from cluster.waiting import TimedOut, until

RELOAD_SECONDS = 60
# Each look at another machine costs a TLS handshake.
POLL_SECONDS = 0.5


class Configured(Component):
    """Remembers the configuration that its process has read."""

    poll_seconds = POLL_SECONDS

    @property
    def loaded(self) -> Path:
        return self.daemon.pid_file.with_suffix(".loaded")

    def fingerprint(self) -> str:
        suffixes = ".cfg", ".conf", ".toml", ".pem", ".password"
        files = sorted(file for file in self.home.iterdir() if file.suffix in suffixes)
        return hashlib.sha256(b"".join(file.read_bytes() for file in files)).hexdigest()

    def remember(self) -> None:
        write_private(self.loaded, self.fingerprint())

    def launch(self) -> None:
        if not self.running():
            super().launch()
            self.remember()

    def is_outdated(self) -> bool:
        """Writes the new configuration."""
        if not self.running():
            return False
        self.prepare()
        self.give(self.home)
        return not self.loaded.exists() or self.loaded.read_text() != self.fingerprint()


class ReloadedHAProxy(Configured):
    """Needs -W. The old worker keeps its connections until they end."""

    def workers(self) -> set[int]:
        master = self.daemon.running()
        return {stat.pid for stat in processes.all_stats() if stat.parent == master and not processes.is_dead(stat)}

    def reload(self) -> None:
        before = self.workers()
        self.daemon.identity().signal(signal.SIGUSR2)
        try:
            until(lambda: self.workers() - before, RELOAD_SECONDS, "a worker with the new configuration", every=0.2)
        except TimedOut as late:
            raise ComponentFailed(self, f"reload: {late}") from None
        self.remember()
