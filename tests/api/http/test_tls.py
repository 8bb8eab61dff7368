"""TLS on the server's own port: the same HTTP, who is refused and how it is said, and certificates that are renewed."""
import os
import re
import signal
import socket
import ssl
import subprocess

import pytest

from support import commands
from support.certificate import Certificate
from support.checks import assert_problem
from support.http_raw import Closed, RawConnection, request_bytes
from support.keys import path_of
from support.metrics import parse
from support.server import binary, child_environment, run_to_exit
from support.tls import TlsConnection
from support.wait import until

VERSIONS = [pytest.param(ssl.TLSVersion.TLSv1_2, id="1.2"), pytest.param(ssl.TLSVersion.TLSv1_3, id="1.3")]
GET_LIVE = request_bytes("GET", "/health/live")


@pytest.fixture
def certificate(tmp_path):
    return Certificate(tmp_path).make()


@pytest.fixture
def secured(start_server, certificate):
    def start(*options):
        return start_server(*certificate.options, *options)
    return start


@pytest.fixture
def server(secured):
    return secured()


def connect(server, certificate, **options):
    return TlsConnection(server.address, certificate.context(), **options)


def metrics_of(server, certificate):
    with connect(server, certificate) as connection:
        return parse(connection.exchange(request_bytes("GET", "/metrics")).body.decode())


@pytest.mark.parametrize("version", VERSIONS)
def test_values_of_any_size_on_one_connection(server, certificate, key, version):
    context = certificate.context()
    context.minimum_version = context.maximum_version = version
    with TlsConnection(server.address, context) as connection:
        for size in (0, 1, 16_383, 16_384, 16_385, 100_000, 1 << 20):
            value = os.urandom(size)
            assert connection.exchange(request_bytes("PUT", path_of(key), body=value), "PUT").status in (200, 201)
            assert connection.exchange(request_bytes("GET", path_of(key) + "?raw")).body == value


def test_requests_in_a_row_are_answered_in_that_order(server, certificate, key):
    targets = [path_of(f"{key}-{i}") for i in range(100)]
    with connect(server, certificate) as connection:
        connection.send(b"".join(request_bytes("PUT", target, body=b"%d" % i) for i, target in enumerate(targets)))
        assert [connection.read("PUT").status for _ in targets] == [201] * 100
        connection.send(b"".join(request_bytes("GET", target + "?raw") for target in targets))
        assert [connection.read().body for _ in targets] == [b"%d" % i for i in range(100)]


def test_a_client_that_reads_slowly_gets_all_of_it(server, certificate, key):
    value = os.urandom(1 << 20)
    narrow = lambda raw: raw.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)  # noqa: E731
    with connect(server, certificate, before_handshake=narrow) as connection:
        connection.exchange(request_bytes("PUT", path_of(key), body=value), "PUT")
        connection.send(request_bytes("GET", path_of(key) + "?raw") * 12)
        for _ in range(12):
            assert connection.read().body == value


def test_a_body_that_waits_to_be_asked_for(server, certificate, key):
    with connect(server, certificate) as connection:
        connection.send(request_bytes("PUT", path_of(key), {"Expect": "100-continue", "Content-Length": "5"}))
        assert connection.read_one().status == 100
        assert connection.exchange(b"hello", "PUT").status == 201


def test_changes_are_told(server, certificate, key):
    with connect(server, certificate) as watcher, connect(server, certificate) as writer:
        watcher.send(request_bytes("GET", f"/watch?key={key}"))
        assert watcher._read_head().status == 200
        writer.exchange(request_bytes("PUT", path_of(key), body=b"news"), "PUT")
        while b"event: put" not in watcher.buffer:
            assert watcher._fill(), watcher.buffer


def test_the_end_is_said(server, certificate):
    """`suppress_ragged_eofs` is off: without the server's word for the end, reading it raises."""
    with connect(server, certificate) as connection:
        assert connection.exchange(request_bytes("GET", "/health/live", {"Connection": "close"})).status == 200
        assert connection.socket.recv(1) == b""


def test_who_does_not_speak_tls_is_told(server, certificate):
    with RawConnection(server.address) as connection:
        answer = connection.exchange(GET_LIVE)
        assert_problem(answer, 400, "request-invalid")
        assert "https://" in answer.json()["detail"]
        assert connection.closed_by_server()
    with RawConnection(server.address) as connection:
        connection.send(b"\0\1\2\3 neither of them \r\n\r\n" * 20)
        assert connection.closed_by_server() or connection.ended
    assert metrics_of(server, certificate).value("armazem_http_rejected_total", reason="tls_handshake") == 2


