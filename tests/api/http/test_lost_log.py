"""The newest log of the data directory is deleted or emptied after a crash."""

import pytest

from support.server import run_to_exit


@pytest.mark.slow
@pytest.mark.parametrize("damage", [lambda log: log.unlink(), lambda log: log.write_bytes(b"")], ids=["gone", "empty"])
@pytest.mark.parametrize("restarted", [False, True], ids=["new", "restarted"])
def test_the_server_refuses_to_start_until_it_is_back(start_server, make_client, tmp_path, damage, restarted):
    server = start_server()
    if restarted:
        assert make_client(server).put("earlier", b"v").status == 201
        server.stop()
        server.restart()
    assert make_client(server).put("acknowledged", b"v").status == 201
    server.kill()
    log = max(server.data.glob("*.wal"))
    content = log.read_bytes()
    damage(log)
    serve = ("serve", "--port", "0")
    for command in (serve, ("backup", "--to", tmp_path / "copy"), serve):
        code, printed = run_to_exit(*command, "--data", server.data)
        assert code != 0 and "log file" in printed and str(server.data) in printed, printed
        assert not log.exists() or log.name in printed, printed
    assert list(tmp_path.iterdir()) == []
    log.write_bytes(content)
    assert make_client(server.restart()).get("acknowledged").status == 200


@pytest.mark.slow
def test_an_operator_can_accept_the_loss(start_server, make_client):
    server = start_server()
    assert make_client(server).put("earlier", b"v").status == 201
    server.stop()
    assert make_client(server.restart()).put("lost", b"v").status == 201
    server.kill()
    max(server.data.glob("*.wal")).write_bytes(b"")
    (server.data / "SYNCED").unlink()
    client = make_client(server.restart())
    assert (client.get("earlier").status, client.get("lost").status) == (200, 404)


def test_an_unreadable_file_outside_the_log_stays_and_is_named(start_server):
    server = start_server()
    server.stop()
    stray = server.data / "20240101.wal"
    stray.write_bytes(b"of another program")
    assert str(stray) in server.restart().log()
    assert stray.exists()
