"""The pages of the console about processes and tiers. In a file of its own, so that it runs beside test_console.py."""

import pytest

from cluster import Cluster
from support.cluster_view import ClusterView
from support.scratch import scratch_directory


def test_cluster(show_console):
    pages = "server", "cluster", "slow"
    show_console("console_cluster.mjs", [f"{page}-{scheme}" for scheme in ("light", "dark") for page in pages])


@pytest.mark.slow
def test_a_real_cluster_that_loses_tiers(run_node, screenshots):
    with scratch_directory() as folder:
        view = ClusterView(Cluster.make(folder / "data", free_ports=True, apis=1, workers=1, sql="single"))

        def shows(heading):
            code, printed = run_node("console_real_cluster.mjs", "http://{}:{}".format(*view.front()), screenshots, heading)
            assert code == 0, printed

        try:
            view.cluster.start()
            shows("The store is degraded")  # It is a single server.
            view.away(view.parts("redis"), "stopped")
            shows("The cache is off")
        finally:
            view.cluster.stop(say=lambda text: None)