@pytest.mark.filterwarnings("ignore:ssl.TLSVersion")
def test_old_versions_are_refused(server, certificate):
    context = certificate.context()
    context.set_ciphers("ALL:@SECLEVEL=0")
    context.minimum_version = context.maximum_version = ssl.TLSVersion.TLSv1_1
    with pytest.raises(ssl.SSLError, match="(?i)protocol version|unsupported protocol"):
        TlsConnection(server.address, context)


def test_old_ciphers_are_refused(server, certificate):
    context = certificate.context()
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    context.set_ciphers("ECDHE-ECDSA-AES128-SHA256:@SECLEVEL=0")
    with pytest.raises(ssl.SSLError, match="(?i)handshake failure"):
        TlsConnection(server.address, context)


@pytest.mark.slow
@pytest.mark.parametrize("offered, chosen", [(["h2", "http/1.1"], "http/1.1"), (["http/1.1"], "http/1.1"), (None, None)])
def test_the_protocol_is_agreed_on(server, certificate, offered, chosen):
    context = ssl.create_default_context(cafile=str(certificate.file))
    if offered:
        context.set_alpn_protocols(offered)
    with TlsConnection(server.address, context) as connection:
        assert connection.socket.selected_alpn_protocol() == chosen
        assert connection.exchange(GET_LIVE).status == 200


def test_who_offers_other_protocols_only_is_refused(server, certificate):
    context = ssl.create_default_context(cafile=str(certificate.file))
    context.set_alpn_protocols(["h2"])
    with pytest.raises(ssl.SSLError, match="(?i)no application protocol"):
        TlsConnection(server.address, context)


def test_others_are_served_during_a_handshake(secured, certificate):
    server = secured("--header-timeout", "10m")
    with RawConnection(server.address), connect(server, certificate) as other:
        assert other.exchange(GET_LIVE).status == 200


@pytest.mark.slow
def test_a_handshake_has_its_time(secured, certificate):
    server = secured("--header-timeout", "3s")  # The handshake of the request for the metrics must fit, too.
    with RawConnection(server.address) as silent:
        assert silent.closed_by_server()
    assert metrics_of(server, certificate).value("armazem_http_rejected_total", reason="tls_handshake") == 1


def test_one_connection_too_many_is_told_so(secured, certificate):
    server = secured("--max-connections", "1")
    with connect(server, certificate) as first:
        assert first.exchange(GET_LIVE).status == 200
        with connect(server, certificate) as second:
            assert_problem(second.read(), 503, "too-many-connections")


def test_a_server_that_stops_does_not_wait_for_handshakes(secured):
    server = secured("--grace", "10m", "--header-timeout", "10m")
    with RawConnection(server.address):
        server.stop()  # bounded: well below the grace time


def test_the_administration_speaks_it_too(secured, certificate):
    server = secured("--admin-listen", "127.0.0.1:0")
    with TlsConnection(server.admin_address, certificate.context()) as connection:
        assert connection.exchange(request_bytes("GET", "/metrics")).status == 200


# ---- renewal

def shown_by(server, *believed):
    """The certificate that a new connection is shown; it is one of these."""
    for certificate in believed:
        try:
            with connect(server, certificate) as connection:
                return connection.shown()
        except ssl.SSLCertVerificationError:
            continue
    raise AssertionError("none of the expected certificates")


@pytest.mark.slow
@pytest.mark.parametrize("how", ["by itself", "when told"])
def test_a_renewed_certificate_is_shown_without_a_restart(server, certificate, how):
    old = certificate.der()
    with connect(server, certificate) as standing:
        assert standing.shown() == old
        certificate.make(days=40)
        if how == "when told":
            os.kill(server.pid, signal.SIGHUP)
        until(lambda: shown_of_any(server) == certificate.der(), 10, "the new certificate")
        assert standing.exchange(GET_LIVE).status == 200, "connections that stand stay"
    ends = metrics_of(server, certificate).value("armazem_tls_certificate_expires_seconds")
    end = subprocess.run(["openssl", "x509", "-enddate", "-noout", "-in", str(certificate.file)], check=True, capture_output=True, text=True)
    assert ends == ssl.cert_time_to_seconds(end.stdout.strip().split("=")[1])


def shown_of_any(server):
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    with TlsConnection(server.address, context) as connection:
        return connection.shown()


