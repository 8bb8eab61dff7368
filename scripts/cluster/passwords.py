"""Changes all inner passwords of a running cluster. password_change.py names the steps.

A step first changes the servers' users, with logins that it leaves alone. Then it is recorded, and then the processes
follow. Each part can run again, so repeating the command finishes an interrupted change.
"""

from __future__ import annotations

import json
import secrets
from dataclasses import replace

from cluster import rabbitmq
from cluster.commands import System, say
from cluster.dumps import Server
from cluster.password_change import (
    ACCEPTING,
    AS_TWINS,
    FINISHED,
    OF_PROCESSES,
    OF_SERVERS,
    RENEWED,
    TWIN_SUFFIX,
    PasswordChange,
)
from cluster.postgres import disown_twins
from cluster.settings import PASSWORD_BYTES
from cluster.spare_standby import holds
from cluster.waiting import until

HELP = "after the start, change all passwords between the parts, without a stop; repeat it after an interruption"
TITLES = {
    ACCEPTING: "Preparing the servers",
    AS_TWINS: "Moving all clients to interim users",
    RENEWED: "Giving the users their new passwords, and moving the clients back",
    FINISHED: "Removing the interim users and the old passwords",
}
NODE_SECONDS = 120
# These are the roles of PostgreSQL, each with its password's name and the attributes of its twin.
ROLES = {
    "armazem": ("postgres-armazem", "IN ROLE armazem"),
    "operator": ("postgres-operator", "SUPERUSER"),
    "replicator": ("postgres-replication", "REPLICATION"),
}
ETCD_USER = "root"
# Each broker writes its own file, so that rabbitmqctl and a restart always find the cookie that it uses. Their
# connections stay open.
SET_COOKIE = """
Set = fun() ->
  File = filename:join(os:getenv("HOME"), ".erlang.cookie"), Next = File ++ ".next", file:delete(Next),
  ok = file:write_file(Next, ""), ok = file:change_mode(Next, 8#600), ok = file:write_file(Next, "{cookie}"),
  ok = file:rename(Next, File), true = erlang:set_cookie(node(), '{cookie}')
end,
[true = rpc:call(Node, erlang, apply, [Set, []], 20000) || Node <- [node() | nodes()]], ok.
"""


def require_possible(store: str, has_other_aim: object) -> None:
    if store == "cockroach":
        raise ValueError("--new-passwords needs PostgreSQL, and this cluster has CockroachDB.")
    if has_other_aim:
        raise ValueError("--new-passwords concerns the whole cluster as it is; leave out --only and --at.")


def change_all(system: System) -> None:
    """The system runs on one machine, and the caller holds its lock."""
    if system.folder.password_change() is None:
        old = {name: system.folder.secret(name) for name in (*OF_PROCESSES, *OF_SERVERS)}
        system.folder.record(PasswordChange(old, {name: secrets.token_hex(PASSWORD_BYTES) for name in old}))
    try:
        while change := system.folder.password_change():
            take_step(system, change, changes_users=True)
    except BaseException:
        say("The change of the passwords is unfinished. The cluster keeps serving; repeat the command.")
        raise
    say(f"All inner passwords are new. They are in {system.folder.data / 'secrets'}.")


def take_step(system: System, change: PasswordChange, changes_users: bool) -> None:
    """Of several machines, only one changes the users."""
    following = replace(change, step=change.completed + 1)
    say(f"Passwords, step {following.step} of {FINISHED}: {TITLES[following.step]} …")
    if changes_users and change.step < following.step and following.step >= AS_TWINS:
        change_roles(system, change, following)
        change_broker_users(system, change, following)
        if system.has_patroni:
            change_etcd_users(system, following)
    system.folder.record(following)
    system.use_passwords(following)
    system.folder.record(replace(following, completed=following.step))


