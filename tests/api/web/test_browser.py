"""Swagger UI, the examples and the TypeScript library in a real browser. Pictures: see the fixture `screenshots`."""
import json

import pytest

from support import npm
from support.client import Client
from support.server import ROOT


def test_swagger_ui(server, run_node, screenshots):
    client = Client(server.address)
    page = client.request("GET", "/swagger-ui/index.html")
    client.close()
    if b"ARMAZEM_SWAGGER_UI=OFF" in page.body:
        pytest.skip("the server was built with -DARMAZEM_SWAGGER_UI=OFF")
    host, port = server.address
    code, printed = run_node("swagger_ui.mjs", f"http://{host}:{port}", screenshots)
    assert code == 0, printed
    for name in ("swagger-ui", "swagger-ui-put", "swagger-ui-get"):
        assert (screenshots / f"{name}.png").stat().st_size > 1000, name


def test_the_watching_page_of_the_examples(start_server, run_node, screenshots):
    server = start_server()
    host, port = server.address
    code, printed = run_node("watch_page.mjs", f"http://{host}:{port}", screenshots)
    assert code == 0, printed


def test_the_typescript_library(start_server, run_node, screenshots, tmp_path):
    library = npm.copy(ROOT / "clients/typescript", tmp_path / "library")
    npm.build(library)
    host, port = start_server().address
    code, printed = run_node("client_library.mjs", f"http://{host}:{port}", screenshots, library / "dist")
    assert code == 0, printed


@pytest.mark.parametrize("options, status", [((), 421), (("--hosts", "evil.example"), 200)], ids=["refused", "without-the-check"])
def test_a_site_that_leads_its_name_here_gets_nothing(start_server, run_node, screenshots, options, status):
    """The same attack on a server that takes the name for its own shows that only the check stops it."""
    server = start_server(*options)
    client = Client(server.address)
    assert client.put("diary", b"secret").status == 201
    host, port = server.address
    code, printed = run_node("rebinding.mjs", f"http://{host}:{port}", screenshots)
    assert code == 0, printed
    done = json.loads(printed)
    assert done["read"]["status"] == done["list"]["status"] == status, done
    assert ("secret" in done["read"]["text"]) == (status == 200)
    assert client.get_raw("diary").status == (200 if status == 421 else 404)
    assert client.get_raw("stolen").status == (404 if status == 421 else 200)
    client.close()
