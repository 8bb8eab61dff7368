"""The first start of a cluster, with or without containers: its state, its check, and the report of a failure."""