def change_roles(system: System, present: PasswordChange, following: PasswordChange) -> None:
    primary = system.primary()
    nodes = system.nodes() if system.has_patroni else {"postgres": primary}
    if system.has_patroni:
        for name, node in nodes.items():
            await_on(node, has_loaded(present), f"Patroni on {name} to load its logins")
    roles = [role for role in ROLES if system.has_patroni or role != "replicator"]
    if following.step == FINISHED:
        twins = array([role + TWIN_SUFFIX for role in roles])
        unused = primary.sql(f"SELECT rolname FROM pg_roles WHERE rolname = ANY ({twins})").split()
        script = "".join(f"ALTER ROLE {twin} NOLOGIN;" for twin in unused)
    else:
        unused = roles if following.step == RENEWED else []
        script = "".join(give_password(role, following) for role in roles)
    position = primary.sql(f"{script} SELECT pg_current_wal_flush_lsn()").strip()
    has_roles = f"NOT pg_is_in_recovery() OR pg_last_wal_replay_lsn() >= '{position}'"
    for name, node in nodes.items():
        await_on(node, has_roles, f"{name} to replay the new roles, which a backup delays")
        await_on(node, ends_sessions(f"usename = ANY ({array(unused)})"), f"the earlier sessions on {name} to end")
    disown_twins(primary.sql)  # A migration may have run in the middle of the change.
    if following.step == FINISHED and unused:
        primary.sql(f"DROP ROLE {', '.join(unused)}")


def give_password(role: str, logins: PasswordChange) -> str:
    """Returns a script that also creates a twin that is missing."""
    name, (secret, attributes) = logins.account(role), ROLES[role]
    return f"""SELECT 'CREATE ROLE {name} LOGIN {attributes}' WHERE to_regrole('{name}') IS NULL \\gexec
        ALTER ROLE "{name}" PASSWORD '{logins.secret(secret)}';"""


def array(names: list[str]) -> str:
    return f"'{{{','.join(names)}}}'::name[]"


def ends_sessions(condition: str) -> str:
    """Returns a condition that ends these sessions, and holds if there was none."""
    ours = "backend_type IN ('client backend', 'walsender')"
    return f"(SELECT count(pg_terminate_backend(pid)) = 0 FROM pg_stat_activity WHERE {ours} AND {condition})"


def has_loaded(logins: PasswordChange) -> str:
    """Patroni does not say when it has reloaded its file, and keeps its session. So that session must come back."""
    operator, replicator = logins.account("operator"), logins.account("replicator")
    of_patroni = "application_name LIKE 'Patroni%'"
    admits_twin = f"EXISTS (SELECT FROM pg_hba_file_rules WHERE 'replicator{TWIN_SUFFIX}' = ANY (user_name))"
    return f"""{ends_sessions(f"{of_patroni} AND usename <> '{operator}'")}
        AND EXISTS (SELECT FROM pg_stat_activity WHERE {of_patroni})
        AND {admits_twin if logins.step == ACCEPTING else "true"}
        AND (pg_is_in_recovery() OR EXISTS (SELECT FROM pg_stat_replication WHERE sync_state = 'sync'))
        AND NOT EXISTS (SELECT FROM pg_stat_wal_receiver WHERE conninfo NOT LIKE '%user={replicator} %')"""


def await_on(node: Server, condition: str, what: str) -> None:
    """A node that is down needs nothing: its start reads the files of the present step, and the primary's log."""

    def is_met() -> bool:
        try:
            return holds(node, condition)
        except RuntimeError as error:
            if "ERROR:" in str(error):
                raise
            return "password authentication failed" not in str(error)

    until(is_met, NODE_SECONDS, what, every=1)


def change_broker_users(system: System, present: PasswordChange, following: PasswordChange) -> None:
    """Deleting a user also closes the connections that were opened with its old password."""
    if following.step == AS_TWINS:
        system.evaluate_on_broker(SET_COOKIE.format(cookie=following.secret("erlang-cookie")))
    else:
        unused = json.loads(rabbitmq.definitions(replace(present, step=present.step - 1)))["users"]
        existing = {user["name"] for user in system.ask_broker("GET", "/users")}
        for name in existing & {user["name"] for user in unused}:
            system.ask_broker("DELETE", f"/users/{name}")
    if following.step < FINISHED:
        system.ask_broker("POST", "/definitions", json.loads(rabbitmq.definitions(following)))


def change_etcd_users(system: System, following: PasswordChange) -> None:
    twin, login = ETCD_USER + TWIN_SUFFIX, {"name": following.account(ETCD_USER), "password": following.secret("etcd")}
    has_twin = twin in system.ask_etcd("auth/user/list", {})["users"]
    if following.step == FINISHED:
        if has_twin:
            system.ask_etcd("auth/user/delete", {"name": twin})
        return
    system.ask_etcd("auth/user/changepw" if has_twin else "auth/user/add", login)
    system.ask_etcd("auth/user/grant", {"user": login["name"], "role": "root"})
