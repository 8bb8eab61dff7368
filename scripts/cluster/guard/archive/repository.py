"""A directory or a bucket, through pgBackRest. Every failure is an OSError.

Each cluster has its own part, a "stanza", whose name is PostgreSQL's system identifier. Only child processes touch the
archive, so a mount that hangs cannot keep the guard from ending.
"""

from __future__ import annotations

import hashlib
import json
import os
import re
import subprocess
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path

from .. import wal

SETTINGS_FILE = "archive.json"  # It lies beside patroni.yml.
CALL_SECONDS = 120
SILENCE_SECONDS = 20
LONG_CALL_SECONDS = 48 * 3600
OFF = "off"
# pgBackRest gives these two errors by their codes, or by their names if they are the cause of another one.
DAMAGE = re.compile(r"\[(026|029|ChecksumError|FormatError)\]")
REPLACE_FILE = 'cd "$3" && umask 027 && mkdir -p "${1%/*}" && dd of="$1.$2" conv=fsync status=none && mv "$1.$2" "$1"'


class Damaged(OSError):
    """A file of the archive does not have the content that was written."""


@dataclass
class Place:
    """The operator's settings. `url` is empty if there are none, and OFF after an explicit 'none'."""

    url: str = ""
    path: str = ""
    keep_seconds: int = 0
    bucket: dict[str, str] = field(default_factory=dict)  # These are pgBackRest's options repo1-s3-*.
    authority: str = ""

    @property
    def is_set(self) -> bool:
        return self.url not in ("", OFF)


@dataclass(frozen=True)
class Copy:
    """A full copy. It needs the log from the position `start` to `stop`, and restores the times from `time` on."""

    label: str
    time: float
    timeline: int
    start: int
    stop: int
    data_bytes: int
    stored_bytes: int
    is_damaged: bool


