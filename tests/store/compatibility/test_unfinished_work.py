"""A release has left a flush unfinished, noted a poll, been refused by an archive's owner, or replaced a store."""

import pytest

from compatibility import flush_sample
from compatibility.recorded import FIXTURES, WRITTEN_AT, clock, expected_of, fixtures, unpack
from compatibility.servers import armazem
from support.archives import ask
from support.redis_volume import Volume
from support.resp_checks import REDIS_PORT
from support.server import run_to_exit
from support.wait import until


@pytest.mark.parametrize("name", fixtures("flush/data-killed.tar.gz"))
def test_a_flush_is_finished_and_spares_what_followed_it(name, start_server, tmp_path):
    server = start_server(*REDIS_PORT, *clock(), data=unpack(name, tmp_path / "data"))
    assert flush_sample.observe(server) == expected_of(name)
    until(lambda: flush_sample.flushed_ranges(server) == 0, 60, "the deletion of the flushed records")
    server.kill()
    assert flush_sample.observe(server.restart()) == expected_of(name)
    assert ask(server, "GET", flush_sample.FLUSHED[-1]) == b"again"


@pytest.mark.parametrize("name", fixtures("flush/dump.sql"))
def test_sql_tables_keep_a_poll_and_the_settings_of_config_set(name, schema, start_server):
    expected = expected_of(name)
    schema.load((FIXTURES / name).read_text("utf-8"))
    armazem("migrate", "--store", schema.url)
    with schema.clock_from(WRITTEN_AT + 3600) as url:
        server = start_server("--store", url, *REDIS_PORT, *clock())
        assert flush_sample.observe(server) == expected["poll"]

        def settings():
            return {setting: ask(server, "CONFIG", "GET", setting)[1].decode() for setting in expected["settings"]}

        until(lambda: settings() == expected["settings"], 30, "the stored settings")
        server.stop()


@pytest.mark.slow
@pytest.mark.parametrize("name", fixtures("refused/data.tar.gz"))
def test_a_refused_directory_stays_refused_until_it_is_confirmed(name, start_server, tmp_path):
    data, objects = unpack(name, tmp_path / "data"), unpack(name.replace("data", "objects"), tmp_path / "objects")
    options = [*REDIS_PORT, *clock(), "--archive", objects, "--restore-if-empty"]
    code, printed = run_to_exit("serve", "--port", 0, "--data", data, *options, seconds=60)
    assert code == 2 and "REFUSED" in printed, printed
    (data / "REFUSED").unlink()
    assert ask(start_server(*options, data=data), "GET", "key") == b"production"


@pytest.mark.parametrize("name", fixtures("replaced/volume.tar.gz"))
def test_a_volume_keeps_its_replaced_stores(name, start_server, tmp_path):
    stores, volume = expected_of(name), Volume(tmp_path)
    volume.path.rmdir()
    unpack(name, volume.path)
    with volume.ours() as redis:
        assert redis("GET", "visits").decode() == stores["armazem"]
    for store, visits in stores.items():
        assert ask(start_server(*REDIS_PORT, data=volume.path / store), "GET", "visits").decode() == visits
