"""The files that Docker sends to a build, by the rules of .dockerignore, found without Docker."""

import os
import re
from pathlib import Path

WILDCARDS = {"**/": "(?:.*/)?", "**": ".*", "*": "[^/]*", "?": "[^/]"}


def rules_of(text):
    """[(admits, pattern)] of a .dockerignore. A pattern also covers everything below a folder that it matches."""
    rules = []
    for line in map(str.strip, text.splitlines()):
        if not line or line.startswith("#"):
            continue
        assert not re.search(r"[\[\\]", line), f"this reader knows no classes of characters and no escapes: {line}"
        assert not re.match(r"!.*[*?].*/", line), f"Docker's classic builder admits no folder by a wildcard: {line}"
        parts = re.findall(r"\*\*/|\*\*|.", os.path.normpath(line.removeprefix("!")).lstrip("/"))
        pattern = "".join(WILDCARDS.get(part, re.escape(part)) for part in parts)
        rules.append((line.startswith("!"), re.compile(f"{pattern}(?:/.*)?")))
    return rules


def admitted(files, ignore_text):
    """The last rule that matches a file decides."""
    rules = rules_of(ignore_text)[::-1]
    return {file for file in files if next((admits for admits, pattern in rules if pattern.fullmatch(file)), True)}


def instructions(dockerfile):
    """[(keyword, rest)], with continued lines joined."""
    lines = Path(dockerfile).read_text().replace("\\\n", " ").splitlines()
    return [tuple(line.split(None, 1)) for line in lines if line.strip() and not line.startswith("#")]
