"""The console in a real browser. Pictures: see the fixture `screenshots`."""
import os

from support import api_keys


def test_keys(show_console):
    pages = "keys", "keys-phone", "value-phone"
    show_console("console_keys.mjs", [*(f"{page}-{scheme}" for scheme in ("light", "dark") for page in pages), "conflict", "delete-all"])


def test_signing_in(start_server, tmp_path, run_node, screenshots):
    file = tmp_path / "keys.jsonl"
    keys = [api_keys.create(file, *scopes) for scopes in (
        ("--allow", "read,write,delete,metrics"),
        ("--scope", "read:reports/", "--scope", "read,write:catalogue/"),
        ("--allow", "metrics"))]
    host, port = start_server("--keys", file).address
    code, printed = run_node("console_sign_in.mjs", f"http://{host}:{port}", screenshots, *keys)
    assert code == 0, printed


def test_many_keys(start_server, run_node, screenshots):
    """ARMAZEM_CONSOLE_KEYS=1000000 takes a minute or two."""
    host, port = start_server().address
    count = os.environ.get("ARMAZEM_CONSOLE_KEYS", "20000")
    code, printed = run_node("console_many.mjs", f"http://{host}:{port}", screenshots, count, seconds=900)
    assert code == 0, printed


def test_modules_of_the_console(run_node):
    """What needs no browser."""
    code, printed = run_node("console_test.mjs")
    assert code == 0, printed
