"""A process beside each PostgreSQL node. It does what Patroni and etcd leave to an operator.

    python3 -m guard PATRONI.YML --patroni-pid PID --own-etcd HOST:PORT

The folder also runs as a copy in a container, so it imports only itself, the standard library, and what Patroni needs
anyway (yaml, psycopg2). It ends after Patroni, when it has given up the node's lease (failover.py).

To add a duty, write a subclass of `Duty` in its own file, and list it in `DUTIES` of __main__.py.
"""
