"""Finds and moves the floating address of docs/cluster/machines.md."""

from machines.network import Host
from machines.operator_at_work import Operator
from support.wait import until

ADDRESS = "10.0.0.50"


def holders(operator: Operator) -> list[Host]:
    return [host for host in operator.hosts if host.process and f" {ADDRESS}/" in host.succeeds("ip address")]


def give_address_to(operator: Operator, host: Host) -> None:
    others = [other for other in operator.hosts if other is not host and holders(operator) != [host]]
    for other in others:
        other.succeeds("armazem-cluster stop address")
    until(lambda: holders(operator) == [host], 60, f"{host.name} to hold the address", every=0.5)
    for other in others:
        operator.type_in(other, "armazem-cluster start")
