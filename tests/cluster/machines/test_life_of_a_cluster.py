"""The life of one cluster, by the commands of docs/cluster/machines.md. Each test continues the one before."""

import collections
import csv
import mmap
import re
import subprocess
import time

import pytest

from cluster.machines.hosts import PORTS
from machines.operator_at_work import block, blocks
from machines.traffic import VALUE, traffic
from support.wait import until

CLIENT = "export ARMAZEM_URL=https://{}:8000 ARMAZEM_CA_FILE=bundles/ca.pem ARMAZEM_API_KEY_FILE=bundles/api-key\n"
CURL = "curl -s -m 60 --cacert bundles/ca.pem -o /dev/null -w '%{http_code}'"
# At least: longer than the timeouts of the link and of the brokers.
AWAY_SECONDS = 15


def client(operator, host, command):
    return operator.desk.succeeds(CLIENT.format(host.address) + command)


def parts_by_machine(status):
    """{machine: {component: health}}"""
    sections = re.findall(r"^(\w+) \([\d.]+\).*\n((?:.+\n)+)", status, re.MULTILINE)
    return {
        name: dict(re.findall(r"^([\w-]+) +running .* [\d,]+ +(ok.*)$", text, re.MULTILINE)) for name, text in sections
    }


def borrowed_brokers(host):
    rows = csv.DictReader(
        host.succeeds(f"curl -sSf -m 60 'http://127.0.0.1:{PORTS.of('haproxy-stats')}/;csv'").splitlines()
    )
    return [row["svname"] for row in rows if "rabbitmq-" in row["svname"] and row["bck"] == "1" and row["scur"] != "0"]


def assert_copies_are_apart(operator):
    def one_primary_each():
        found = parts_by_machine(operator.wait_until_healthy())
        roles = [
            [health for name, health in found[host.name].items() if "redis" in name] for host in operator.hosts[:3]
        ]
        return roles == [["ok, primary", "ok, replica"]] * 3

    until(one_primary_each, 120, "a primary and a replica of Redis on each machine", every=2)
    for number, host in enumerate(operator.hosts[:3], 1):
        login = f"REDISCLI_AUTH={operator.secret('redis-operator')} redis-cli --user operator"
        [replica] = host.data.glob("redis-[456]")
        followed = host.succeeds(f"{login} -p 2610{replica.name[-1]} role").split()[2]
        assert followed in {"26101", "26102", "26103"} - {f"2610{number}"}
        until(lambda host=host: not borrowed_brokers(host), 30, f"{host.name} to use only its own broker", every=1)
    until(lambda: {len(queue.get("online", [])) for queue in operator.queues().values()} == {3}, 60, "three members", 2)


def test_the_first_start(operator):
    assert all("check passed" in words and "is ready" in words for words in operator.first_words), operator.first_words
    assert '{"value":"world"}' in operator.type_in(operator.desk, "armazem put hello")
    assert operator.desk.succeeds(f"{CURL} https://10.0.0.3:8000/store/hello") == "401"
    found = parts_by_machine(operator.type_in(operator.hosts[1], "status"))
    assert list(found) == ["alfa", "bravo", "charlie"]
    assert " ".join(found["charlie"]) == (
        "link epmd rabbitmq-3 redis-3 redis-5 etcd-3 postgres-3 haproxy api-3 worker-3 nginx"
    )
    assert_copies_are_apart(operator)


def test_only_two_ports_are_open_and_the_link_wants_a_certificate_of_a_machine(operator):
    alfa, bravo, _ = operator.hosts
    listening = {line.split()[4] for line in alfa.succeeds("ss -Hlntu").splitlines()}
    assert {one for one in listening if not one.startswith(("127.0.0.1:", "[::1]:"))} == {
        "10.0.0.1:8000",
        "10.0.0.1:26900",
    }
    name, files = "26911.alfa.machine.armazem", "/var/lib/armazem-machine/bundle"
    ask = f"curl -sSf -m 60 --cacert {files}/ca.pem --resolve {name}:26900:10.0.0.1 https://{name}:26900/facts"
    assert '"complete": true' in bravo.succeeds(f"{ask} --cert {files}/link.pem")
    bravo.fails(ask)
    bravo.fails(f"{ask} --cert {files}/front.pem")
    assert alfa.succeeds("ps -o user= -C armazem").split() == ["armazem"] * 2


