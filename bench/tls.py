#!/usr/bin/env python3
"""Measures the cost of TLS: the same server with and without it, and with NGINX for TLS.

    bench/tls.py [--seconds N] [--rounds N] [--out FILE]

wrk reads one key of 100 bytes from the memory store, with 64 kept-alive connections, and with a new connection for each request.
Each round measures all variants and starts with another one. Takes about two minutes.
Writes the section 'TLS' of bench/RESULTS.md.
"""
import argparse
import os
import re
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path[:0] = [str(ROOT / "tests")]

from lib import page  # noqa: E402 (the path comes first)
from support.certificate import Certificate  # noqa: E402
from support.client import Client  # noqa: E402
from support.http_raw import request_bytes  # noqa: E402
from support.server import Server  # noqa: E402
from support.tls import TlsConnection  # noqa: E402
from support.wait import until  # noqa: E402

CONNECTIONS = 64
NGINX = """
worker_processes auto; daemon off; pid {folder}/nginx.pid; error_log {folder}/error.log;
events {{ worker_connections 1024; }}
http {{
  access_log off;
  client_body_temp_path {folder}/body; proxy_temp_path {folder}/proxy; fastcgi_temp_path {folder}/f; uwsgi_temp_path {folder}/u; scgi_temp_path {folder}/s;
  upstream api {{ server 127.0.0.1:{upstream}; keepalive 64; keepalive_requests 1000000; }}
  server {{
    listen 127.0.0.1:{port} ssl reuseport; keepalive_requests 1000000;
    ssl_certificate {certificate}; ssl_certificate_key {key}; ssl_protocols TLSv1.2 TLSv1.3;
    location / {{ proxy_pass http://api; proxy_http_version 1.1; proxy_set_header Connection ""; proxy_set_header Host localhost; }}
  }}
}}
"""


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def cpu_seconds(pids):
    ticks = 0
    for pid in pids:
        fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
        ticks += int(fields[11]) + int(fields[12])
    return ticks / os.sysconf("SC_CLK_TCK")


class Contestant:
    def __init__(self, name, url, pids):
        self.name, self.url, self.pids = name, url, pids
        self.rates = {True: [], False: []}
        self.costs = {True: [], False: []}

    def measure(self, seconds, kept_alive):
        before = cpu_seconds(self.pids())
        header = [] if kept_alive else ["-H", "Connection: close"]
        done = subprocess.run(["wrk", "-t1", f"-c{CONNECTIONS}", f"-d{seconds}s", *header, self.url], capture_output=True, text=True, check=True)
        spent = cpu_seconds(self.pids()) - before
        count = int(re.search(r"(\d+) requests in", done.stdout)[1])
        # wrk takes the end of each connection for a read error when it was closed by the server; only statuses count then.
        assert "Non-2xx" not in done.stdout and (not kept_alive or "Socket errors" not in done.stdout), done.stdout
        self.rates[kept_alive].append(float(re.search(r"Requests/sec:\s+([\d.]+)", done.stdout)[1]))
        self.costs[kept_alive].append(spent / count * 1e6)


def start_nginx(folder, upstream, certificate):
    port = free_port()
    (folder / "nginx.conf").write_text(NGINX.format(folder=folder, upstream=upstream, port=port, certificate=certificate.file, key=certificate.key_file))
    nginx = subprocess.Popen([shutil.which("nginx", path="/usr/sbin:/usr/bin"), "-e", f"{folder}/error.log", "-c", f"{folder}/nginx.conf"])

    def answers():
        try:
            with TlsConnection(("127.0.0.1", port), certificate.context()) as connection:
                return connection.exchange(request_bytes("GET", "/health/live")).status == 200
        except OSError:
            return False
    until(answers, 10, "NGINX answers")
    return nginx, port


def children(pid):
    return [int(child) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()]


def report(contestants, options, command):
    openssl = " ".join(subprocess.run(["openssl", "version"], capture_output=True, text=True).stdout.split()[:2])
    lines = [f"wrk reads one key of 100 bytes from the memory store, with {CONNECTIONS} connections. {openssl},",
             f"a certificate with a P-256 key, TLS 1.3. Medians of {options.rounds} rounds of {options.seconds} s.",
             "CPU is the time that the server's processes use per request, including NGINX where it is in front.", "",
             "| | kept-alive requests per second | CPU | with a new connection for each request | CPU |", "| --- | --- | --- | --- | --- |"]
    for one in contestants:
        kept, new = (statistics.median(one.rates[kind]) for kind in (True, False))
        kept_cpu, new_cpu = (statistics.median(one.costs[kind]) for kind in (True, False))
        lines.append(f"| {one.name} | {kept:,.0f} | {kept_cpu:.1f} µs | {new:,.0f} | {new_cpu:.0f} µs |")
    plain, tls, nginx = contestants
    ratios = [f"{statistics.median(a / b for a, b in zip(tls.rates[True], other.rates[True])):.2f}" for other in (plain, nginx)]
    lines += ["", f"Compared within each round, TLS reaches {ratios[0]} × the kept-alive rate of plain HTTP, and {ratios[1]} × that of NGINX in front.", ""]
    return page.section("TLS", command, "\n".join(lines))


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--out", type=Path, default=page.PAGE)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)
        certificate = Certificate(folder).make()
        plain, secured = Server("--store", "memory"), Server("--store", "memory", *certificate.options)
        nginx = None
        try:
            plain.start()
            secured.start()
            Client(plain.address).put("key", b"v" * 100)
            with TlsConnection(secured.address, certificate.context()) as connection:
                assert connection.exchange(request_bytes("PUT", "/store/key", body=b"v" * 100), "PUT").status == 201
            nginx, port = start_nginx(folder, plain.address[1], certificate)
            contestants = [
                Contestant("plain HTTP", f"http://127.0.0.1:{plain.address[1]}/store/key?raw", lambda: [plain.pid]),
                Contestant("TLS", f"https://127.0.0.1:{secured.address[1]}/store/key?raw", lambda: [secured.pid]),
                Contestant("TLS by NGINX, plain HTTP behind it", f"https://127.0.0.1:{port}/store/key?raw", lambda: [plain.pid, nginx.pid, *children(nginx.pid)]),
            ]
            for round_number in range(options.rounds):
                for i in range(len(contestants)):
                    one = contestants[(i + round_number) % len(contestants)]
                    one.measure(options.seconds, kept_alive=True)
                    one.measure(options.seconds, kept_alive=False)
        finally:
            if nginx:
                nginx.terminate()
                nginx.wait(10)
            plain.close()
            secured.close()
    text = report(contestants, options, page.command_line("bench/tls.py", sys.argv[1:]))
    page.write(text, options.out)
    print(text)
    return 0


if __name__ == "__main__":
    sys.exit(main())
