"""Uses the package that openapi-python-client makes of openapi.json: python generated_client.py URL"""
import io
import sys

from armazem_client import Client
from armazem_client.api.store import get, put_json, put_raw
from armazem_client.models import PutRequest
from armazem_client.types import File

client = Client(base_url=sys.argv[1])
raw = put_raw.sync("generated/raw", client=client, body=File(payload=io.BytesIO("Olá".encode())))
put = put_json.sync(client=client, body=PutRequest(key="generated/python", value="Olá"))
print(raw.key, put.key, get.sync(put.key, client=client).value, get.sync("generated/none", client=client).type_.value)
