"""A real MinIO on loopback, with TLS. It comes from PATH, or else from conda-forge, and never calls its makers."""

import hashlib
import os
import shutil
import socket
import subprocess
from pathlib import Path

from support import conda_forge
from support.cache import CACHE
from support.certificate import Certificate
from support.wait import until

VERSION = "2025.01.20"
KEY_ID, SECRET = "id-of-the-tests", "secret/of+the=tests"
CREDENTIALS = {"AWS_ACCESS_KEY_ID": KEY_ID, "AWS_SECRET_ACCESS_KEY": SECRET}
MISSING = None if shutil.which("minio") or shutil.which("micromamba") else "neither minio nor micromamba is installed"
SETTINGS = {
    "MINIO_ROOT_USER": KEY_ID,
    "MINIO_ROOT_PASSWORD": SECRET,
    "MINIO_UPDATE": "off",
    "MINIO_CALLHOME_ENABLE": "off",
    "MINIO_BROWSER": "off",
    "MINIO_API_REQUESTS_MAX": "64",
    "GOMEMLIMIT": "1GiB",
}


def program() -> str:
    if found := shutil.which("minio"):
        return found
    folder = CACHE / f"minio-{VERSION}"
    conda_forge.install(folder, f"minio-server={VERSION}")
    return str(folder / "bin/minio")


class Minio:
    """It has one bucket. The port stays the same when it starts again."""

    def __init__(self, folder: Path, names: str = "IP:127.0.0.1") -> None:
        self.folder = folder
        self.certificate = Certificate(folder).make(names=names)
        shutil.copy(self.certificate.file, folder / "public.crt")
        shutil.copy(self.certificate.key_file, folder / "private.key")
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.address = f"127.0.0.1:{probe.getsockname()[1]}"
        self.start()

    def start(self) -> None:
        command = ["prlimit", f"--data={4 << 30}", program(), "server", "--quiet", "--address", self.address]
        command += ["--certs-dir", str(self.folder), str(self.folder / "data")]
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), **SETTINGS}
        with open(self.folder / "log", "a") as log:
            self.process = subprocess.Popen(command, env=environment, stdout=log, stderr=log)
        try:
            until(lambda: self.request("PUT", "")[0] in (200, 409), 120, "MinIO has its bucket", every=0.2)
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        self.process.kill()
        self.process.wait()

    def url(self, prefix: str) -> str:
        return f"s3://bucket/{prefix}?endpoint=https://{self.address}&ca={self.certificate.file}"

    def request(self, method: str, target: str, body: bytes | None = None, header: str = "") -> tuple[int, bytes]:
        command = ["curl", "--silent", "--noproxy", "*", "--cacert", str(self.certificate.file), "--request", method]
        command += [
            "--aws-sigv4",
            "aws:amz:us-east-1:s3",
            "--user",
            f"{KEY_ID}:{SECRET}",
            "--write-out",
            "%{http_code}",
        ]
        command += ["--header", f"x-amz-content-sha256: {hashlib.sha256(body or b'').hexdigest()}"]
        command += ["--data-binary", "@-", "--header", "Content-Type: application/octet-stream"] if body else []
        command += ["--header", header] if header else []
        command.append(f"https://{self.address}/bucket{target}")
        said = subprocess.run(command, input=body, capture_output=True, check=False, timeout=120).stdout
        return int(said[-3:]), said[:-3]
