"""A start that cannot work says why. No server starts in these tests."""

import shutil

import pytest

from machines.operator_at_work import operator_at_work


@pytest.fixture(scope="module")
def prepared(namespaces):
    with operator_at_work() as operator:
        operator.prepare()
        for host in operator.hosts:
            operator.type_in(operator.desk, "scp", about=host)
        yield operator


def test_systemd_has_no_complaints_about_the_unit(prepared):
    if not shutil.which("systemd-analyze"):
        pytest.skip("systemd-analyze is not installed")
    assert prepared.desk.succeeds("systemd-analyze verify --man=no armazem-cluster.service") == ""


def test_a_bundle_of_another_machine(prepared):
    bravo = prepared.hosts[1]
    prepared.desk.succeeds("scp bundles/alfa.bundle 10.0.0.2:")
    said = bravo.fails("armazem-cluster start alfa.bundle")
    assert "for alfa (10.0.0.1), not for this machine: it is bravo, so start bravo.bundle" in said
    assert "does not have that address" in prepared.desk.fails("armazem-cluster start bundles/alfa.bundle")
    assert not bravo.data.exists() and not prepared.desk.data.exists()


@pytest.mark.parametrize(
    ("script", "said"),
    [
        ("head -c 900 bravo.bundle > cut; armazem-cluster start cut", "is no bundle, or is damaged"),
        ("armazem-cluster start missing", "cannot be read"),
        ("armazem-cluster start", "has no bundle yet"),
        ("armazem-cluster --status", "has no bundle yet"),
        ("ARMAZEM_KEYS=x armazem-cluster start bravo.bundle", "ARMAZEM_KEYS would have no effect"),
        ("setpriv --reuid armazem armazem-cluster status", "use sudo"),
    ],
)
def test_nothing_is_written(prepared, script, said):
    bravo = prepared.hosts[1]
    assert said in bravo.fails(script)
    assert not bravo.data.exists()


def test_machines_that_cannot_be_reached_are_named_with_their_ports(prepared):
    alfa, bravo, charlie = prepared.hosts
    charlie.cut_off()
    try:
        error = alfa.fails("armazem-cluster start alfa.bundle --wait 0").partition("error: ")[2]
        assert "bravo at 10.0.0.2, TCP port 26900: connection refused" in error
        assert "charlie at 10.0.0.3, TCP port 26900: " in error and "firewalls" in error
        assert not (alfa.data / "etcd-1").exists()

        prepared.desk.succeeds("armazem-cluster bundle cluster.toml --out other; scp other/alfa.bundle 10.0.0.1:")
        prepared.desk.succeeds("scp other/bravo.bundle 10.0.0.2:")
        assert "belongs to another cluster" in alfa.fails("armazem-cluster start alfa.bundle")
        assert "certificate is not that of alfa" in bravo.fails("armazem-cluster start bravo.bundle --wait 0")
    finally:
        for host in alfa, bravo:
            host.run("armazem-cluster stop")
    assert alfa.succeeds("ss -Hlnt") == ""
