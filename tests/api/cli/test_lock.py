"""armazem lock."""

import contextlib
import os
import pty
import select
import shutil
import signal
import subprocess
from pathlib import Path

import pytest

from armazem import Conflict, Store
from support.commands import finish, url_of
from support.cutting_proxy import CuttingProxy
from support.server import binary, child_environment
from support.wait import SCALE, take, until

TTL = 8 * SCALE
# Prints the id of a process that it has started, and never ends by itself.
FAMILY = "sleep 600 & echo $!; wait"


@pytest.fixture
def store(server):
    with Store(url_of(server), timeout=30 * SCALE) as made:
        yield made


@pytest.fixture
def hold(server, begin, key):
    """Starts a shell script under the lock. Returns the process and the script's first line."""

    def go(script, at=server):
        words = "lock", "--url", url_of(at), "--ttl", TTL, key, "--", "sh", "-c", script
        # Tests that a script runs in the background inherit an ignored SIGINT.
        process = begin(*words, stdin=subprocess.PIPE, prefix=("env", "--default-signal=INT"))
        return process, take(process.stdout, 1)[0].strip()

    return go


def has_ended(process_id):
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return Path(f"/proc/{process_id}/stat").read_text().rpartition(") ")[2].startswith("Z")
    return True


def test_arguments_input_token_and_exit_code(ask, store, key):
    words = ["[a,b]", "", "--", "--json", "++", "é x"]
    script = 'cat; printf "%s|" "$FENCING_TOKEN" "$@"; exit 42'
    for token in (1, 2):
        done = ask("lock", key, "--", "sh", "-c", script, "sh", *words, given=b"in|", env={"FENCING_TOKEN": "old"})
        assert (done.code, done.out.decode().split("|"), done.err) == (42, ["in", str(token), *words, ""], b"")
    assert store.get(key) is None


def test_armazem_runs_inside(ask, server, key):
    done = ask("lock", key, "--", binary(), "get", "--url", url_of(server), f"{key}.token")
    assert (done.code, done.out, done.err) == (0, b"1", b"")


def test_commands_that_cannot_run(ask, store, key, tmp_path):
    assert ask("lock", key, "--", tmp_path / "absent").code == 127
    assert ask("lock", key, "--", tmp_path).code == 126
    assert store.get(key) is None


def test_a_script_without_a_first_line_runs_in_sh(ask, key, tmp_path):
    script = tmp_path / "script"
    script.write_text('echo "$1"')
    script.chmod(0o755)
    assert ask("lock", key, "--", script, "ran").out == b"ran\n"


@pytest.mark.parametrize("words", [[], ["--"], ["true"], ["--ttl", "2d", "--", "true"], ["--wait", "", "--", "true"]])
def test_wrong_command_lines(ask, key, words):
    assert ask("lock", key, *words).code == 2


@pytest.mark.slow
def test_it_is_renewed_and_excludes_others(hold, ask, store, server, key):
    with contextlib.closing(CuttingProxy(server.address)) as proxy, store.watch(key) as changes:
        take(changes, 1)
        proxy.lost_answers = 1
        holder, token = hold("echo $FENCING_TOKEN; read line", at=proxy)
        proxy.lost_answers = 1
        assert {change.type for change in take(changes, 6)} == {"put"}  # the key, its token, and four renewals
        for wait in ("0", "200ms"):
            done = ask("lock", key, "--wait", wait, "--", "echo", "ran")
            assert (done.code, done.out) == (5, b"") and b"somebody else holds" in done.err
            assert b"process %d on " % holder.pid in done.err and b"has it until 20" in done.err
        with pytest.raises(Conflict):
            store.lock(key, wait=0).acquire()
        assert (token, finish(holder, "\n").code, store.get(key)) == ("1", 0, None)


@pytest.mark.parametrize("ttl, said", [(None, "its key never expires"), (600, "it expires at 20")])
def test_it_says_at_once_what_it_waits_for(begin, server, store, key, ttl, said):
    store.put(key, "a secret value", ttl=ttl)
    waiter = begin("lock", "--url", url_of(server), key, "--", "echo", "ran")
    (line,) = take(waiter.stderr, 1)
    assert line.startswith(f"waiting for the lock '{key}': {said}") and "secret" not in line
    store.delete(key)
    assert finish(waiter).out == "ran\n"