@pytest.mark.slow
def test_what_cannot_be_used_leaves_the_old_one_in_force(server, certificate, tmp_path):
    old = certificate.der()
    other = Certificate(tmp_path, "other").make()
    good_key = certificate.key_file.read_bytes()
    certificate.key_file.write_bytes(other.key_file.read_bytes())
    until(lambda: metrics_of(server, certificate).value("armazem_tls_file_broken") == 1, 10, "the broken file in /metrics")
    assert shown_of_any(server) == old
    until(lambda: str(certificate.key_file) in server.log() and "stays in force" in server.log(), 10, "the line in the log")
    certificate.key_file.write_bytes(good_key)
    until(lambda: metrics_of(server, certificate).value("armazem_tls_file_broken") == 0, 10, "that it is mended")


# ---- the start

def refused(*options):
    code, printed = run_to_exit("serve", "--port", "0", "--store", "memory", *options)
    assert code != 0, printed
    return printed


def test_both_files_are_needed(certificate, owns_process):
    assert "--tls-key FILE" in refused("--tls-certificate", certificate.file)
    assert "--tls-certificate FILE" in refused("--tls-key", certificate.key_file)


@pytest.mark.slow
def test_files_that_cannot_be_used_are_named(certificate, tmp_path, owns_process):
    other = Certificate(tmp_path, "other").make()
    locked = Certificate(tmp_path, "locked").make(passphrase="secret")
    missing = tmp_path / "missing.pem"
    empty = tmp_path / "empty.pem"
    empty.touch()
    cases = [(missing, certificate.key_file, missing, "No such file"), (certificate.file, missing, missing, "No such file"),
             (certificate.file, empty, empty, "no start line|unsupported"), (certificate.file, other.key_file, other.key_file, "values mismatch"),
             (locked.file, locked.key_file, locked.key_file, "passphrase")]
    for shown, secret, named, why in cases:
        printed = refused("--tls-certificate", shown, "--tls-key", secret)
        assert str(named) in printed, printed
        assert re.search(why, printed), (why, printed)


# ---- our own clients

def url_of(server):
    return f"https://{server.address[0]}:{server.address[1]}"


def run(server, *args, given=None, **options):
    return commands.finish(commands.start(*args, "--url", url_of(server), stdin=subprocess.PIPE, **options), given)


def test_client_commands_speak_it(server, certificate):
    believe = "--ca-file", certificate.file
    assert run(server, "put", "shelf", "books", *believe).code == 0
    got = run(server, "get", "shelf", env={"ARMAZEM_CA_FILE": str(certificate.file)})
    assert got.code == 0 and got.out == "books"
    assert run(server, "list", *believe).out == "shelf\n"
    large = "x" * 900_000
    assert run(server, "put", "large", "-", *believe, given=large).code == 0
    assert run(server, "get", "large", *believe).out == large
    bench = run(server, "bench", "--count", "200", "--connections", "2", "--keys", "10", "--quiet", *believe)
    assert bench.code == 0, bench


def test_whom_they_do_not_know_they_do_not_trust(server, certificate, tmp_path):
    strangers = run(server, "get", "shelf")
    assert strangers.code == 4 and "self-signed certificate; --ca-file names the authorities to trust" in strangers.err
    missing = run(server, "get", "shelf", "--ca-file", tmp_path / "nobody.pem")
    assert missing.code != 0 and "nobody.pem" in missing.err


def test_a_certificate_for_somebody_else_is_not_believed(start_server, tmp_path):
    certificate = Certificate(tmp_path).make(names="DNS:store.example")
    server = start_server(*certificate.options)
    done = run(server, "get", "shelf", "--ca-file", certificate.file)
    assert done.code == 4 and "mismatch" in done.err


@pytest.mark.slow
def test_health_asks_by_it(server, certificate):
    host, port = server.address
    command = [binary(), "health", "--listen", host, "--port", str(port), *certificate.options]
    done = subprocess.run(command, capture_output=True, text=True, timeout=30, env=child_environment())
    assert done.returncode == 0 and '"status":"ready"' in done.stdout, done
    plain = subprocess.run(command[:6], capture_output=True, text=True, timeout=30, env=child_environment())
    assert plain.returncode == 1 and "https" in plain.stdout, plain


def test_client_that_leaves_in_the_middle_of_a_handshake(server, certificate):
    for _ in range(50):
        with RawConnection(server.address) as connection:
            connection.send(b"\x16\x03\x01\x02\x00\x01\x00")
    with connect(server, certificate) as connection:
        assert connection.exchange(GET_LIVE).status == 200
    with pytest.raises(Closed), RawConnection(server.address) as connection:
        connection.half_close()
        connection.read()
