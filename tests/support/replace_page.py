"""The commands and the Compose file of the page "Copy from a running Redis"."""

import re

from support.manual import block_of
from support.server import ROOT

PAGE = ROOT / "docs/use/copy-from-redis.md"
PASSWORD = "kept-from-Redis"


def block(words: str) -> str:
    """The only block of code with these words."""
    return block_of("use/copy-from-redis.md", words)


def span(beginning: str) -> str:
    """The only code within a sentence that begins so."""
    [found] = re.findall(rf"`({re.escape(beginning)}[^`\n]*)`", PAGE.read_text("utf-8"))
    return found