@pytest.mark.slow
def test_waiters_take_turns_after_a_dead_holder(begin, server, store, key, tmp_path):
    store.put(key, "a holder that has died", ttl=1)
    script = f"mkdir {tmp_path}/inside && echo $FENCING_TOKEN >> {tmp_path}/tokens && rmdir {tmp_path}/inside"
    waiters = [begin("lock", "--url", url_of(server), key, "--wait", "25", "--", "sh", "-c", script) for _ in range(6)]
    assert [finish(waiter).code for waiter in waiters] == 6 * [0]
    assert (tmp_path / "tokens").read_text().split() == list("123456")


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGUSR1])
def test_signals_are_passed_on(hold, store, key, number):
    holder, child = hold(FAMILY)
    holder.send_signal(number)
    assert (finish(holder).code, has_ended(child), store.get(key)) == (128 + number, True, None)


def test_what_the_command_leaves_behind_ends_before_the_release(hold):
    holder, child = hold("trap '' TERM; sleep 600 & echo $!")
    assert finish(holder).code == 0 and has_ended(child)


@pytest.mark.slow
@pytest.mark.parametrize("trap, said", [("trap 'echo asked; exit' TERM", "asked\n"), ("trap '' TERM", "")])
def test_a_lost_lock_stops_the_group(hold, store, key, trap, said):
    holder, child = hold(f"{trap}; {FAMILY}")
    store.put(key, "next")
    done = finish(holder)
    assert (done.code, done.out, has_ended(child)) == (7, said, True) and "deleted or changed" in done.err
    assert store.get(key).value == "next"


@pytest.mark.slow
def test_a_hung_server_stops_the_group(hold, start_server):
    server = start_server()
    holder, child = hold(FAMILY, at=server)
    server.process.send_signal(signal.SIGSTOP)
    try:
        done = finish(holder)
    finally:
        server.process.send_signal(signal.SIGCONT)
    assert (done.code, has_ended(child)) == (7, True) and "could not be renewed" in done.err


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("strace"), reason="needs strace")
@pytest.mark.parametrize(("slow_call", "victim"), [("sendto", "$PPID"), ("rt_sigprocmask", "-$PPID")])
def test_the_group_ends_if_armazem_is_killed_while_it_starts_the_command(server, begin, key, slow_call, victim):
    """The second case kills the process group of armazem before the guard has done anything."""
    slow = "setsid", "strace", "-DDf", "-b", "execve", "-o", "/dev/null", "-e", f"inject={slow_call}:delay_enter=300ms"
    script = f"sleep 600 >/dev/null 2>&1 & echo $!; kill -KILL {victim}"
    holder = begin("lock", "--url", url_of(server), "--ttl", 600, key, "--", "sh", "-c", script, prefix=slow)
    child = take(holder.stdout, 1)[0].strip()
    try:
        until(lambda: has_ended(child), 10, "the end of the command's group")
    finally:
        if not has_ended(child):
            os.kill(int(child), signal.SIGKILL)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("strace"), reason="needs strace")
def test_the_command_does_not_begin_if_the_lock_has_expired_meanwhile(ask, key):
    slow_start = "strace", "-f", "-b", "execve", "-o", "/dev/null", "-e", "inject=pipe2:delay_enter=6s"
    done = ask("lock", "--ttl", 6, key, "--", "echo", "ran", prefix=slow_start)
    assert (done.code, done.out) == (7, b""), done


@pytest.mark.slow
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGSTOP])
def test_the_group_ends_before_the_next_holder_begins_even_without_armazem(hold, store, key, number):
    holder, child = hold(FAMILY)
    holder.send_signal(number)
    with store.lock(key, wait=30 * SCALE):
        assert has_ended(child)


def test_release_after_a_renewal_whose_answer_never_came(ask, server, store, key):
    assert ask("lock", key, "--", binary(), "touch", "--url", url_of(server), key, "--ttl", "30").code == 0
    assert store.get(key) is None


def test_the_command_and_then_the_caller_can_read_the_terminal(server, key):
    script = f"{binary()} lock --url {url_of(server)} {key} -- sh -c 'read a; echo got $a'; read b; echo then $b"
    ours, theirs = pty.openpty()
    command = ["setsid", "--ctty", "sh", "-c", script]
    with subprocess.Popen(command, stdin=theirs, stdout=theirs, stderr=theirs, env=child_environment()) as shell:
        shown = bytearray()

        def has_both():
            while select.select([ours], [], [], 0)[0]:
                shown.extend(os.read(ours, 999))
            return b"got one" in shown and b"then two" in shown

        try:
            os.write(ours, b"one\ntwo\n")
            until(has_both, 30, "both lines")
        finally:
            shell.kill()
            os.close(ours)
            os.close(theirs)
