"""The rules of a change of the passwords, without servers. Tests that only ./test.sh all runs have real ones."""

import json
import random
from dataclasses import replace

import pytest

from cluster import passwords, rabbitmq
from cluster.machines import bundles, password_turns
from cluster.machines.settings import MachineSettings
from cluster.password_change import ACCEPTING, AS_TWINS, FINISHED, RENEWED, PasswordChange
from cluster.settings import DataDirectory

MACHINES = (
    '[machines]\nalfa = "10.0.0.1"\nbravo = "10.0.0.2"\ncharlie = "10.0.0.3"\n[api-machines]\ndelta = "10.0.0.4"\n'
)


class Interrupted(Exception):
    pass


class Broker:
    """A commands.System that has only a broker and one client. It is interrupted before one of its effects."""

    has_patroni = False

    def __init__(self, folder, effects_left):
        self.folder, self.effects_left, self.users = folder, effects_left, {}
        self.restart()
        self.client = self.login("armazem", "rabbitmq-armazem")

    def login(self, user, secret):
        return self.folder.account(user), rabbitmq.password_hash(self.folder.secret(secret))

    def restart(self):
        self.load(json.loads(rabbitmq.definitions(self.folder)))

    def load(self, definitions):
        self.users |= {user["name"]: user["password_hash"] for user in definitions["users"]}

    def effect(self):
        assert self.client in self.users.items()
        self.effects_left -= 1
        if self.effects_left == 0:
            raise Interrupted

    def ask_broker(self, method, path, body=None):
        self.effect()
        assert self.login("operator", "rabbitmq-operator") in self.users.items()
        if method == "DELETE":
            del self.users[path.removeprefix("/users/")]
        elif method == "POST":
            self.load(body)
        return [{"name": name} for name in self.users]

    def evaluate_on_broker(self, erlang):
        self.effect()

    def use_passwords(self, change):
        self.effect()
        self.client = self.login("armazem", "rabbitmq-armazem")


@pytest.mark.parametrize("effect", range(1, 18))
def test_the_client_can_always_log_in_and_a_repetition_finishes(tmp_path, monkeypatch, effect):
    monkeypatch.setattr(passwords, "change_roles", lambda *_: None)
    broker = Broker(DataDirectory(tmp_path), effect)
    old = dict(broker.users)
    with pytest.raises(Interrupted):
        passwords.change_all(broker)
    begun = broker.folder.password_change()
    broker.restart()
    passwords.change_all(broker)
    assert broker.client in broker.users.items()
    assert broker.users.keys() == old.keys() and not broker.users.items() & old.items()
    assert {file.name: file.read_text() for file in (tmp_path / "secrets").iterdir()} == begun.new


def test_redis_accepts_the_password_of_the_step_before_and_after():
    steps = [PasswordChange({"redis": "old"}, {"redis": "new"}, step) for step in range(FINISHED + 1)]
    for server in steps:
        assert all(
            client.secret("redis") in server.accepted("redis") for client in steps if abs(client.step - server.step) < 2
        )
    assert steps[FINISHED].accepted("redis") == ["new"]


def test_cockroachdb_is_refused():
    with pytest.raises(ValueError, match="needs PostgreSQL"):
        passwords.require_possible("cockroach", None)


@pytest.fixture
def hand_out(tmp_path, monkeypatch):
    """It makes bundles, and returns the settings that each machine would have with its own."""
    (tmp_path / "cluster.toml").write_text(MACHINES)

    def facts(host, *_):
        settings = MachineSettings.installed(tmp_path / host.name)
        return {"passwords": password_turns.digest(settings), "password_steps": password_turns.steps_of(settings)}

    def make(new_passwords):
        made = bundles.make(tmp_path / "cluster.toml", tmp_path / "bundles", new_passwords)
        return [MachineSettings(tmp_path / host.name, bundles.Bundle.read(file)) for host, file in made]

    monkeypatch.setattr(password_turns, "ask", facts)
    for machine in make(False):
        machine.install()
    return make


def test_machines_wait_for_the_last_bundle_and_then_take_turns(hand_out):
    old, machines = hand_out(False)[0].bundle.secrets, hand_out(True)
    assert not machines[0].bundle.secrets.items() & old.items()
    for machine in machines[:-1]:
        machine.install()
        assert password_turns.turn_of(machine) is None and machine.secret("redis-armazem") == old["redis-armazem"]
    assert password_turns.risks(machines[0])[0].remedy == "Start the same bundles on delta"
    machines[-1].install()
    taken, chance = [], random.Random(1)
    for machine in chance.choices(machines, k=300):
        if turn := password_turns.turn_of(machine):
            step = turn.change.completed + 1
            taken.append((step, machine.host.number, turn.changes_users))
            machine.record(replace(turn.change, step=step, completed=step))
    assert [turn[:2] for turn in taken] == [(step, number) for step in range(1, 5) for number in range(1, 5)]
    assert [turn[:2] for turn in taken if turn[2] and turn[0] < FINISHED] == [(1, 1), (2, 1), (3, 1)]
    assert all(machine.secret("redis-armazem") == machines[0].bundle.secrets["redis-armazem"] for machine in machines)


def test_yet_other_passwords_are_refused_once_a_client_has_moved(hand_out):
    old, first = hand_out(False)[0].secret("etcd"), hand_out(True)
    for machine in first:
        machine.install()
    alfa, bravo, *_ = hand_out(True)
    for step in AS_TWINS, RENEWED:
        first[0].record(replace(first[0].password_change(), step=step, completed=step))
        for machine in alfa, bravo:
            with pytest.raises(ValueError, match="earlier change"):
                password_turns.require_fit_for_new(machine)
    first[0].record(replace(first[0].password_change(), step=ACCEPTING, completed=ACCEPTING))
    password_turns.require_fit_for_new(alfa)
    alfa.install()
    change = alfa.password_change()
    assert (change.old["etcd"], change.new["etcd"], change.step) == (old, alfa.bundle.secrets["etcd"], 0)
