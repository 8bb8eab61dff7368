"""`armazem doctor` finds what is planted in a real RabbitMQ, and nothing in a healthy system with all three tiers."""

import contextlib
import socket
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from cluster import Cluster, redis
from support import commands
from support.client import Client
from support.doctor import Report, doctor
from support.own_servers import Database, await_health
from support.server import Server, run_to_exit
from support.wait import until

EVERYTHING = {"configure": ".*", "write": ".*", "read": ".*"}
OF_APPLICATION = {"configure": r"^amq\.gen", "write": r"^amq\.default$", "read": r"^(amq\.gen|store-events)"}
OF_MIGRATE = {"configure": "^store-events", "write": r"^(amq\.default$|store-events)", "read": "^store-events"}
NO_WORKER = "warning queue workers"


class Broker:
    """A virtual host of its own, with the users "admin" and "app"."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.node = cluster.components["rabbitmq-1"]
        self.name = name
        self.store = ("--store", cluster.tiers["sql"].url())
        self.api("PUT", f"/vhosts/{name}", {})
        for user, permissions in (("admin", EVERYTHING), ("app", OF_APPLICATION)):
            self.api("PUT", f"/users/{user}", {"password": "the/pass@word", "tags": ""})
            self.api("PUT", f"/permissions/{name}/{user}", permissions)
        self.api("PUT", f"/permissions/{name}/operator", EVERYTHING)

    def api(self, method: str, path: str, body: object = None) -> Any:
        return self.node.api(method, path, body, seconds=60)

    def url(self, user: str = "app") -> str:
        return f"amqp://{user}:the%2Fpass%40word@127.0.0.1:{self.node.port}/{self.name}"

    def migrate(self) -> None:
        code, printed = run_to_exit("migrate", *self.store, "--queue", self.url("admin"), seconds=60)
        assert code == 0, printed

    def replace_queue(self, queue: str, arguments: dict[str, object]) -> None:
        self.api("DELETE", f"/queues/{self.name}/{queue}")
        self.api("PUT", f"/queues/{self.name}/{queue}", {"durable": True, "arguments": arguments})

    def publish(self, queue: str) -> None:
        message = {"routing_key": queue, "payload": "kept", "payload_encoding": "string", "properties": {}}
        assert self.api("POST", f"/exchanges/{self.name}/amq.default/publish", message)["routed"]

    def take_all(self, queue: str) -> list[tuple[str, bool]]:
        """Each message, and whether it was delivered before."""
        question = {"count": 10, "ackmode": "ack_requeue_false", "encoding": "auto"}
        messages = self.api("POST", f"/queues/{self.name}/{queue}/get", question)
        return [(message["payload"], message["redelivered"]) for message in messages]

    def examine(self, *more: object, user: str = "app") -> Report:
        return doctor(*self.store, "--queue", self.url(user), *more)


@pytest.fixture(scope="module")
def cluster(module_scratch: Path) -> Iterator[Cluster]:
    made = Cluster.make(module_scratch / "data", free_ports=True, sql="single")
    try:
        made.start("sql", "epmd", "rabbitmq-1")
        yield made
    finally:
        made.stop()


@pytest.fixture
def broker(cluster: Cluster, tmp_path: Path) -> Broker:
    made = Broker(cluster, tmp_path.name)
    made.migrate()
    return made


def test_a_password_after_a_wrong_separator_is_not_shown(broker: Broker) -> None:
    report = doctor(*broker.store, "--queue", broker.url() + "&password=Secret9x")
    assert "problem queue connection" in report.wrong and "Secret9x" not in report.printed, report.printed


def test_a_healthy_system_has_no_finding_and_keeps_its_data(
    cluster: Cluster, broker: Broker, start_server: Callable[..., Server]
) -> None:
    cluster.start("redis")
    tiers = (*broker.store, "--queue", broker.url(), "--cache", redis.url(cluster.settings))
    rows = "SELECT * FROM armazem_records ORDER BY key; SELECT * FROM armazem_changes ORDER BY position"
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.stop, "redis")
        worker = stack.enter_context(commands.start("worker", "--port", 0, *tiers, stderr=subprocess.DEVNULL))
        stack.callback(worker.kill)
        server = start_server(*tiers)
        stack.callback(server.stop)
        for tier in ("store", "queue", "cache"):
            await_health(server, tier, "ok")
        client = stack.enter_context(contextlib.closing(Client(server.address)))
        assert client.put("key", b"value", {"Prefer": "wait=30"}).status == 201
        before = Database(cluster).sql(rows)

        report = doctor(*tiers)
        assert report.wrong == set(), report.printed
        assert report.text("ok queue queue-type").count("quorum") == 2
        assert "may publish" in report.text("ok queue permissions")
        assert len(report.text("ok cache version").splitlines()) == 6
        assert Database(cluster).sql(rows) == before != ""
        assert client.get_raw("key").body == b"value"


def test_waiting_writes_and_dead_letters_are_reported_and_not_delivered(broker: Broker) -> None:
    queues = ("store-events.0", "store-events.dead")
    for queue in queues:
        broker.publish(queue)
    report = broker.examine(user="admin")
    assert report.wrong == {NO_WORKER, "warning queue dead-letters"}
    assert "messages that wait: 1" in report.text(NO_WORKER) and report.text("ok queue queues")
    assert [broker.take_all(queue) for queue in queues] == [[("kept", False)]] * 2


def test_a_missing_queue_is_not_created(broker: Broker) -> None:
    for _ in range(2):
        report = broker.examine("--queue-partitions", 2, user="admin")
        assert report.wrong == {NO_WORKER, "problem queue queues"}
        assert "store-events.1 does not exist" in report.text("problem queue queues")


@pytest.mark.parametrize("kind", ["classic", "stream"])
def test_a_queue_of_another_type(broker: Broker, kind: str) -> None:
    broker.replace_queue("store-events.0", {"x-queue-type": kind})
    broker.publish("store-events.0")
    report = broker.examine()
    assert report.wrong == {NO_WORKER, "problem queue queue-type"}
    assert f"store-events.0 is a {kind}" in report.text("problem queue queue-type")
    if kind == "classic":
        assert broker.take_all("store-events.0") == [("kept", False)]


def test_a_queue_with_other_arguments(broker: Broker) -> None:
    broker.replace_queue("store-events.0", {"x-queue-type": "quorum", "x-overflow": "drop-head"})
    assert "store-events.0" in broker.examine(user="admin").text("problem queue queues")
    assert "armazem migrate" in broker.examine().text("note queue queues")


@pytest.mark.parametrize("kind", ["configure", "write", "read"])
def test_a_missing_permission(broker: Broker, kind: str) -> None:
    broker.api("PUT", f"/permissions/{broker.name}/app", OF_APPLICATION | {kind: "^$"})
    report = broker.examine()
    assert report.wrong == {NO_WORKER, "problem queue permissions"}, report.printed


def test_the_user_of_migrate_is_named_as_such(broker: Broker) -> None:
    broker.api("PUT", f"/permissions/{broker.name}/admin", OF_MIGRATE)
    report = broker.examine(user="admin")
    assert report.wrong == {NO_WORKER, "problem queue permissions"} and report.text("ok queue queues")
    assert "only for 'armazem migrate'" in report.text("problem queue permissions")


def test_a_wrong_login_and_a_dead_host(broker: Broker) -> None:
    broker.examine(user="nobody").assert_only("problem queue connection", "ACCESS_REFUSED")
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        url = broker.url().replace("@", f"@127.0.0.1:{unused.getsockname()[1]},")
        assert doctor(*broker.store, "--queue", url).wrong == {NO_WORKER, "warning queue connection"}


def test_a_memory_alarm(broker: Broker) -> None:
    broker.node.control("set_vm_memory_high_watermark", "absolute", "1")
    try:
        until(lambda: "memory" in broker.examine().text("problem queue alarm"), 60, "the alarm to be found")
    finally:
        broker.node.control("set_vm_memory_high_watermark", "0.4")
