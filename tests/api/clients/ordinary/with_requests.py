"""`python3 with_requests.py URL FOLDER`: see ../test_ordinary_clients.py."""

import json
import sys
from datetime import datetime, timedelta, timezone

import requests

root, folder = sys.argv[1:]
first = {"key": f"{folder}/1", "value": "Olá", "ttl": None}
requests.put(f"{root}/store", data=json.dumps(first), timeout=30).raise_for_status()
expiry = datetime(2099, 6, 1, 9, microsecond=456, tzinfo=timezone(timedelta(hours=-3)))
operations = [
    {"op": "put", "key": f"{folder}/2", "value": "Olá", "ttl": timedelta(minutes=30).total_seconds()},
    {"op": "touch", "key": f"{folder}/2", "expires_at": expiry.isoformat()},
]
requests.post(f"{root}/batch", json={"operations": operations}, timeout=30).raise_for_status()
query: dict[str, str | bool] = {"prefix": f"{folder}/", "keys_only": False}
sys.stdout.buffer.write(requests.get(f"{root}/store", params=query, timeout=30).content)
