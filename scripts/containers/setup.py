"""The service `setup` of compose.yaml. Its working directory has the volumes, laid out like a folder of the script."""

from __future__ import annotations

import os
import sys
from pathlib import Path

from containers import render
from containers.layout import Choices, Deployment

SHELL = "docker compose down && docker compose run --rm setup sh    # Run the next line in that shell."


def set_up(data: Path, store: str, net: str) -> None:
    """Keeps the passwords that exist, and writes only files whose content differs."""
    deployment = Deployment(data, Choices(store=store, net=net, redis_port=render.REDIS_PROTOCOL_PORT))
    first = (Deployment.load(data) or deployment).choices
    if (first.store, first.net) != (store, net):
        raise RuntimeError(
            f"these volumes have the store {first.store} in the network {first.net}, not {store} in {net}. "
            "Give Compose the files and ARMAZEM_NET of the first start, or delete all data: docker compose down -v"
        )
    deployment.broker_disks().require_majority(SHELL)
    deployment.save()
    render.render(deployment)


if __name__ == "__main__":
    try:
        set_up(Path.cwd(), os.environ["STORE"], os.environ["NET"])
    except (RuntimeError, OSError) as error:
        sys.exit(f"error: {error}")
    print("Done. The password of RabbitMQ's user operator: docker compose run --rm setup cat secrets/rabbitmq-operator")
