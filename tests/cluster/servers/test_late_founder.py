"""On several machines, two nodes of a new etcd cluster may run long before the third."""

from cluster import Cluster


def test_the_third_node_of_etcd_starts_after_the_others(scratch):
    cluster = Cluster.make(scratch / "data", free_ports=True)
    try:
        cluster.start("etcd-1", "etcd-2")
        cluster.start("etcd-3")
        assert [cluster.problem(f"etcd-{number}") for number in (1, 2, 3)] == [None] * 3
        # A node that joins ends at once if the others have not agreed on their version yet.
        assert "--initial-cluster-state=new" in cluster.components["etcd-3"].command()
    finally:
        cluster.stop()
