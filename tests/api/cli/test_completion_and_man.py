"""armazem completion and armazem man: both work where they are used, and both know every flag of every command."""
import os
import pty
import re
import shutil
import subprocess
import termios

import pytest

from support.server import binary, child_environment
from support.wait import until

COMMANDS = ["serve", "worker", "migrate", "health", "backup", "deadletters", "deadletters list", "bench", "get", "put",
            "delete", "settings", "completion", "man"]


@pytest.fixture(scope="module")
def script(tmp_path_factory):
    path = tmp_path_factory.mktemp("completion") / "armazem.bash"
    path.write_bytes(subprocess.run([binary(), "completion", "bash"], check=True, stdout=subprocess.PIPE,
                                    env=child_environment()).stdout)
    return path


@pytest.fixture
def complete(script, tmp_path):
    """complete("armazem", "put", "--fi"): what bash offers for the last word."""
    def go(_, *words):
        program = ('source "$1"; shift; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); compopt() { :; }; _armazem; '
                   'printf "%s\\n" "${COMPREPLY[@]}"')
        done = subprocess.run(["bash", "--norc", "-uc", program, "bash", str(script), binary(), *words], cwd=tmp_path,
                              stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        assert done.returncode == 0 and not done.stderr, done
        return set(done.stdout.split())
    return go


def flags_of(command):
    """Those that --help shows, or --help-all where the command has it."""
    shown = flags_in_help(command, "--help")
    return flags_in_help(command, "--help-all") - {"--help-all"} if "--help-all" in shown else shown


def flags_in_help(command, flag):
    done = subprocess.run([binary(), *command.split(), flag], env=child_environment(), stdout=subprocess.PIPE, text=True)
    options = done.stdout.split("\nExamples:")[0]
    return set(re.findall(r"^ +(?:-h,)?(--[a-z-]+)", options, re.M))


@pytest.mark.parametrize("command", COMMANDS)
def test_every_flag_of_every_command(complete, command):
    assert flags_of(command) == {word for word in complete("armazem", *command.split(), "--") if word.startswith("--")}


def test_commands(complete):
    assert {"get", "put", "serve"} <= complete("armazem", "")
    assert complete("armazem", "deadl") == {"deadletters"}
    assert complete("armazem", "deadletters", "re") == {"replay"}
    assert complete("armazem", "completion", "b") == {"bash"}


def test_values(complete, tmp_path):
    (tmp_path / "value.json").touch()
    (tmp_path / "folder").mkdir()
    assert complete("armazem", "put", "key", "--file", "v") == {"value.json"}
    assert complete("armazem", "serve", "--data", "") == {"folder"}
    assert complete("armazem", "bench", "--route", "") == {"json", "raw"}
    assert complete("armazem", "bench", "--route", "=", "r") == {"raw"}
    assert complete("armazem", "bench", "--route", "=") == {"json", "raw"}
    assert complete("armazem", "put", "key", "--ttl", "") == set()


def test_a_key_that_is_called_like_a_command(complete):
    assert "--ttl" in complete("armazem", "put", "get", "--t")


def test_the_shell_accepts_it_as_its_completion(script):
    done = subprocess.run(["bash", "--norc", "-c", f"source {script} && complete -p armazem"], stdout=subprocess.PIPE, text=True)
    assert done.stdout == "complete -F _armazem armazem\n"


# ---- zsh and fish

def shell_environment(**more):
    """The scripts call the program by the name that was typed."""
    return child_environment({"PATH": f"{os.path.dirname(binary())}:{os.environ['PATH']}", **more})


def offered_by_fish(script, line, directory):
    done = subprocess.run(["fish", "--no-config", "-c", f"source {script}; complete -C '{line}'"], cwd=directory, check=True,
                          env=shell_environment(HOME=str(directory)), stdout=subprocess.PIPE, text=True)
    return {offer.split("\t")[0] for offer in done.stdout.splitlines()}


def offered_by_zsh(script, line, directory):
    """What a terminal shows after the tab key."""
    ours, theirs = pty.openpty()
    termios.tcsetwinsize(theirs, (500, 200))
    os.set_blocking(ours, False)
    shell = subprocess.Popen(["zsh", "-f", "-i"], stdin=theirs, stdout=theirs, stderr=theirs, cwd=directory,
                             env=shell_environment(TERM="dumb"), start_new_session=True)

    def answer(typed):
        """Everything until the next prompt."""
        shown = b""

        def prompt():
            nonlocal shown
            try:
                shown += os.read(ours, 65536)
            except BlockingIOError:
                pass
            return b"READY" in shown

        os.write(ours, typed.encode())
        until(prompt, 30, "a prompt of zsh")
        return shown.decode().split("READY")[0]

    try:
        answer(f"PS1=REA''DY LISTMAX=999; unsetopt list_types; autoload -U compinit; compinit -D -u; source {script}; "
               "bindkey '^I' list-choices\n")
        lines = answer(line + "\t").splitlines()[1:]
        return {word for offer in lines for word in offer.split(" -- ")[0].split()}
    finally:
        shell.kill()
        shell.wait()
        os.close(ours)
        os.close(theirs)


@pytest.fixture(scope="module", params=[offered_by_fish, offered_by_zsh], ids=["fish", "zsh"])
def offered(request, tmp_path_factory):
    shell = request.param.__name__.removeprefix("offered_by_")
    if not shutil.which(shell):
        pytest.skip(f"no {shell} here")
    directory = tmp_path_factory.mktemp(shell)
    (directory / "value.json").touch()
    script = directory / "script"
    script.write_bytes(subprocess.run([binary(), "completion", shell], check=True, stdout=subprocess.PIPE,
                                      env=child_environment()).stdout)
    return lambda line: request.param(script, line, directory)


@pytest.mark.slow
@pytest.mark.parametrize("command", ["get", "serve", "deadletters list", "bench"])
def test_every_flag_in_other_shells(offered, command):
    assert offered(f"armazem {command} --") == flags_of(command)


@pytest.mark.slow
def test_words_and_values_in_other_shells(offered):
    assert {"get", "put", "serve"} <= offered("armazem ")
    assert offered("armazem deadletters re") == {"replay"}
    assert offered("armazem completion ") == {"bash", "fish", "zsh"}
    assert offered("armazem bench --route ") == {"json", "raw"}
    assert offered("armazem put key --file v") == {"value.json"}
    assert offered("armazem put get --tt") == {"--ttl"}


# ---- The manual page

@pytest.fixture(scope="module")
def page():
    return subprocess.run([binary(), "man"], check=True, env=child_environment(), stdout=subprocess.PIPE).stdout


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("groff"), reason="no groff here (package groff-base)")
def test_the_page_renders_without_a_warning(page):
    done = subprocess.run(["groff", "-Kutf8", "-man", "-Tutf8", "-ww", "-rLL=100n", "-P-cbou"], input=page, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE)
    text = done.stdout.decode()
    assert done.returncode == 0 and not done.stderr, done.stderr.decode()
    for heading in ["NAME", "SYNOPSIS", "COMMANDS", "EXAMPLES", "ENVIRONMENT", "EXIT STATUS"]:
        assert re.search(rf"^{heading}$", text, re.M), heading
    assert "Armazém" in text and "'{\"user\":7}'" in text  # what a shell needs stands there as it must be typed


@pytest.mark.slow
def test_the_page_has_every_command_and_flag(page):
    text = page.decode().replace("\\-", "-")
    for command in COMMANDS:
        section = text.split(f"\n.SS armazem {command}\n", 1)[1].split("\n.SS ")[0]
        assert flags_of(command) - {"--help"} <= set(re.findall(r"^\\fB(--[a-z-]+)", section, re.M)), command
