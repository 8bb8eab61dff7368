"""The state of a change of the inner passwords, and the logins that follow from it. passwords.py makes the change.

Only Redis lets a user have two passwords. On the other servers, each user gets a twin for the time of the change.
Every file is rendered from this state, so a process that starts in the middle of a change gets logins that work.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Protocol

OF_PROCESSES = ("postgres-armazem", "rabbitmq-armazem", "redis-armazem")
OF_SERVERS = (
    *("postgres-operator", "postgres-replication", "patroni", "etcd"),
    *("rabbitmq-operator", "rabbitmq-admin", "erlang-cookie", "redis-operator", "redis-replication"),
)
TWIN_SUFFIX = "_interim"

# These are the steps, in their order.
WAITING = 0  # Nothing has changed yet.
ACCEPTING = 1  # Redis also accepts the new passwords, and PostgreSQL would admit the twin of its replicator.
AS_TWINS = 2  # Clients log in as the twins, with the new passwords.
RENEWED = 3  # The usual users have the new passwords, and clients log in as them again.
FINISHED = 4  # The twins are gone, and Redis has forgotten the old passwords.


class Logins(Protocol):
    def account(self, user: str) -> str:
        """Returns the name under which a client logs in as this user. Those of Redis never change."""

    def secret(self, name: str) -> str:
        """Returns the password that a client sends."""

    def accepted(self, name: str) -> list[str]:
        """Returns the passwords that Redis accepts."""


@dataclass(frozen=True)
class PasswordChange:
    old: dict[str, str]
    new: dict[str, str]
    step: int = WAITING  # Files are rendered for this step.
    completed: int = WAITING  # All running processes have reached this step.

    def account(self, user: str) -> str:
        return user + TWIN_SUFFIX * (self.step == AS_TWINS)

    def secret(self, name: str) -> str:
        return (self.new if self.step >= AS_TWINS else self.old)[name]

    def accepted(self, name: str) -> list[str]:
        return [self.old[name], self.new[name]] if self.has_two_logins() else [self.secret(name)]

    def has_two_logins(self) -> bool:
        return WAITING < self.step < FINISHED