def test_the_commands_of_an_upgrade_replace_every_process(operator, tmp_path):
    def processes():
        return {(host.name, pid) for host in operator.hosts for pid in host.succeeds("pgrep -x armazem").split()}

    before = processes()
    with traffic(operator, tmp_path, redis=False) as load:
        begun = time.monotonic()
        for host in operator.hosts:
            operator.download(host)
            operator.type_in(host, "armazem-cluster restart")
            load.wait_until_served(load.numbers)
        print(f"upgrade: longest pauses {rounded(load.pauses(load.numbers, begun))}")
    assert len(processes() - before) == len(before) == 6
    assert load.clients.refused == []


def test_new_settings_and_keys(operator):
    operator.file.write_text(operator.file.read_text().replace("[settings]\n", block("toml", "[settings]")))
    key = re.search(r"^\w+\.\w+$", operator.type_in(operator.desk, "keys create"), re.MULTILINE)[0]
    operator.hand_out(operator.hosts)
    for host in operator.hosts:
        ask = f"{CURL} -H 'Authorization: Bearer {key}' https://{host.address}:8000/store"
        assert operator.desk.succeeds(f"{ask}/public/x; {ask}/hello") == "404403"
    client(operator, operator.hosts[0], "head -c 3000000 /dev/zero | armazem put large -")
    redis = "REDISCLI_AUTH=$(cat bundles/api-key) redis-cli --tls --cacert bundles/ca.pem -h 10.0.0.2"
    assert operator.desk.succeeds(f"{redis} strlen large") == "3000000\n"

    pids = [file.read_text() for file in sorted(operator.hosts[0].data.glob("pids/*.pid"))]
    operator.hand_out(operator.hosts[:1])
    assert [file.read_text() for file in sorted(operator.hosts[0].data.glob("pids/*.pid"))] == pids


def test_an_interrupted_start_still_revokes_a_key_and_an_older_bundle_is_refused(operator):
    alfa = operator.hosts[0]
    key = re.search(r"^\w+\.\w+$", operator.type_in(operator.desk, "keys create"), re.MULTILINE)[0]
    operator.hand_out([alfa])
    ask = f"{CURL} -H 'Authorization: Bearer {key}' https://{alfa.address}:8000/store/public/x"
    until(lambda: operator.desk.succeeds(ask) == "404", 60, "the new key", every=1)
    alfa.succeeds("cp -p alfa.bundle older.bundle")
    operator.desk.succeeds(f"armazem keys revoke --keys bundles/keys.jsonl {key.partition('.')[0]}")
    operator.make_bundles()
    operator.type_in(operator.desk, "scp")
    installed = "cmp -s alfa.bundle /var/lib/armazem-machine/bundle.json && [ -e /var/lib/armazem-machine/renewal ]"
    alfa.succeeds(f"armazem-cluster start alfa.bundle & until {installed}; do sleep 0.01; done; kill -9 $!")
    until(lambda: operator.desk.succeeds(ask) == "401", 120, "the revocation", every=1)
    assert "could bring revoked keys back" in alfa.fails("armazem-cluster start older.bundle")
    assert len(set(re.findall(r"bundle of (.*)", operator.wait_until_healthy()))) == 2


def test_every_machine_shows_an_outdated_server_until_its_restart(operator):
    alfa, bravo, _ = operator.hosts
    bravo.succeeds("echo slowlog-max-len 7 >> /usr/local/share/armazem/deploy/redis/redis.conf.in")
    said = alfa.fails(block("sh", "status"))
    assert re.search(r"degraded: configuration of bravo: .*redis.conf.*Run on bravo: armazem-cluster restart", said), (
        said
    )
    bravo.succeeds("sudo armazem-cluster restart")
    assert_copies_are_apart(operator)
    assert "\nok: " in operator.type_in(alfa, "status")


def test_the_service_starts_what_has_ended(operator):
    bravo = operator.hosts[1]
    bravo.succeeds("cd /var/lib/armazem-machine/pids; kill -9 $(cut -d' ' -f1 api-2.pid redis-2.pid link.pid)")
    assert_copies_are_apart(operator)


