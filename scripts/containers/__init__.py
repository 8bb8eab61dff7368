"""The whole system in containers: renders the configuration and secrets that compose.yaml mounts, and calls Compose.

`./start.sh --docker` and `./stop.sh --docker` are its command line. The templates are those of the native cluster
(scripts/cluster). docs/cluster/containers.md describes the result.
"""
