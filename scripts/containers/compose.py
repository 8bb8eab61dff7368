"""Calls Docker and its plugin Compose, version 2.24.4 or later."""
import json
import os
import re
import shutil
import signal
import subprocess
from pathlib import Path
from typing import Any

from cluster import copies


class Unusable(Exception):
    """Docker does not work here. The text has the reason and what to do."""


def engine():
    """(CPUs, bytes of memory) of the engine's machine. Raises Unusable if no engine answers."""
    if shutil.which("docker") is None:
        raise Unusable("docker is not installed; see https://docs.docker.com/engine/install/, or on Debian 13 run "
                       "'apt install docker.io docker-compose'.")
    try:
        asked = subprocess.run(["docker", "info", "--format", "{{.NCPU}} {{.MemTotal}}"], capture_output=True, text=True, timeout=60)
    except subprocess.TimeoutExpired:
        raise Unusable("Docker's engine does not answer within 60 s; restart it (systemctl restart docker, or Docker Desktop).") from None
    # Some clients print zeros and end with 0 if there is no engine.
    if figures := re.fullmatch(r"([1-9]\d*) (\d+)", asked.stdout.strip()):
        return int(figures[1]), int(figures[2])
    if "permission denied" in asked.stderr.lower():
        raise Unusable("this user may not use Docker's engine; add the user to the group docker and log in again.")
    where = f" at {os.environ['DOCKER_HOST']}" if os.environ.get("DOCKER_HOST") else ""
    raise Unusable(f"Docker's engine does not answer{where}; start it (systemctl start docker, or Docker Desktop).")


def program():
    if subprocess.run(["docker", "compose", "version"], capture_output=True, timeout=30).returncode:
        raise Unusable("Docker Compose is not installed in version 2.24.4 or later; see https://docs.docker.com/compose/install/, "
                       "or on Debian 13 run 'apt install docker-compose'.")
    return ["docker", "compose"]


def run_to_its_end(command: list[str], timeout: float, **options: Any) -> subprocess.CompletedProcess[str]:
    """Ctrl-C waits for it. The engine finishes a stop even without its client, and the next start would take a container
    that is ending for a running one."""
    with subprocess.Popen(command, start_new_session=True, **options) as process:
        try:
            said = process.communicate(timeout=timeout)
        except KeyboardInterrupt:
            print("\nWaiting for the containers to stop. Press Ctrl-C again to leave at once.", flush=True)
            process.communicate(timeout=timeout)
            raise
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
    return subprocess.CompletedProcess(command, process.returncode, *said)


class Compose:
    def __init__(self, variables):
        self.variables = variables
        self.program = program()

    def environment(self):
        return {**os.environ, **self.variables}

    def run(self, *arguments, seconds=600, quiet=False, check=True):
        run = run_to_its_end if arguments[0] in ("stop", "down") else subprocess.run
        output = subprocess.PIPE if quiet else None
        done = run([*self.program, *arguments], env=self.environment(), text=True, timeout=seconds,
                   stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        if check and done.returncode:
            said = (done.stderr or "").strip() if quiet else ""
            raise RuntimeError(f"{' '.join([*self.program, *arguments])} failed with exit code {done.returncode}\n{said}".rstrip())
        return done

    def definitions(self):
        """{service: the hash of its definition}, as Compose writes it into a label of each new container."""
        return dict(line.split() for line in self.run("config", "--hash", "*", quiet=True).stdout.splitlines())

    def containers(self):
        """[{'service', 'name', 'id', 'state', 'health', 'exit', 'restarts', 'started', 'ports', 'definition', 'image'}, …],
        including ended containers. Raises copies.RunsElsewhere if they are those of another folder."""
        mine = f"label=com.docker.compose.project={self.variables['COMPOSE_PROJECT_NAME']}"
        identifiers = subprocess.run(["docker", "ps", "-aq", "--filter", mine], capture_output=True, text=True, timeout=60, check=True).stdout.split()
        if not identifiers:
            return []
        shown = subprocess.run(["docker", "inspect", *identifiers], capture_output=True, text=True, timeout=60)
        found = json.loads(shown.stdout or "[]")
        copies.require_own(Path(self.variables["ARMAZEM_DATA"]), "deployment.json",
                           {Path(mount["Source"]) for one in found for mount in one["Mounts"] if mount["Type"] == "bind"})
        return [{"service": one["Config"]["Labels"]["com.docker.compose.service"], "name": one["Name"].lstrip("/"), "id": one["Id"],
                 "state": one["State"]["Status"], "health": one["State"].get("Health", {}).get("Status"),
                 "exit": one["State"]["ExitCode"], "restarts": one["RestartCount"], "started": one["State"]["StartedAt"],
                 "definition": one["Config"]["Labels"].get("com.docker.compose.config-hash"), "image": one["Image"],
                 "ports": [int(binding["HostPort"]) for bindings in (one["HostConfig"]["PortBindings"] or {}).values() for binding in bindings]}
                for one in found]


def log_tail(container, lines=25):
    done = subprocess.run(["docker", "logs", "--tail", str(lines), container["id"]], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True, errors="replace", timeout=60)
    return done.stdout.splitlines()


def has_image(name):
    return subprocess.run(["docker", "image", "inspect", name], capture_output=True, timeout=60).returncode == 0


def docker(*arguments, given=None):
    """Returns the output. `given` is the input. Ctrl-C waits for a stop."""
    run = run_to_its_end if arguments[0] == "stop" else subprocess.run
    source = {"stdin": subprocess.DEVNULL} if given is None else {"input": given}
    done = run(["docker", *arguments], timeout=180, text=True, **source, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    if done.returncode:
        raise RuntimeError(f"docker {arguments[0]}: {done.stderr.strip()}")
    return done.stdout


def image_id(name):
    return docker("image", "inspect", "--format", "{{.Id}}", name).strip()


def pull(name):
    """The error, or None."""
    done = subprocess.run(["docker", "pull", "-q", name], capture_output=True, text=True, timeout=1200)
    return None if done.returncode == 0 else (done.stderr.strip() or done.stdout.strip()).splitlines()[-1]
