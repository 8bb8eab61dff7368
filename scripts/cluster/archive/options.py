"""The settings `archive`, `archive-credentials` and `archive-keep`, in the words of one server."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Mapping
from dataclasses import asdict
from pathlib import Path
from urllib.parse import unquote

from cluster import settings_file
from cluster.guard.archive.repository import OFF, Place

ARCHIVE, CREDENTIALS, KEEP = NAMES = ("archive", "archive-credentials", "archive-keep")
UNIT_SECONDS = {"s": 1, "m": 60, "h": 3600, "d": 24 * 3600, "w": 7 * 24 * 3600}
KEEP_SECONDS_MIN = 60
BUCKET_URL = re.compile(r"s3://([\w.-]+)((?:/[\w-][\w.-]*)*)/?(?:\?(.*))?", re.ASCII)
PARAMETERS = {
    "endpoint": (r"https://[\w.-]+(:\d{1,5})?/?", "https://HOST or https://HOST:PORT, because pgBackRest needs TLS"),
    "region": (r"[\w-]+", "a name"),
    "style": ("host|path", "host or path"),
    "ca": ("/.+", "the whole path of a file"),
    "exclusive": ("yes|no", "yes or no"),  # A cluster needs no If-None-Match, so both are the same.
}
KEYS = {"key": "AWS_ACCESS_KEY_ID", "key-secret": "AWS_SECRET_ACCESS_KEY", "token": "AWS_SESSION_TOKEN"}


def keep_seconds(text: str) -> int:
    parts = re.findall(r"(\d+)(\w)", text) if re.fullmatch(r"([0-9]{1,8}[smhdw])+", text) else []
    seconds = sum(int(count) * UNIT_SECONDS[unit] for count, unit in parts)
    if seconds < KEEP_SECONDS_MIN:
        raise ValueError(f"{KEEP}: '{text}' is not a duration of at least 1m; write for example 30d.")
    return seconds


def parts_of(url: str) -> tuple[str, str, dict[str, str]]:
    """Returns the bucket, the prefix and the parameters. No error quotes the URL, which may have a key by mistake."""
    if not (parts := BUCKET_URL.fullmatch(url)):
        raise ValueError("archive: write a directory, or s3://BUCKET/PREFIX with letters, digits, '.', '_' and '-'.")
    pairs = (pair.partition("=") for pair in (parts[3] or "").split("&") if pair)
    parameters = {name: unquote(value) for name, _, value in pairs}
    for name, value in parameters.items():
        if name not in PARAMETERS:
            raise ValueError(f"archive: there is no parameter '{name}'; there are {', '.join(PARAMETERS)}.")
        if not re.fullmatch(PARAMETERS[name][0], value, re.ASCII):
            raise ValueError(f"archive: {name} must be {PARAMETERS[name][1]}.")
    return parts[1], parts[2] or "/", parameters


def checked_url(text: str, folder: Path) -> str:
    """An explicit 'none' is remembered, so that the cluster can tell it from a setting that was lost."""
    if text in ("none", OFF):
        return OFF
    if ":" in text:
        parts_of(text)
        return text
    return "/" + os.path.abspath(folder / text).lstrip("/")


def keys_in(file: Path) -> dict[str, str]:
    lines = re.findall(r"""(?:^|[\r\n])\s*(?:export +)?(\w+) *= *["']?([^\s"']+)""", settings_file.text_of(file))
    given = {name.upper(): value for name, value in lines}
    if sum(name.upper() == KEYS["key"] for name, _ in lines) != 1 or KEYS["key-secret"] not in given:
        raise ValueError(f"{CREDENTIALS}: {file} needs one line {KEYS['key']}=… and one {KEYS['key-secret']}=…")
    return {option: given[name] for option, name in KEYS.items() if name in given}


def is_set(values: Mapping[str, str]) -> bool:
    return Place(values.get(ARCHIVE, "")).is_set


def place_of(values: Mapping[str, str]) -> Place:
    """Checks that the settings fit together, and reads their files."""
    url = values.get(ARCHIVE, "")
    if not url and (idle := [name for name in NAMES if name in values]):
        raise ValueError(f"{idle[0]} would have no effect without archive.")
    keep = keep_seconds(values[KEEP]) if KEEP in values else 0
    if not url.startswith("s3://"):
        return Place(url, url, keep)
    if CREDENTIALS not in values:
        raise ValueError(f"a cluster sees no variables, so a bucket needs {CREDENTIALS}: a file with its AWS_… lines.")
    name, prefix, given = parts_of(url)
    region = given.get("region", "us-east-1")
    bucket = {
        "bucket": name,
        "region": region,
        "endpoint": given.get("endpoint", f"s3.{region}.amazonaws.com").removeprefix("https://").rstrip("/"),
        "uri-style": given.get("style", "path" if "endpoint" in given or "." in name else "host"),
        **keys_in(Path(values[CREDENTIALS])),
    }
    return Place(url, prefix, keep, bucket, settings_file.text_of(Path(given["ca"])) if "ca" in given else "")


def text_of(place: Place) -> str:
    return json.dumps(asdict(place))


def require_patroni(values: Mapping[str, str], store: str) -> None:
    if is_set(values) and store != "patroni":
        raise ValueError("the archive of a cluster needs PostgreSQL on three nodes: --store patroni.")