def run(command: list[str], environment: Mapping[str, str], given: str = "", seconds: float = CALL_SECONDS) -> str:
    try:
        done = subprocess.run(
            ["setpriv", "--pdeathsig=KILL", *command],
            env={"PATH": os.environ["PATH"], **environment},
            input=given,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=seconds,
            start_new_session=True,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise TimeoutError(f"the archive has not answered within {seconds} s") from None
    if done.returncode:
        # The further lines of an error list the headers of the request.
        lines = re.findall(r"repo1: \[\w+\] (.*)", done.stderr) or done.stderr.strip().split("\n")
        first = lines[0].rpartition("]: ")[2].rstrip(":.")
        codes = re.findall(r"<Code>(\w+)</Code>", done.stderr + done.stdout)[:1]
        kind = Damaged if "pgbackrest" in command and DAMAGE.search(done.stderr) else OSError
        raise kind(" ".join([first or f"{command[0]} ended with code {done.returncode}", *codes]))
    return done.stdout


class Repository:
    def __init__(self, place: Place, scratch: Path, system: str = "", server: Mapping[str, str] | None = None) -> None:
        """`scratch` is a private folder. `server` has the variables with which pgBackRest reaches PostgreSQL."""
        self.place, self.scratch, self.system, self.server = place, scratch, system, dict(server or {})
        self.authority_file = scratch / f"{hashlib.sha256(place.authority.encode()).hexdigest()[:16]}.pem"
        if place.authority and not (self.authority_file.exists() and self.authority_file.stat().st_size):
            self.authority_file.write_text(place.authority)

    def of(self, system: str) -> Repository:
        return Repository(self.place, self.scratch, system, self.server)

    def environment(self) -> dict[str, str]:
        options = {
            "repo1-path": self.place.path,
            "repo1-type": "s3" if self.place.bucket else "posix",
            **{f"repo1-s3-{name}": value for name, value in self.place.bucket.items()},
            "repo1-storage-ca-file": str(self.authority_file) if self.place.authority else "",
            "stanza": self.system,
            "compress-type": "zst",
            "compress-level": "1",
            "io-timeout": str(SILENCE_SECONDS),
            "lock-path": str(self.scratch),
            "spool-path": str(self.scratch),
            "log-level-console": "off",
            "log-level-file": "off",
            "log-level-stderr": "error",
        }
        given = {f"PGBACKREST_{name.upper().replace('-', '_')}": value for name, value in options.items() if value}
        return given | self.server

    def call(self, *words: str, seconds: float = CALL_SECONDS) -> str:
        return run(["pgbackrest", "--no-config", *words], self.environment(), seconds=seconds)

    def require_directory(self, right: str = "-w") -> None:
        """pgBackRest would create a directory whose mount is missing, and then fill the local disk."""
        if not self.place.bucket:
            script = '[ -d "$1" ] && [ "$2" "$1" ] || { echo "$3 $(id -un) (uid $(id -u))" >&2; exit 1; }'
            complaint = f"{self.place.url} is no directory, or is closed to the user"
            run(["sh", "-c", script, "sh", self.place.path, right, complaint], {})

    def sizes(self, folder: str, *options: str) -> dict[str, int]:
        """Returns the entries of a folder, which may be absent. A folder has the size 0."""
        listed = json.loads(self.call("repo-ls", "--output=json", *options, *filter(None, [folder])))
        return {name: entry.get("size", 0) for name, entry in listed.items() if name != "."}

    def read(self, name: str) -> str | None:
        folder, _, file = name.rpartition("/")
        return self.call("repo-get", name) if file in self.sizes(folder) else None

    def write(self, name: str, text: str, writer: str) -> None:
        """Replaces a file as a whole. pgBackRest has no public command for that."""
        path, bucket = f"{self.place.path.rstrip('/')}/{name}", self.place.bucket
        if not bucket:
            run(["sh", "-c", REPLACE_FILE, "sh", name, writer, self.place.path], {}, text)
            return
        base = ("{bucket}.{endpoint}" if bucket["uri-style"] == "host" else "{endpoint}/{bucket}").format(**bucket)
        options = [
            ("url", f"https://{base}{path}"),
            ("aws-sigv4", f"aws:amz:{bucket['region']}:s3"),
            ("user", f"{bucket['key']}:{bucket['key-secret']}"),
            ("header", f"x-amz-content-sha256: {hashlib.sha256(text.encode()).hexdigest()}"),
            ("header", "Content-Type: application/json"),
            ("data-raw", text),
        ]
        if bucket.get("token"):
            options.append(("header", f"x-amz-security-token: {bucket['token']}"))
        if self.place.authority:
            options.append(("cacert", str(self.authority_file)))
        config = "".join(f"{name} = {json.dumps(value, ensure_ascii=False)}\n" for name, value in options)
        command = ["curl", "-q", "-sS", "--fail-with-body", "-X", "PUT", "-w", "%{http_code}", "--config", "-"]
        if (status := run(command, {}, config, SILENCE_SECONDS)[-3:]) != "200":
            raise OSError(f"the bucket answers a write with {status}")

    def write_missing_lists(self, writer: str) -> None:
        """pgBackRest creates a stanza's two lists only in an empty repository. It fills that of the copies anew."""

        def is_missing(name: str) -> bool:
            folder, _, file = name.rpartition("/")
            return not any(size for each, size in self.sizes(folder).items() if each in (file, f"{file}.copy"))

        missing = list(filter(is_missing, (f"{kind}/{self.system}/{kind}.info" for kind in ("archive", "backup"))))
        if not missing:
            return
        with tempfile.TemporaryDirectory(dir=self.scratch) as empty:
            Repository(Place(empty, empty), Path(empty), self.system, self.server).call("stanza-create")
            for name in missing:
                for target in f"{name}.copy", name:
                    self.write(target, Path(empty, name).read_text(), writer)
        self.call("expire", seconds=LONG_CALL_SECONDS)  # Without a retention, it removes no complete copy.

    def copies(self) -> list[Copy]:
        """The oldest comes first."""
        (stanza,) = json.loads(self.call("info", "--output=json"))
        if not stanza["db"]:
            raise OSError(f"its list of copies cannot be read: {stanza['status']['message']}")
        return [
            Copy(
                label=each["label"],
                time=each["timestamp"]["stop"] + 1,  # pgBackRest rounds it down.
                timeline=int(each["archive"]["stop"][:8], 16),
                start=wal.position(each["lsn"]["start"]),
                stop=wal.position(each["lsn"]["stop"]),
                data_bytes=each["info"]["size"],
                stored_bytes=each["info"]["repository"]["delta"],
                is_damaged=bool(each.get("error")),
            )
            for each in stanza["backup"]
        ]

    def make_copy(self) -> None:
        """The sender brings the log that the copy needs, and upkeep.py checks that."""
        options = "--type=full", "--start-fast", "--repo1-bundle", "--no-archive-check", "--no-expire-auto"
        self.call("backup", *options, "--no-resume", seconds=LONG_CALL_SECONDS)
