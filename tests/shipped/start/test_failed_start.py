"""After a failed start: which container is named, and when the store may change."""

import pytest

from cluster.settings import Settings
from containers.diagnosis import RESTARTS_MAX, CrashLoops, describe, suspects
from containers.layout import Deployment
from first_start.report import Commands
from first_start.state import FirstStart

ORDER = ["cockroach-1", "cockroach-2", "migrate", "api", "nginx"]


def container(service, state="running", health="healthy", code=0, restarts=0):
    return {"id": service, "service": service, "state": state, "health": health, "exit": code, "restarts": restarts}


def crashing(service, restarts):
    return container(service, "restarting", code=1, restarts=restarts)


def test_crashed_servers_are_named_before_their_clients_and_once():
    containers = [
        container("nginx", health="unhealthy"),
        container("migrate", "exited", None, code=1),
        crashing("cockroach-2", 9),
        crashing("cockroach-1", 9),
    ]
    assert [describe(one) for one in suspects(containers, ORDER)] == [
        "cockroach-1 ended with exit code 1, and was restarted 9 times",
        "migrate ended with exit code 1",
    ]


def test_without_a_crash_the_unhealthy_are_named():
    containers = [container("api"), container("migrate", "exited", None), container("nginx", health="starting")]
    assert [describe(one) for one in suspects(containers, ORDER)] == ["nginx is not healthy"]
    containers.append(container("cockroach-2", health="unhealthy"))
    assert [describe(one) for one in suspects(containers, ORDER)] == ["cockroach-2 is not healthy"]


@pytest.mark.parametrize(("before", "enough"), [(0, RESTARTS_MAX), (50, 52)])
def test_only_crashes_of_this_start_end_it(before, enough):
    loops = CrashLoops()
    seen = [restarts for restarts in range(before, enough + 1) if loops.among([crashing("api", restarts)])]
    assert seen == [enough]


def native(data, store):
    return Settings.make(data, sql=store)


def in_containers(data, store):
    deployment = Deployment.make(data, store=store)
    deployment.directory("config")
    return deployment


@pytest.mark.parametrize("make", [native, in_containers])
@pytest.mark.parametrize(
    "steps", [[], ["begin"], ["begin", "attempt", "passed"], ["attempt"], ["begin", "stores_writes", "attempt"]]
)
def test_a_store_that_may_have_been_used_is_kept(tmp_path, make, steps):
    make(tmp_path, "cockroach").save()
    for step in steps:
        getattr(FirstStart(tmp_path), step)()
    with pytest.raises(ValueError, match="holds a cockroach store"):
        make(tmp_path, "patroni")


@pytest.mark.parametrize("make", [native, in_containers])
def test_a_store_that_has_never_passed_can_be_replaced(tmp_path, make):
    make(tmp_path, "cockroach").save()
    FirstStart(tmp_path).begin()
    FirstStart(tmp_path).attempt()
    make(tmp_path, "patroni").save()
    assert "patroni" in make(tmp_path, None).choices.__dict__.values()


def test_a_system_with_data_is_offered_another_directory(tmp_path):
    data = tmp_path / "my data"
    commands = Commands(["start"], ["stop"], data, tmp_path, unsaved=["--image", "x"], saved=["--port", "9"])
    command = commands.for_patroni(may_change_store=False).splitlines()[-1].strip()
    assert command == f"stop --data '{data}' && start --data '{data}-patroni' --port 9 --image x"
