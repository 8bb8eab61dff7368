"""The tests of each release's interfaces pass, unchanged, with today's program, scripts and client libraries.

They come from the git history, and stand for programs that users wrote for that release. So a failure is a broken
promise: repair the program.
"""

import os
import shutil
import subprocess
import sys

import pytest

from support.server import ROOT, binary
from support.wait import SCALE

SUITES = {"8fe25fe": ["http", "cli"], "a593ab0": ["http", "cli", "resp"]}
# The tests read the release's README and pages, and its test.sh works only with its own tests/support. Today's pages
# are added to the release's, because today's start.sh reads one of them.
OF_THE_RELEASE = ["tests", "test.sh", "README.md", "README.pt.md", "docs"]
OF_TODAY = ["start.sh", "stop.sh", "scripts", "clients", "deploy", "docs", "src", "web"]

# A test may be left out only if it demands a wrong result or the lack of a feature, or depends on the machine's speed.
OF_BOTH = {
    "http/test_readme.py::test_programs_print_what_their_comments_say[ts]": (
        "demands that the client's package still has the version 0.2.0 in its file name"
    ),
}
OF_8FE25FE = {
    "cli/test_key_commands.py::test_time_to_live": "demands that `--ttl 10` is refused; it means seconds, as in HTTP",
    "http/test_fairness.py::test_others_are_served_in_time": "demands a p99 of 50 ms, which a busy machine misses",
    "http/test_delete_prefix.py::test_others_are_served_meanwhile": "demands a p99 of 100 ms, likewise",
    "http/test_slow_clients.py::test_slowloris": "demands every answer within a second, likewise",
    "http/test_slow_clients.py::test_reader_that_does_not_read_holds_nobody_up": "demands the same",
    "http/test_list.py::test_a_cursor_belongs_to_its_prefix": "demands the refusal of an empty 'after'",
    "http/test_async_writes.py::TestRefused::test_refusals_are_immediate_all_the_same": "refuses JSON as text/plain",
    "http/test_routes.py::test_swagger_ui_redirects_to_its_index": "demands a Location that leaves a proxy's path",
}
# These demand that input is refused which has one meaning and is understood now: test, its cases, and the input.
ACCEPTED_NOW = [
    ("test_bad_bodies.py::test_no_json", ["utf-16"], "JSON in UTF-16"),
    ("test_bad_bodies.py::test_wrong_shape", ["key-case"], "a member in another letter case"),
    (
        "test_bad_bodies.py::test_json_form_wants_its_type",
        [
            *("None", "text/plain", "application/x-www-form-urlencoded", "text/json", "application/problem+json"),
            *("application/json; charset=iso-8859-1", "application/json; charset=utf-16"),
        ],
        "JSON with another Content-Type",
    ),
    (
        "test_request_headers.py::TestExpect::test_refused_early_without_a_100",
        ["4-headers2-/store-415-unsupported-media-type"],
        "JSON with another Content-Type",
    ),
    ("test_metrics.py::test_request_counter_moves_by_one_each", ["PUT-/store-x-/store-415"], "another Content-Type"),
    ("test_ttl.py::test_bad_header", ["raw-1e3", "json-1e3"], "a whole number with an exponent"),
    (
        "test_ttl.py::test_bad_body_field",
        ['"10"-slugs6', "null-slugs7", "10.0-slugs14", "1e1-slugs15"],
        "null, or another spelling of a whole number",
    ),
    ("test_conditional_reads.py::test_if_match_does_not_hold", ["W/{tag}-GET", "W/{tag}-HEAD"], "a weak tag"),
    (
        "test_conditional_writes.py::test_every_combination",
        ["weak-put-present", "weak-put_json-present", "weak-delete-present"],
        "a weak tag",
    ),
    (
        "test_accept.py::test_other_queries_are_refused",
        ["GET-?raw=1", "GET-?raw=True", "HEAD-?raw=1", "HEAD-?raw=True"],
        "another spelling of a flag",
    ),
    ("test_other_protocols.py::test_other_http_versions", ["HTTP/1.0"], "HTTP/1.0"),
    ("test_other_protocols.py::test_keep_alive_does_not_save_another_version", ["HTTP/1.0"], "HTTP/1.0"),
    ("test_smuggling.py::test_smuggling", ["te_http10"], "HTTP/1.0 with 505; its chunks now get 400"),
]
OF_8FE25FE |= {
    f"http/{test}[{case}]": f"demands the refusal of {what}" for test, cases, what in ACCEPTED_NOW for case in cases
}
OF_A593AB0 = {
    "cli/test_collections.py::test_a_hash_can_be_edited_in_an_export_for_people": (
        "demands the refusal of a number as the value of a field; it now stands for its digits"
    ),
    "cli/test_doctor.py::test_it_has_every_flag_of_serve": "demands that the doctor never gets a flag of its own",
    "resp/test_both_protocols.py::test_dead_records_of_a_cache_go_after_a_minute": (
        "demands that a DEL is forgotten after a minute, so that an import brings its key back"
    ),
}
# These demand the limits that 0.3.0 has lifted with lists, sorted sets and collections of any size.
LIFTED_IN_0_3_0 = {
    "cli/test_import_redis.py::test_what_cannot_be_copied_is_counted_by_type": "that lists and large hashes are lost",
    "resp/test_answers.py::test_members_come_in_byte_order_and_in_one_page": "that SSCAN of a large set is one page",
    "resp/test_answers.py::test_a_collection_over_the_value_limit_is_refused_and_nothing_changes": (
        "that --value-max limits a whole set"
    ),
    "resp/test_api_keys.py::test_the_tables_of_this_file_have_every_command": "that no command is added",
    "resp/test_bad_input.py::test_a_collection_over_the_limit_changes_nothing": "that --value-max limits a whole hash",
    "resp/test_bad_input.py::test_an_unknown_command_leaves_the_connection_usable": "that LPUSH is unknown",
    "resp/test_bad_input.py::test_an_answer_has_a_limit": "the error's old words, which name no command to use instead",
    "resp/test_bad_input.py::test_matching_has_a_limit": "the refusal of a costly SSCAN, which now gets its answer",
    "resp/test_api_keys.py::test_a_script_cannot_name_the_keys_of_others": (
        "that a forbidden key is refused as undeclared; it is refused with NOPERM"
    ),
    "resp/test_compatibility_cases.py::test_every_case_with_our_commands_passes": (
        "that there are no geo commands, whose cases it cannot judge"
    ),
    "resp/test_manual.py::test_the_list_of_commands_is_current": "that no command is added",
    "resp/test_script_limits.py::test_a_bad_script_changes_nothing": "that a script's undeclared key is refused",
}
OF_A593AB0 |= {test: f"demands {what}" for test, what in LIFTED_IN_0_3_0.items()}
# A script had 10 ms, and limits of instructions and commands. Today's tests run these with a short --script-time.
OF_A593AB0 |= {
    "resp/test_script_limits.py::test_the_error_names_the_limit": "demands limits of instructions, commands and 16 MiB",
    "resp/test_script_limits.py::test_over_a_limit_its_writes_are_dropped": (
        "demands the refusal of scripts that end within 2 s, such as the sort of long strings"
    ),
    "resp/test_script_limits.py::test_time_is_counted_where_instructions_are_few": "demands the same of long ARGV",
    "resp/test_script_limits.py::test_the_answer_of_a_command_counts_as_its_time": "demands the same of one SMEMBERS",
    **dict.fromkeys(
        [
            "resp/test_script_limits.py::test_over_a_limit_the_whole_transaction_is_dropped",
            "resp/test_script_library.py::test_endless_work_exceeds_a_limit_and_its_writes_are_dropped",
            "resp/test_hostile_client.py::test_the_other_client_is_served[loop]",
            "resp/test_listener.py::test_a_slow_command_is_listed_with_its_folder",
        ],
        "an endless script now computes for 2 s, so on a busy machine a write reaches its deadline first",
    ),
}
# Errors name more, and fewer requests are refused. Today's suites have each of these tests with the new answer.
OF_A593AB0 |= {
    "cli/test_import_formats.py::test_nothing_is_imported_of_a_file_that_is_not_whole"
    r"[REDIS0011\xfa\x00\x01-not text]": (
        "demands that an RDB file is refused as 'not text'; the error now says how to import it"
    ),
    "resp/test_answers.py::test_a_key_can_expire_up_to_the_year_9999": "demands the refusal of a later expiry",
    "resp/test_bad_input.py::test_a_watched_transaction_cannot_change_its_connection": (
        "demands the refusal of SELECT in a MULTI after WATCH"
    ),
    "resp/test_bad_input.py::test_unfinished_commands_cannot_take_all_memory": (
        "demands that a connection is closed when its request finds no memory; now only the request is dropped"
    ),
    **dict.fromkeys(
        [
            "resp/test_differential.py::test_random_commands",
            "resp/test_differential.py::test_what_aborts_a_watch",
            "resp/test_differential.py::test_values_and_errors_of_scripts",
        ],
        "demands that the error of a script ends before the sentence that names its command",
    ),
}
EXCEPTIONS = {"8fe25fe": OF_BOTH | OF_8FE25FE, "a593ab0": OF_BOTH | OF_A593AB0}


