"""The folder for what tests download, build or remember. All checkouts of a user share it, and it can be deleted."""

import os
from pathlib import Path

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "armazem"
