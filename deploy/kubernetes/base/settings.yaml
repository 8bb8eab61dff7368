# Settings of API and workers that are not secret; docs/reference/configuration.md lists all settings. The URLs of the tiers are in
# the file armazem.toml of the Secret `armazem-tiers`, and those with an administrator's password in `armazem-migrate`.
# README.md shows how to create them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: armazem-settings
data:
  ARMAZEM_LISTEN: 0.0.0.0
  # Only for the API, from the Secret `armazem-keys`. Without it, the API does not start.
  ARMAZEM_KEYS: /etc/armazem/keys.jsonl
  ARMAZEM_LOG_FORMAT: json
  # The default is one for each core of the node. A pod opens four connections to the store and one for each thread, and
  # the connections of all pods must fit into max_connections (operators/postgres.yaml).
  ARMAZEM_THREADS: "2"
  # Without ARMAZEM_TRUSTED_PROXIES, all clients without an API key count as one. overlays/example sets it.
  # terminationGracePeriodSeconds includes it.
  ARMAZEM_GRACE: 15s
