"""What a cluster remembers, who may read it, and what is said when a port is taken."""
import os
import re
import socket

import pytest

from cluster.cockroach import Certificates, roles
from cluster.component import base_environment
from cluster.ports import Ports, PortTaken, ephemeral_low, require_free
from cluster.settings import Settings, write_private
from cluster.templates import fill
from containers import render
from containers.layout import CONTAINER_ID, Choices, Deployment


def test_a_second_start_uses_the_same_ports_and_passwords(scratch):
    first = Settings.make(scratch / "data", free_ports=True)
    first.save()
    again = Settings.make(scratch / "data", free_ports=True)
    assert again.choices == first.choices
    assert again.secret("x") == first.secret("x") and len(first.secret("x")) >= 32
    assert first.secret("x") != first.secret("y")


@pytest.mark.parametrize("make", [lambda data: Settings.make(data, free_ports=True), Deployment.make])
def test_the_version_before_can_read_what_was_chosen(scratch, make):
    """It refuses settings that it does not know, so a new one is only written when it is used."""
    settings = make(scratch / "data")
    settings.save()
    assert not re.search("hosts|redis_port", settings.file_of(settings.data).read_text())
    assert settings.load(settings.data).choices == settings.choices


@pytest.mark.parametrize("redis_port, said", [(8000, "are both 8000"), (26101, "own ports"), (26301, "own ports")])
def test_the_redis_port_is_none_of_the_clusters_own(scratch, redis_port, said):
    with pytest.raises(ValueError, match=said):
        Settings.make(scratch / "data", redis_port=redis_port)


def test_a_cluster_keeps_its_sql_store(scratch):
    settings = Settings.make(scratch / "data", free_ports=True)
    settings.save()
    assert settings.choices.sql == "patroni"
    file = settings.file_of(settings.data)
    file.write_text(file.read_text().replace("patroni", "postgres"))  # as versions wrote it that knew one server only
    assert Settings.make(settings.data).choices.sql == "single"
    with pytest.raises(ValueError, match="holds a single store"):
        Settings.make(settings.data, sql="patroni")


def test_only_the_owner_reads_secrets(scratch):
    settings = Settings.make(scratch / "data", free_ports=True)
    settings.save()
    settings.secret("x")
    secrets = settings.data / "secrets"
    assert secrets.stat().st_mode & 0o777 == 0o700 and (secrets / "x").stat().st_mode & 0o777 == 0o600
    assert settings.file_of(settings.data).stat().st_mode & 0o777 == 0o600
    # Root lets PostgreSQL's user pass through, which is not reading.
    assert settings.data.stat().st_mode & 0o777 == (0o711 if os.geteuid() == 0 else 0o700)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root gives files to the containers' user")
def test_roots_files_stay_roots_whatever_a_container_links_to(scratch):
    """A process in a container may leave a link to any file of the host, also in the place of one that the next start writes."""
    secret = scratch / "shadow"
    secret.write_text("root's")
    deployment = Deployment(scratch / "data", Choices(store="postgres"))
    link = deployment.directory("redis-1") / "dump.rdb"
    link.symlink_to(secret)
    render._own(deployment)
    assert secret.stat().st_uid == 0 and link.lstat().st_uid == CONTAINER_ID
    (link.parent / "conf.new").symlink_to(secret)
    write_private(link.parent / "conf", "new")
    assert secret.read_text() == "root's" and (link.parent / "conf").read_text() == "new"


def test_broker_and_database_are_offered_in_their_network_alone(scratch):
    """NGINX, which everybody reaches, is in the other networks."""
    deployment = Deployment(scratch / "data", Choices(net="10.0.0", store="postgres"))
    render._haproxy(deployment)
    binds = re.findall(r"^ +bind (\S+)$", (scratch / "data/config/haproxy/haproxy.cfg").read_text(), re.M)
    assert binds == ["10.0.0.133:5672", "10.0.0.133:5432", "127.0.0.1:8404", "0.0.0.0:15672", "10.0.0.5:8000"]


def test_a_cockroach_node_that_drains_keeps_its_connections(scratch):
    """It ends their transactions first. Every other node that is marked down may be hanging."""
    for store, closing in (("postgres", 2), ("cockroach", 1)):
        render._haproxy(Deployment(scratch / store, Choices(net="10.0.0", store=store)))
        text = (scratch / store / "config/haproxy/haproxy.cfg").read_text()
        assert text.count("on-marked-down shutdown-sessions") == closing
        assert ("shutdown-sessions" in text.partition("backend sql")[2].partition("frontend")[0]) == (store == "postgres")


def test_cockroach_nodes_cannot_make_certificates(scratch, monkeypatch):
    """With a program that writes the files of `cockroach cert`."""
    program = scratch / "bin" / "cockroach"
    program.parent.mkdir()
    program.write_text("#!/bin/sh\n"
                       "for last; do :; done\n"
                       "key=${last#--ca-key=}\n"
                       "certs=$(dirname \"$key\")/certs\n"
                       "case $2 in\n"
                       "create-ca) touch \"$key\" \"$certs/ca.crt\";;\n"
                       "create-client) [ -e \"$key\" ] && touch \"$certs/client.root.key\";;\n"
                       "esac\n")
    program.chmod(0o755)
    monkeypatch.setenv("PATH", f"{program.parent}:{os.environ['PATH']}")
    settings = Settings.make(scratch / "data", sql="cockroach")
    certificates = Certificates(settings)
    certificates.make()
    assert sorted(path.name for path in certificates.home.rglob("*")) == ["ca.crt", "certs", "client.root.key"]
    program.unlink()
    certificates.make()  # needs nothing more


def test_cockroach_gets_its_licence_at_the_start(scratch, monkeypatch):
    settings = Settings.make(scratch / "data", sql="cockroach")
    monkeypatch.delenv("COCKROACH_LICENSE", raising=False)
    assert "enterprise.license" not in roles(settings)
    monkeypatch.setenv("COCKROACH_LICENSE", "crl-0-abc")
    assert "SET CLUSTER SETTING enterprise.license = 'crl-0-abc';" in roles(settings)


def test_no_two_parts_share_a_port_and_none_is_ephemeral():
    for ports in (Ports(26000, 8000), Ports(10000)):
        plan = list(ports.all(30, 30))
        assert len(set(plan)) == len(plan)
        assert max(plan) < min(ephemeral_low(), 32768)


def test_a_taken_port_is_named_with_its_owner():
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        with pytest.raises(PortTaken) as raised:
            require_free({port: "redis-1"})
    text = str(raised.value)
    assert str(port) in text and "redis-1" in text and f"pid {os.getpid()}" in text


def test_a_template_must_use_what_it_gets_and_get_what_it_uses():
    assert fill("a @X@ b@c", {"X": 1}) == "a 1 b@c"
    for values in ({}, {"X": 1, "Y": 2}):
        with pytest.raises(KeyError):
            fill("@X@", values)


def test_daemons_see_nothing_of_the_callers_environment(monkeypatch):
    monkeypatch.setenv("ARMAZEM_TEST_ONLY", "1")
    assert set(base_environment()) == {"PATH", "LANG", "LC_ALL"}
