"""The cluster on several machines: `armazem-cluster`.

Each machine runs its share of the components of the cluster on one machine, on the same ports of 127.0.0.1. The link
offers the ports of the other machines there, too (docs/design/running-a-cluster.md).

Reading order: hosts, plan and bundles (from the operator's file to each machine), link and peers (the other machines),
machine (the start), one file for each tier, service (what keeps it running). docs/cluster/machines.md is for users.
"""