def rounded(pauses):
    return ", ".join(f"{kind} {seconds:.1f} s" for kind, seconds in pauses.items())


def kill(operator, load, number, wait):
    host = operator.hosts[number]
    host.kill()
    wait()
    host.boot()
    operator.type_in(host, "armazem-cluster start")


def cut_off(operator, load, number, wait):
    host = operator.hosts[number]
    host.cut_off()
    since = time.monotonic()
    wait()
    last = {probe.kind: probe.served[-1][0] for probe in load.probes if probe.number == number}
    assert max(last["write"], last["Redis SET"]) < since
    # A primary may answer reads until it steps down, which must be before another one takes writes.
    writers = [probe for probe in load.probes if probe.number != number and probe.kind == "Redis SET"]
    assert max(last.values()) < min(end for probe in writers for begin, end in probe.served if begin > since)
    assert f"{host.name} at {host.address}, TCP port 26900" in operator.status(operator.hosts[number - 1])
    host.reconnect()


def replace(operator, load, number, wait):
    """charlie's successor has another address."""
    lost = operator.hosts[number]
    lost.kill()
    wait()
    address = "10.0.0.13" if lost.name == "charlie" else lost.address
    if address != lost.address:
        operator.file.write_text(operator.file.read_text().replace(lost.address, address))
        operator.hand_out([host for host in operator.hosts if host is not lost])
    operator.hosts[number] = operator.new_machine(lost.name, address)
    operator.start(operator.hosts[number])
    if address != lost.address:
        load.point_at_the_machines()


@pytest.fixture(scope="module")
def spared():
    """For each fault, the numbers of the machines that have not had it yet."""
    return collections.defaultdict(lambda: [0, 1, 2])


@pytest.mark.parametrize("count", [pytest.param(1, id="first"), pytest.param(2, id="rest", marks=pytest.mark.repeats)])
@pytest.mark.parametrize("fault", [kill, cut_off, replace])
def test_each_machine_in_turn(operator, spared, tmp_path, fault, count):
    """The machine of PostgreSQL's primary comes first. charlie is replaced first, because its address changes."""

    def role_of(number):
        health = parts_by_machine(operator.wait_until_healthy())[operator.hosts[number].name][f"postgres-{number + 1}"]
        return health.split(", ")[1]

    def comes_first(number):
        return operator.hosts[number].name == "charlie" if fault is replace else role_of(number) == "primary"

    with traffic(operator, tmp_path) as load:
        for number in sorted(spared[fault], key=comes_first, reverse=True)[:count]:
            spared[fault].remove(number)
            others = [other for other in load.numbers if other != number]
            role, begun = role_of(number), time.monotonic()
            fault(operator, load, number, lambda others=others: load.wait_until_served(others, AWAY_SECONDS))
            assert_copies_are_apart(operator)
            load.wait_until_served(load.numbers)
            what = f"{fault.__name__} {operator.hosts[number].name} ({role})"
            print(f"{what}: {rounded(load.pauses(others, begun))}; whole after {time.monotonic() - begun:.0f} s")
    assert client(operator, operator.hosts[2], "armazem get hello") == "world"


def test_all_machines_lose_power_together(operator):
    client(operator, operator.hosts[0], "armazem put last words")
    for host in operator.hosts:
        host.kill()
    for host in operator.hosts:
        host.boot()
    operator.start_together()
    assert client(operator, operator.hosts[1], "armazem get last") == "words"
    assert_copies_are_apart(operator)


def test_a_machine_for_apis_and_workers(operator):
    operator.add_to_file(block("toml", "[api-machines]"))
    operator.hand_out(operator.hosts)
    delta = operator.new_machine("delta", "10.0.0.4")
    assert "check passed" in operator.start(delta)
    operator.hosts.append(delta)
    assert client(operator, delta, "armazem get hello") == "world"
    assert list(parts_by_machine(operator.wait_until_healthy())["delta"]) == [
        "link",
        "haproxy",
        "api-4",
        "worker-4",
        "nginx",
    ]
    assert operator.secret("postgres-operator") not in (delta.home / "delta.bundle").read_text()
    etcd_peer = "curl -sSf -m 60 http://127.0.0.1:26471/version"
    operator.hosts[1].succeeds(etcd_peer)
    delta.fails(etcd_peer)
    assert "a machine with servers" in delta.fails(block("sh", "backup"))


