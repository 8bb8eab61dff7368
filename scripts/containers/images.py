"""Pulls and builds the images. A start of a stopped system also gets their fixes."""

import os
import shutil
import subprocess
from pathlib import Path

from cluster.settings import ROOT, write_private
from containers import compose, diagnosis, tools
from containers.layout import Choices, Deployment


def get_images(deployment: Deployment, renews: bool) -> None:
    """The images of the operator's own file are pulled only if they are missing."""
    of_store = f"{deployment.choices.store.upper()}_IMAGE"
    unwanted = {"MICROMAMBA_IMAGE", "COCKROACH_IMAGE", "POSTGRES_IMAGE"} - {of_store}
    renews = renews and deployment.choices.images == Choices.images
    for variable, name in deployment.images().items():
        if variable in unwanted or (not renews and compose.has_image(name)):
            continue
        print(f"  pulling {name} …", flush=True)
        why = compose.pull(name)
        if why and compose.has_image(name):
            print(f"  keeping the images that are here, because {name} cannot be pulled: {why}", flush=True)
            renews = False  # Each further attempt might take minutes to fail.
        elif why:
            text = (
                f"the image {name} is not here and cannot be pulled: {why}\n"
                "Other images can be named in a file like deploy/images.env: --images FILE."
            )
            raise diagnosis.StartFailed(text, []) if variable == of_store else compose.Unusable(text)


def require_fitting_engine(deployment: Deployment) -> None:
    """Runs one container as the services will run, before the long build."""
    probe = deployment.data / "engine-probe"
    write_private(probe, "", deployment.user() if os.geteuid() == 0 else None)
    try:
        command = [
            *tools.command(deployment, "HAPROXY_IMAGE", connects=False, mounts={probe: "/run/probe"}),
            "cat",
            "/run/probe",
        ]
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=120)
    finally:
        probe.unlink()
    if done.returncode:
        raise compose.Unusable(
            f"a confined container cannot read a file in {deployment.data}: {(done.stdout + done.stderr).strip()}\n"
            "If Docker runs without root or on another machine, use 'docker compose up', which mounts no folder. "
            "Replace Docker's snap by its packages: https://docs.docker.com/engine/install/"
        )


def build(deployment: Deployment, what: str, variable: str, *arguments: str | Path) -> None:
    print(f"  building the image of {what} (some minutes the first time) …", flush=True)
    done = subprocess.run(
        [
            "docker",
            "build",
            "-q",
            "-t",
            deployment.variables()[variable],
            "--build-arg",
            f"BASE={deployment.images()['BASE_IMAGE']}",
            *arguments,
        ],
        timeout=3600,
    )
    if done.returncode:
        raise compose.Unusable(f"the image of {what} could not be built: see above")


def build_store_image(deployment: Deployment, renews: bool) -> None:
    if deployment.choices.store != "patroni":
        return
    is_here = compose.has_image(deployment.variables()["PATRONI_IMAGE"])
    try:
        if renews or not is_here:
            build(deployment, "PostgreSQL with Patroni", "PATRONI_IMAGE", ROOT / "deploy/postgres")
    except compose.Unusable:
        if not is_here:
            raise
        print("  keeping the image of PostgreSQL that is here", flush=True)


def build_server_image(deployment: Deployment, ready: str | None) -> None:
    if ready:
        subprocess.run(["docker", "tag", ready, deployment.variables()["ARMAZEM_IMAGE"]], check=True, timeout=60)
        return
    version = next(
        line.split()[2] for line in (ROOT / "CMakeLists.txt").read_text().splitlines() if line.startswith("project(")
    )
    micromamba = deployment.images().get("MICROMAMBA_IMAGE")  # The Dockerfile has a default.
    own_tools = ["--build-arg", f"MICROMAMBA={micromamba}"] if micromamba else []
    build(
        deployment,
        "armazem",
        "ARMAZEM_IMAGE",
        "-f",
        ROOT / "deploy/Dockerfile",
        "--build-arg",
        f"VERSION={version}",
        "--build-arg",
        f"COMMIT={commit()}",
        *own_tools,
        ROOT,
    )


def commit() -> str:
    if shutil.which("git") is None:
        return "unknown"
    asked = subprocess.run(
        ["git", "-C", ROOT, "rev-parse", "--short", "HEAD"], capture_output=True, text=True, timeout=60
    )
    return asked.stdout.strip() or "unknown"
