"""The examples of the tiers fit the pods that use them, and the README's commands make a Redis that accepts them."""

import os
import re
import subprocess

from cluster.component import program
from cluster.ports import pick_base
from manifests import KUBERNETES, ROOT, objects, of_kind
from support.wait import until
from test_kubernetes import BASE, OPERATORS, known_settings

README = (KUBERNETES / "README.md").read_text()
# Keeps the files of a new secret, as a pod would see them.
KUBECTL = 'kubectl() { for word; do case $word in --from-file=*) cp "${word#*=}" mounted/ ;; esac; done; }\n'


def test_the_connections_of_all_pods_fit_into_the_store():
    found = objects(BASE)
    settings = {**known_settings(), **of_kind(found, "ConfigMap")["armazem-settings"]["data"]}
    threads = int(settings["ARMAZEM_THREADS"])
    assert threads > 0, "0 means one for each core of the node"
    apis = of_kind(found, "HorizontalPodAutoscaler")["armazem-api"]["spec"]["maxReplicas"]
    workers = of_kind(found, "ScaledObject")["armazem-worker"]["spec"]["maxReplicaCount"]
    store = of_kind(objects(OPERATORS), "Cluster")["armazem-postgres"]["spec"]["postgresql"]["parameters"]
    during_an_upgrade = 1.5 * (apis + workers)
    assert during_an_upgrade * (int(settings["ARMAZEM_STORE_CONNECTIONS"]) + threads) < int(store["max_connections"])


def test_redis_is_the_image_of_compose_at_the_address_in_the_readme():
    spec = of_kind(objects(OPERATORS), "StatefulSet")["armazem-redis"]["spec"]
    [container] = spec["template"]["spec"]["containers"]
    assert f"REDIS_IMAGE={container['image']}\n" in (ROOT / "deploy/images.env").read_text()
    assert spec["serviceName"] in of_kind(objects(OPERATORS), "Service")
    assert f"@armazem-redis-0.{spec['serviceName']}.armazem-tiers:6379" in README


def test_redis_starts_with_the_secret_that_the_readme_makes(tmp_path):
    [commands] = [block for block in re.findall(r"```sh\n(.*?)```", README, re.DOTALL) if "redis.conf.in" in block]
    mounted = tmp_path / "mounted"
    mounted.mkdir()
    (tmp_path / "deploy").symlink_to(ROOT / "deploy")
    environment = {**os.environ, "CACHE_PASSWORD": "chosen"}
    subprocess.run(["bash", "-euc", KUBECTL + commands], cwd=tmp_path, env=environment, check=True, timeout=60)
    config = mounted / "redis.conf"
    config.write_text(config.read_text().replace("dir /data", f"dir {tmp_path}"))
    port = pick_base()
    here = ["--bind", "127.0.0.1", "--port", str(port), "--cluster-port", str(port + 11)]

    def ask(user, password, *command):
        login = ["-p", str(port), "--user", user, "--pass", password, "--no-auth-warning"]
        return subprocess.run(["redis-cli", *login, *command], capture_output=True, text=True, timeout=60, check=False)

    with subprocess.Popen([program("redis-server", package="redis-server"), config, *here]) as redis:
        try:
            until(lambda: "myself" in ask("armazem", "chosen", "cluster", "nodes").stdout, 60, "Redis to answer")
            assert "PONG" in ask("operator", (mounted / "redis-operator").read_text(), "ping").stdout
            assert "PONG" not in ask("armazem", "wrong", "ping").stdout
        finally:
            redis.kill()


def test_the_slot_of_an_absent_standby_cannot_fill_the_volume_of_the_log():
    spec = of_kind(objects(OPERATORS), "Cluster")["armazem-postgres"]["spec"]
    kept = spec["postgresql"]["parameters"]["max_slot_wal_keep_size"]
    assert 0 < int(kept.removesuffix("GB")) <= int(spec["walStorage"]["size"].removesuffix("Gi")) / 2
    assert f"{kept.removesuffix('GB')} GiB of log" in README


def test_the_brokers_have_the_version_and_the_protection_of_all_others():
    spec = of_kind(objects(OPERATORS), "RabbitmqCluster")["armazem-rabbitmq"]["spec"]
    assert f"RABBITMQ_IMAGE={spec['image']}\n" in (ROOT / "deploy/images.env").read_text()
    lines = spec["rabbitmq"]["envConfig"]
    assert f"```sh\n{lines}```" in (ROOT / "docs/cluster/own-servers.md").read_text()
    pod = spec["override"]["statefulSet"]["spec"]["template"]["spec"]
    [mount], [volume] = pod["containers"][0]["volumeMounts"], pod["volumes"]
    assert f'"{mount["mountPath"]}"' in lines and mount["name"] == volume["name"]
    assert f"configmap {volume['configMap']['name']} --from-file=deploy/rabbitmq/{mount['subPath']}\n" in README


def test_the_redis_port_leads_to_the_apis_from_the_namespaces_of_the_readme():
    found = objects(BASE)
    [api] = of_kind(found, "Deployment")["armazem-api"]["spec"]["template"]["spec"]["containers"]
    assert {"name": "ARMAZEM_REDIS_PORT", "value": "6379"} in api["env"]
    assert {"name": "redis", "containerPort": 6379} in api["ports"]
    assert 6379 in [port["port"] for port in of_kind(found, "Service")["armazem-api"]["spec"]["ports"]]
    rules = of_kind(found, "NetworkPolicy")["armazem-api"]["spec"]["ingress"]
    [[source]] = [rule["from"] for rule in rules if rule["ports"] == [{"port": 6379}]]
    [(label, value)] = source["namespaceSelector"]["matchLabels"].items()
    assert f"kubectl label namespace shop {label}={value}\n" in README
