"""The folder for what tests download, build or remember. All checkouts of a user share it, and it can be deleted."""

import os
from pathlib import Path

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "armazem"
# The builds of the image and of the package share this, so that the program is compiled and optimised only once.
FOR_THE_PACKAGE = CACHE / "package-build"
LINK_CACHE = FOR_THE_PACKAGE / "links"
