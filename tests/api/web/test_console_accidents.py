"""The console with other writers, a hung server, odd keys and a proxy. The scenarios are in console_accidents.mjs."""

import signal

import pytest

from support import api_keys
from support.commands import url_of
from support.front_proxy import nginx_before


@pytest.fixture
def play(run_node, screenshots):
    def run(url, scenario, *arguments):
        code, printed = run_node("console_accidents.mjs", url, screenshots, scenario, *arguments)
        assert code == 0, printed

    return run


@pytest.mark.parametrize(
    "scenario",
    [
        "save_keeps_the_expiry_stored_now",
        "save_after_the_key_expired",
        "restore_keeps_the_expiry",
        "upload_replaces_what_it_asked_about",
        "delete_spares_a_newer_value",
        "delete_all_spares_newer_values",
        "delete_all_needs_a_count",
        "delete_all_waits_for_the_new_prefix",
        "buttons_stay_while_keys_change",
        "a_click_opens_what_was_pressed",
        "an_expiry_is_an_event",
        "many_windows",
        "folders_come_and_go",
        "typed_addresses",
        "large_values",
        "odd_keys",
        "a_declared_charset",
        "another_expiry_is_not_overwritten",
        "saving_without_typing_keeps_the_bytes",
        "a_conflict_shows_what_is_stored",
        "a_lost_answer_is_no_conflict",
        "a_page_of_a_proxy_is_no_value",
        "searching",
        "a_list_is_downloaded_as_json",
        "folders_come_after_an_outage",
        "small_things",
    ],
)
def test_scenario(start_server, play, scenario):
    play(url_of(start_server()), scenario)


def test_a_hung_server(start_server, play):
    server = start_server()
    try:
        play(url_of(server), "a_hung_server", server.pid)
    finally:
        server.process.send_signal(signal.SIGCONT)


def test_signing_in_keeps_place_and_text(start_server, play, tmp_path):
    file = tmp_path / "keys.jsonl"
    second = api_keys.create(file, "--allow", "read,write")
    without_first = file.read_text()
    first = api_keys.create(file, "--allow", "read,write,metrics")
    play(url_of(start_server("--keys", file)), "signing_in_keeps_place_and_text", first, second, file, without_first)


def test_a_draft_needs_the_permission_to_read(start_server, play, tmp_path):
    file = tmp_path / "keys.jsonl"
    second = api_keys.create(file, "--scope", "read,write:users/")
    without_first = file.read_text()
    first = api_keys.create(file, "--allow", "read,write,metrics")
    server = start_server("--keys", file)
    play(url_of(server), "a_draft_needs_the_permission_to_read", first, second, file, without_first)


def test_a_key_that_may_only_write(start_server, play, tmp_path):
    file = tmp_path / "keys.jsonl"
    keys = api_keys.create(file, "--scope", "write:inbox/"), api_keys.create(file, "--allow", "read")
    play(url_of(start_server("--keys", file)), "a_key_that_may_only_write", *keys)


def test_below_a_path_of_a_proxy_that_compresses(start_server, play):
    with nginx_before(start_server().address) as url:
        play(url, "behind_a_proxy")
