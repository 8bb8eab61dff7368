"""The server admits nobody whom the old one refused, and `doctor` says who can connect."""

from pathlib import Path

import pytest

from support.descriptors import descriptors
from support.doctor import doctor
from support.redis_volume import Volume
from support.small_disk import small_disk


@pytest.mark.parametrize("words", [("--tls-ca-cert-file", ""), ("--tls-port", "0", "--tls-auth-clients", "yes")])
def test_tls_that_is_turned_off_guards_nothing(volume, words):
    with volume.ours(*words) as redis:
        assert redis("PING") == "PONG"


def test_tls_that_was_turned_off_only_for_this_server_still_guards(volume, tmp_path):
    words = ("--tls-auth-clients", "yes", "--tls-port", "0")
    assert "tls-auth-clients. So everybody" in volume.refusal("--tls-port", "1", *words)
    own = {"ARMAZEM_TLS_CERTIFICATE": str(tmp_path / "certificate"), "ARMAZEM_TLS_KEY": str(tmp_path / "key")}
    assert "tls-auth-clients. So everybody" in volume.refusal(*words, **own)


@pytest.mark.parametrize("line", ["--tls-auth-clients yes", "--tls-ca-cert-file ca.pem", "--tls-ca-cert-dir ca"])
def test_client_certificates_need_a_password_in_their_place(volume: Volume, line: str) -> None:
    assert "client certificates" in volume.refusal(*line.split(), "--tls-port", "1")
    assert "tls-auth-clients. So everybody" in volume.refusal(*line.split())
    with volume.ours(*line.split(), "--requirepass", "s3cret") as redis:
        assert redis("GET", "a").text.startswith("NOAUTH") and "tls-auth-clients" in volume.log()
    with volume.ours(*line.split(), "--tls-auth-clients", "optional") as redis:
        assert redis("EXISTS", "a") == 0


@pytest.mark.parametrize("prefix", ["REDIS", "VALKEY"])
@pytest.mark.parametrize(
    "setting",
    [
        *["PASSWORD_FILE=/x", "ACLFILE=/x", "TLS_ENABLED=yes", "ALLOW_REMOTE_CONNECTIONS=no", "DISABLE_COMMANDS=DEL"],
        *["EXTRA_FLAGS_FILE=/x", "TLS_ENABLED_FILE=/x", "ALLOW_REMOTE_CONNECTIONS_FILE=/x"],
    ],
)
def test_a_variable_of_bitnami(volume: Volume, prefix: str, setting: str) -> None:
    name, value = f"{prefix}_{setting}".split("=")
    said = volume.refusal(**{name: value})
    assert name in said and "ARMAZEM_WITHOUT_KEYS" in said and not list(volume.path.iterdir())


@pytest.mark.parametrize("address", ["0.0.0.0", "127.0.0.1"])
@pytest.mark.parametrize("word", ["0", "no", "False", "", "1", "yes", "TRUE", '"true"', "true "])
def test_without_keys_is_true_or_false(volume: Volume, word: str, address: str) -> None:
    volume.prefix = ["unshare", "-rn"]
    assert "must be true or false" in volume.refusal("--bind", address, ARMAZEM_WITHOUT_KEYS=word)


def test_only_true_opens_the_port(volume: Volume) -> None:
    volume.prefix = ["unshare", "-rn"]
    variables = {"ARMAZEM_WITHOUT_KEYS": "false", "ARMAZEM_REDIS_IMAGE": "true", "REDIS_PASSWORD": "s3cret"}
    assert "So everybody" in volume.refusal("--bind", "0.0.0.0", "--dir", str(volume.path), **variables)
    with volume.starting("--bind", "0.0.0.0", ARMAZEM_WITHOUT_KEYS="true"):
        volume.wait_until_ready()
    assert "everybody who can reach the port" in volume.log()


def test_doctor_says_that_it_has_not_found_the_server(tmp_path: Path) -> None:
    assert f"noted its ports in {tmp_path}" in doctor("--data", tmp_path).text("ok server access")


def test_variables_that_refuse_nobody(volume: Volume) -> None:
    variables = {"REDIS_TLS_ENABLED": "no", "VALKEY_TLS_ENABLED": "yes", "VALKEY_TLS_AUTH_CLIENTS": "no"}
    with volume.ours(**variables, REDIS_ALLOW_REMOTE_CONNECTIONS="yes") as redis:
        assert redis("PING") == "PONG"


def test_a_file_that_bitnami_reads_unasked(volume: Volume) -> None:
    file = "/opt/bitnami/redis/mounted-etc/overrides.conf"
    with small_disk(Path("/opt"), 64) as disk:
        volume.prefix = disk.enter
        (seen := disk.seen / Path(file).relative_to("/opt")).parent.mkdir(parents=True)
        seen.write_text("requirepass s3cret\n")
        assert file in volume.refusal("--dir", str(volume.path), ARMAZEM_REDIS_IMAGE="true")


@pytest.mark.parametrize(
    ("line", "status", "words"),
    [
        ("--bind 127.0.0.1", "ok", "only this machine"),
        ("--bind 0.0.0.0 --requirepass s3cret", "ok", "need the password"),
        ("--bind 0.0.0.0 --protected-mode no", "note", "everybody"),
    ],
)
def test_doctor_reports_the_open_ports(volume: Volume, line: str, status: str, words: str) -> None:
    volume.prefix = ["unshare", "-rn"] if "0.0.0.0" in line else []
    with volume.starting(*line.split()):
        volume.wait_until_ready()
        found = doctor(env={"ARMAZEM_DATA": str(volume.path / "armazem")}).text(f"{status} server access")
    assert words in found and f"{line.split()[1]}:{volume.address[1]}" in found, found


def test_there_is_no_http_unless_its_port_is_given(volume: Volume) -> None:
    def listening_ports() -> int:
        sockets = descriptors([volume.process.pid])
        rows = [line.split() for line in Path("/proc/net/tcp").read_text().splitlines()[1:]]
        return len({row[1] for row in rows if row[3] == "0A" and f"socket:[{row[9]}]" in sockets})

    with volume.ours():
        assert listening_ports() == 1
    with volume.ours(ARMAZEM_PORT="0"):
        assert listening_ports() == 2
