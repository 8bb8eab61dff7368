"""The folder for what tests download, build or remember. All checkouts of a user share it, and it can be deleted."""

import os
from pathlib import Path

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "armazem"


def with_debians_cmake() -> dict[str, str]:
    """Returns the environment for a build that shares its objects with that of the image.

    Another version of CMake orders the compiler's options differently, so ccache would find nothing.
    """
    return os.environ | {"PATH": f"/usr/bin:{os.environ['PATH']}"}
