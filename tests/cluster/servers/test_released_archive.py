"""A new cluster continues the archive that a release has written, by the command of the manual."""

import contextlib
from pathlib import Path

import pytest

from compatibility.collection_sample import assert_usable, observe
from compatibility.recorded import expected_of, fixtures, unpack_cluster_archive
from support.resp_checks import REDIS_PORT, Start
from test_cluster_archive import CONTINUE, DRILL, Site


@pytest.mark.slow
@pytest.mark.parametrize("name", fixtures("cluster-archive.tar.xz"))
def test_after_the_loss_of_all_disks(name: str, scratch: Path, start_server: Start) -> None:
    with contextlib.closing(Site(scratch, "data", unpack_cluster_archive(name, scratch))) as site:
        assert "archive: it restores" in site.succeeds(f"{CONTINUE} {site.options}")
        server = start_server("--store", site.cluster.store_url(), *REDIS_PORT)
        assert observe(server) == expected_of(name)
        assert_usable(server)
        server.stop()
        assert "Wrote and checked" in site.succeeds(DRILL)
