"""./start.sh --cluster with API keys, TLS, another address, larger values and a file of settings."""

from cluster.ports import is_free, pick_base
from support.guide import Shell
from support.secured_front import LISTEN, SecuredFront


def test_every_setting_has_its_effect_and_is_remembered(scratch, tmp_path):
    front, shell, base = SecuredFront(tmp_path), Shell(tmp_path), pick_base()
    data, redis_port = f"--data {scratch / 'data'}", base + 379
    first = f"./start.sh --cluster {data} --sql single --port {base} --port-base {base} --redis-port {redis_port}"
    try:
        assert "--cache-ttl" in shell.fails(f"{first} --config {wrong_value(tmp_path)}")
        said = shell.succeeds(" ".join([first, *front.options]), ARMAZEM_API_KEY=front.key)
        assert "check passed" in said and f"https://{LISTEN}:{base}/store" in said, said
        assert is_free(base) and is_free(redis_port)
        assert "stop it first" in shell.fails(f"./start.sh --cluster {data} --listen 127.0.0.1")
        shell.succeeds(f"./stop.sh {data} api nginx")
        shell.succeeds(f"./start.sh --cluster {data}")
        front.prove(base, redis_port)
        assert 'lanes = "2"' in (scratch / "data/worker-1/armazem.toml").read_text()
        front.revoke()
        front.await_refusal(base)
    finally:
        shell.succeeds(f"./stop.sh {data}")


def wrong_value(folder):
    file = folder / "wrong.toml"
    file.write_text("cache-ttl = soon\n")
    return file
