"""A real NGINX in front of one server, as people set one up: below a path, with compression, without keep-alive."""

import contextlib
import shutil
import socket
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.wait import SCALE, until

NGINX = shutil.which("nginx") or shutil.which("nginx", path="/usr/sbin")
CONFIGURATION = """
daemon off;
master_process off;
pid nginx.pid;
events {{}}
http {{
  access_log off;
  client_body_temp_path body;
  proxy_temp_path proxy;
  fastcgi_temp_path fastcgi;
  uwsgi_temp_path uwsgi;
  scgi_temp_path scgi;
  keepalive_timeout 0;
  gzip on;
  gzip_types *;
  gzip_min_length 1;
  server {{
    listen 127.0.0.1:{port};
    location / {{ return 404; }}
    location /kv/ {{
      proxy_pass http://{upstream}/;
      proxy_http_version 1.1;
    }}
  }}
}}
"""


@contextlib.contextmanager
def nginx_before(address: tuple[str, int]) -> Iterator[str]:
    """Yields the URL of the server at `address`. It ends with /kv."""
    if not NGINX:
        pytest.skip("nginx is not installed")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with tempfile.TemporaryDirectory(prefix="armazem-nginx-") as folder:
        Path(folder, "nginx.conf").write_text(CONFIGURATION.format(port=port, upstream="{}:{}".format(*address)))
        with subprocess.Popen([NGINX, "-p", folder, "-c", "nginx.conf", "-e", "stderr"]) as process:
            try:
                # NGINX writes the file after it has begun to listen.
                until(lambda: Path(folder, "nginx.pid").exists() or process.poll() is not None, 20, "NGINX starts")
                assert process.poll() is None, "NGINX has ended"
                yield f"http://127.0.0.1:{port}/kv"
            finally:
                process.terminate()
                process.wait(20 * SCALE)