def test_a_machine_is_stopped_for_maintenance(operator):
    bravo = operator.hosts[1]
    said = operator.type_in(bravo, "apt upgrade")
    assert "bravo is stopped" in said and "bravo is ready" in said and "SIGKILL" not in said, said
    assert "runs already" not in said
    operator.wait_until_healthy()


def test_backup_and_restore(operator):
    alfa, bravo, *_ = operator.hosts
    assert "Dumping the primary" not in operator.type_in(bravo, "backup")
    client(operator, alfa, "armazem put hello later; armazem put only-later 1")
    assert "alfa still runs api-1" in bravo.fails(block("sh", "restore monday.dump"))
    bravo.succeeds("head -c $(($(stat -c %s monday.dump) / 2)) monday.dump > cut.dump")
    assert "No data was changed" in bravo.fails("sudo armazem-cluster restore cut.dump")
    for host in operator.hosts:
        host.succeeds("sudo armazem-cluster stop api")
    assert "The queue is empty" in bravo.succeeds("sudo armazem-cluster backup complete.dump")
    for host in operator.hosts:
        operator.type_in(host, "stop api worker")
    assert "no worker runs" in bravo.fails("sudo armazem-cluster backup incomplete.dump")
    login = f"REDISCLI_AUTH={operator.secret('redis-operator')} redis-cli -c --user operator -p 26101"
    alfa.succeeds(f"{login} set armazem:left-over 1")
    operator.type_in(bravo, "restore monday.dump")
    assert alfa.succeeds(f"{login} exists armazem:left-over") == "0\n"
    for host in operator.hosts:
        operator.type_in(host, "armazem-cluster start")
    for host in operator.hosts:
        assert client(operator, host, "armazem get hello; armazem list only-") == "world"


def test_two_empty_machines_are_refused(operator):
    for number in 1, 2:
        lost = operator.hosts[number]
        lost.kill()
        operator.hosts[number] = host = operator.new_machine(lost.name, lost.address)
        operator.type_in(operator.desk, "scp", about=host)
    _, bravo, charlie, _ = operator.hosts
    assert "bravo cannot reach" in bravo.fails("sudo armazem-cluster start bravo.bundle --wait 0")
    assert "bravo and charlie have no data" in charlie.fails("sudo armazem-cluster start charlie.bundle")
    assert not list(charlie.data.glob("postgres-?"))


def test_the_packets_between_the_machines_have_no_value_and_no_password(operator):
    """The capture began before the first start. A marker in plain text shows that the search would find one."""
    file, marker = operator.network.folder / "between.pcap", "a marker in plain text"
    operator.hosts[0].succeeds(f"echo {marker} > /dev/udp/10.0.0.2/9")

    def captured():
        with file.open("rb") as stream:
            return mmap.mmap(stream.fileno(), 0, access=mmap.ACCESS_READ)

    until(lambda: captured().rfind(marker.encode()) >= 0, 60, "the marker in the capture", every=1)
    packets = captured()
    passwords = [file.read_text().strip() for file in (operator.bundles / "secrets").iterdir() if not file.suffix]
    assert len(passwords) > 10
    texts = [*passwords, operator.api_key(), VALUE, "." * 64, "probe-0-write", "armazem_records", "store-events"]
    assert [text for text in texts if packets.find(text.encode()) >= 0] == []
    other_ports = [
        "tcpdump",
        "-Z",
        "root",
        "-nr",
        file,
        "ip and not icmp and not igmp and not port 26900 and not port 9",
    ]
    assert subprocess.run(other_ports, capture_output=True, text=True, timeout=300, check=False).stdout == ""
    print(f"capture: {len(packets) / 2**20:.0f} MiB")


def test_every_command_of_the_guide_has_run(operator):
    """test_archive_of_machines.py has those with --at."""
    assert {one for one in blocks("sh") if "--at" not in one} == operator.typed
