"""Three machines have one address, by docs/cluster/machines.md: a floating one, or HAProxy on the client's computer."""

import contextlib
import itertools
import re
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from cluster.component import program
from endpoint import Endpoint
from live_workers import DATABASES, LIBRARIES, Worker, assert_no_job_is_lost, make_busy
from machines.floating_address import ADDRESS, give_address_to, holders
from machines.network import why_not_here
from machines.operator_at_work import block, operator_at_work
from support.wait import until

QUEUES = ("sidekiq", "bullmq", "celery")


@pytest.fixture(scope="module")
def operator(tmp_path_factory):
    if reason := why_not_here():
        pytest.skip(f"not run: {reason}")
    for library in QUEUES:
        LIBRARIES[library]()  # The clients' network reaches no registry.
    with operator_at_work() as working:
        try:
            working.add_to_file(block("toml", "[settings]") + block("toml", "floating-address"))
            working.prepare()
            assert all(f"rediss://{ADDRESS}:6379" in words for words in working.start_together())
            yield working
        finally:
            working.keep_logs(tmp_path_factory.mktemp("logs"))


def takes_writes(endpoint):
    with contextlib.suppress(OSError, AssertionError, EOFError), endpoint.connect() as redis:
        return redis("SET", "up", 1) == "OK"
    return False


@contextlib.contextmanager
def client_proxy(operator):
    with subprocess.Popen(
        [program("haproxy", package="haproxy"), "-db", "-f", operator.bundles / "haproxy.cfg"]
    ) as one:
        try:
            yield
        finally:
            one.terminate()


@contextlib.contextmanager
def lost(operator, host):
    host.kill()
    yield
    host.boot()
    operator.type_in(host, "armazem-cluster start")


@contextlib.contextmanager
def cut_off(operator, host):
    host.cut_off()
    yield
    host.reconnect()


@pytest.fixture(scope="module")
def spared(operator):
    return list(operator.hosts)


@pytest.mark.parametrize("fault", [cut_off, lost, pytest.param(cut_off, marks=pytest.mark.repeats)])
def test_workers_outlive_each_machine(operator, spared, tmp_path, fault):
    """The primary's machine is preferred, and is given the floating address."""
    primary = int(re.search(r"postgres-(\d) .*ok, primary", operator.wait_until_healthy())[1])
    spared.remove(victim := max(spared, key=lambda host: host.number == primary))
    give_address_to(operator, victim)
    endpoints = [
        Endpoint(host, 6379, operator.api_key(), authority=operator.bundles / "ca.pem", database=first_database)
        for host, first_database in ((ADDRESS, 0), ("localhost", 4))
    ]
    with operator.network.entered(), client_proxy(operator), contextlib.ExitStack() as stack:
        groups = {}
        for endpoint in endpoints:
            until(lambda endpoint=endpoint: takes_writes(endpoint), 60, f"a write through {endpoint.host}", every=1)
            (folder := tmp_path / endpoint.host).mkdir()
            made = (Worker(library, state, endpoint, folder) for library, state in itertools.product(QUEUES, DATABASES))
            groups[endpoint] = [stack.enter_context(contextlib.closing(worker)) for worker in made]
        workers, pool = sum(groups.values(), []), stack.enter_context(ThreadPoolExecutor(3))
        listener = stack.enter_context(endpoints[0].connect())
        listener("SUBSCRIBE", "silence")
        list(pool.map(Worker.do_new_job, workers))
        make_busy([worker for worker in workers if worker.state == "busy"], pool)
        assert holders(operator) == [victim]
        with fault(operator, victim):
            begun = time.monotonic()
            until(lambda: len(now := holders(operator)) == 1 and victim not in now, 60, "the move", every=0.5)
            print(f"{fault.__name__} {victim.name}: the address has moved after {time.monotonic() - begun:.0f} s")
            with pytest.raises(ConnectionError):
                listener.read()
            until(lambda: all(map(takes_writes, endpoints)), 180, "writes through both addresses", every=1)
            list(pool.map(Worker.do_new_job, workers))
            for endpoint in endpoints:
                url, key = f"https://{endpoint.host}:8000/store/up?raw", f"Authorization: Bearer {endpoint.password}"
                assert (
                    endpoint.run("curl", "-sSf", "--noproxy", "*", "--cacert", endpoint.authority, "-H", key, url)
                    == "1"
                )
        for endpoint, group in groups.items():
            assert_no_job_is_lost(group, endpoint)
    assert victim not in holders(operator)


@contextlib.contextmanager
def full_disk(host, folder):
    host.succeeds(f"cd {folder} && mount -ct tmpfs -o size=64k tmpfs {folder} && cp -a . {folder}")
    assert "No space left" in host.fails(f"cp /dev/zero {folder}/filler")
    yield
    host.succeeds(f"umount --lazy {folder}")


def test_a_killed_keepalived_returns_on_a_full_disk_and_leaves_no_second_holder(operator):
    def has_one_holder():
        return "cannot" not in (now := operator.wait_until_healthy()) and now.count("ok, holds") == 1

    (holder,) = holders(operator)
    before = (holder.data / "pids/address.pid").read_text()
    with full_disk(holder, "/var/lib/armazem-machine/address"):
        holder.succeeds(f"kill -9 -- -{before.split()[0]}")
        until(has_one_holder, 60, "one holder")
    assert (holder.data / "pids/address.pid").read_text() != before and len(holders(operator)) == 1


@pytest.mark.parametrize(("address", "cause"), [("10.0.0.100", "is taken by 02:"), ("10.0.1.50", "10.0.0.0/24")])
def test_a_wrong_address_changes_nothing(operator, address, cause):
    alfa = operator.hosts[0]
    before = (alfa.data / "bundle.json").read_text()
    operator.desk.succeeds(f"sed s/{ADDRESS}/{address}/ cluster.toml >wrong.toml; armazem-cluster bundle wrong.toml")
    operator.type_in(operator.desk, "scp")
    assert cause in alfa.fails("armazem-cluster start alfa.bundle")
    assert (alfa.data / "bundle.json").read_text() == before


def test_the_address_is_removed_and_added_again(operator):
    text = operator.file.read_text()
    operator.file.write_text(text.replace(ADDRESS, "none"))
    operator.hand_out(operator.hosts)
    assert holders(operator) == []
    operator.file.write_text(text)
    operator.hand_out(operator.hosts)
    assert operator.wait_until_healthy().count("ok, holds") == 1
