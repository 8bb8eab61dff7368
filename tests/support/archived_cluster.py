"""A native cluster with an archive, which a test runs by the commands of the manual."""

import re
import shlex
import subprocess
import sys

from cluster import Cluster, ports
from cluster.archive import state
from cluster.guard.archive.progress import TEXT, Progress
from support.cluster_view import ClusterView
from support.metrics import fetch_metrics
from support.resp import RespConnection
from support.server import ROOT, binary, child_environment
from support.wait import until

COMMANDS = re.findall(r"(?m)^\./start\.sh --cluster (.*)", (ROOT / "docs/cluster/cluster-archive.md").read_text())
TURN_ON, DRILL, GO_BACK, CONTINUE = COMMANDS


class Site:
    def __init__(self, folder, name, url):
        self.folder, self.data, self.url = folder, folder / name, str(url)
        (folder / "settings.toml").write_text("redis-allow-flush = true\n")
        base = ports.pick_base(1, 1)
        self.redis = "127.0.0.1", ports.Ports(base).of("haproxy-resp")
        self.options = f"--port-base {base} --port {base} --redis-port {self.redis[1]} --apis 1 --workers 1"
        self.options += " --config settings.toml"

    @property
    def cluster(self):
        return Cluster.load(self.data)

    def begin(self, line, at="", **streams):
        words = [{"$URL": self.url, "$AT": str(at)}.get(word, word) for word in shlex.split(line)]
        hears_ctrl_c = "env", "--default-signal=INT"  # A shell's background job passes on that it ignores it.
        return subprocess.Popen(
            [*hears_ctrl_c, sys.executable, "-B", "-m", "cluster", "start", "--data", self.data, *words],
            env=child_environment({"PYTHONPATH": str(ROOT / "scripts"), "ARMAZEM_BIN": str(binary())}),
            cwd=self.folder,
            stderr=subprocess.STDOUT,
            text=True,
            **{"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, **streams},
        )

    def run(self, line, at=""):
        with self.begin(line, at) as process:
            try:
                text, _ = process.communicate(timeout=1200)
            finally:
                process.kill()
        assert "Traceback" not in text, text
        return process.returncode, text

    def succeeds(self, line, at=""):
        code, text = self.run(line, at)
        assert code == 0, text
        return text

    def fails(self, line, at=""):
        code, text = self.run(line, at)
        assert code != 0, text
        return text

    def primary(self):
        return until(self.cluster.patroni_primary, 120, "a primary", every=0.5)

    def progress(self):
        return Progress.parse(self.primary().sql(f"SELECT {TEXT}").strip())

    def await_problem(self, words):
        until(lambda: words in self.progress().problem, 180, words, every=1)

    def catch_up(self):
        assert state.catch_up(self.primary(), 55), self.progress()

    def metric(self, name):
        return fetch_metrics(ClusterView(self.cluster).worker(1)).total(name)

    def call(self, *words):
        with RespConnection(self.redis) as redis:
            return redis(*words)

    def close(self):
        if self.cluster:
            for name in sorted(self.cluster.components, key=lambda name: "postgres" not in name):
                self.cluster.kill(name)
            self.cluster.stop()