@pytest.fixture
def tree(release, tmp_path_factory):
    if not shutil.which("git"):
        pytest.skip("git is not installed")
    archive = subprocess.run(
        ["git", "-C", ROOT, "archive", release, *OF_THE_RELEASE], capture_output=True, check=False, timeout=60 * SCALE
    )
    if archive.returncode != 0:
        pytest.skip(f"the commit {release} cannot be read; use a full clone. git says: {archive.stderr.decode()}")
    folder = tmp_path_factory.mktemp("release")
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True, timeout=60 * SCALE)
    for name in OF_TODAY:
        if (ROOT / name).is_dir():
            built = shutil.ignore_patterns("node_modules", "__pycache__")
            shutil.copytree(ROOT / name, folder / name, ignore=built, dirs_exist_ok=True)
        else:
            shutil.copy(ROOT / name, folder / name)
    return folder


def run_pytest(tree, *arguments):
    return subprocess.run(
        [sys.executable, "-m", "pytest", "-q", "-c", "tests/pytest.ini", *arguments],
        cwd=tree,
        env={**os.environ, "ARMAZEM_BIN": binary()},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
        timeout=1800 * SCALE,
    )


@pytest.mark.parametrize(("release", "suite"), [(release, suite) for release in SUITES for suite in SUITES[release]])
def test_the_tests_of_the_release_pass(release, suite, tree, capsys):
    left_out = {test: reason for test, reason in EXCEPTIONS[release].items() if test.startswith(f"{suite}/")}
    done = run_pytest(
        tree,
        f"tests/{suite}",
        "-n",
        "6",
        "--dist",
        "loadfile",
        "--show-capture=no",
        *(f"--deselect={test}" for test in left_out),
    )
    if done.returncode != 0:
        pytest.fail(done.stdout, pytrace=False)
    lines = done.stdout.splitlines()
    with capsys.disabled():
        print(
            f"\ntests/{suite} of {release}: {lines[-1]}",
            *(line for line in lines if line.startswith("SKIPPED")),
            *(f"left out: {test}: {reason}" for test, reason in left_out.items()),
            sep="\n  ",
        )


@pytest.mark.parametrize("release", EXCEPTIONS)
def test_every_exception_is_a_test_of_the_release(release, tree):
    done = run_pytest(tree, "--collect-only", *(f"tests/{test}" for test in EXCEPTIONS[release]))
    assert done.returncode == 0, done.stdout
