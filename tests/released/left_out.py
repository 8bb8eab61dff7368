"""The tests of each release that do not run with today's program. tests/compatibility/README.md states the rule."""

import enum
from collections.abc import Sequence
from dataclasses import dataclass


class Reason(enum.Enum):
    """Any other failure is a broken promise, so repair the program instead of adding a reason."""

    WRONG_RESULT = "wrong result"
    LIFTED_LIMIT = "lifted limit"
    WORDING = "wording of a message"
    GUESS = "guess of 0.5.0"


@dataclass(frozen=True)
class LeftOut:
    """The entry of a parametrised test names each case that is left out. The other cases run."""

    test: str
    reason: Reason
    demands: str
    cases: Sequence[str] = ()

    def __post_init__(self) -> None:
        assert isinstance(self.reason, Reason), f"{self.test} needs one of the reasons"

    @property
    def names(self) -> list[str]:
        return [f"{self.test}[{case}]" for case in self.cases] or [self.test]


OF_8FE25FE = [
    LeftOut(
        "http/test_routes.py::test_swagger_ui_redirects_to_its_index",
        Reason.WRONG_RESULT,
        "an absolute Location, which leads out of a proxy's path",
        cases=["/swagger-ui", "/swagger-ui/"],
    ),
    LeftOut(
        "cli/test_key_commands.py::test_time_to_live",
        Reason.LIFTED_LIMIT,
        "the refusal of `--ttl 10`, which means seconds",
    ),
    LeftOut(
        "http/test_list.py::test_a_cursor_belongs_to_its_prefix", Reason.LIFTED_LIMIT, "the refusal of an empty `after`"
    ),
    LeftOut(
        "http/test_async_writes.py::TestRefused::test_refusals_are_immediate_all_the_same",
        Reason.LIFTED_LIMIT,
        "the refusal of JSON as text/plain",
    ),
    LeftOut(
        "http/test_bad_bodies.py::test_no_json", Reason.LIFTED_LIMIT, "the refusal of JSON in UTF-16", cases=["utf-16"]
    ),
    LeftOut(
        "http/test_bad_bodies.py::test_wrong_shape",
        Reason.LIFTED_LIMIT,
        "the refusal of a member in another letter case",
        cases=["key-case"],
    ),
    LeftOut(
        "http/test_bad_bodies.py::test_json_form_wants_its_type",
        Reason.LIFTED_LIMIT,
        "the refusal of JSON with another Content-Type",
        cases=[
            "None",
            "text/plain",
            "application/x-www-form-urlencoded",
            "text/json",
            "application/problem+json",
            "application/json; charset=iso-8859-1",
            "application/json; charset=utf-16",
        ],
    ),
    LeftOut(
        "http/test_request_headers.py::TestExpect::test_refused_early_without_a_100",
        Reason.LIFTED_LIMIT,
        "the refusal of JSON with another Content-Type",
        cases=["4-headers2-/store-415-unsupported-media-type"],
    ),
    LeftOut(
        "http/test_metrics.py::test_request_counter_moves_by_one_each",
        Reason.LIFTED_LIMIT,
        "the refusal of another Content-Type",
        cases=["PUT-/store-x-/store-415"],
    ),
    LeftOut(
        "http/test_ttl.py::test_bad_header",
        Reason.LIFTED_LIMIT,
        "the refusal of a whole number with an exponent",
        cases=["raw-1e3", "json-1e3"],
    ),
    LeftOut(
        "http/test_ttl.py::test_bad_body_field",
        Reason.LIFTED_LIMIT,
        "the refusal of null, or another spelling of a whole number",
        cases=['"10"-slugs6', "null-slugs7", "10.0-slugs14", "1e1-slugs15"],
    ),
    LeftOut(
        "http/test_conditional_reads.py::test_if_match_does_not_hold",
        Reason.LIFTED_LIMIT,
        "the refusal of a weak tag",
        cases=["W/{tag}-GET", "W/{tag}-HEAD"],
    ),
    LeftOut(
        "http/test_conditional_writes.py::test_every_combination",
        Reason.LIFTED_LIMIT,
        "the refusal of a weak tag",
        cases=["weak-put-present", "weak-put_json-present", "weak-delete-present"],
    ),
    LeftOut(
        "http/test_accept.py::test_other_queries_are_refused",
        Reason.LIFTED_LIMIT,
        "the refusal of another spelling of a flag",
        cases=["GET-?raw=1", "GET-?raw=True", "HEAD-?raw=1", "HEAD-?raw=True"],
    ),
    LeftOut(
        "http/test_other_protocols.py::test_other_http_versions",
        Reason.LIFTED_LIMIT,
        "the refusal of HTTP/1.0",
        cases=["HTTP/1.0"],
    ),
    LeftOut(
        "http/test_other_protocols.py::test_keep_alive_does_not_save_another_version",
        Reason.LIFTED_LIMIT,
        "the refusal of HTTP/1.0",
        cases=["HTTP/1.0"],
    ),
    LeftOut(
        "http/test_smuggling.py::test_smuggling",
        Reason.LIFTED_LIMIT,
        "the refusal of HTTP/1.0 with 505; its chunks now get 400",
        cases=["te_http10"],
    ),
]

PROGRESS_BEHIND_DELETED_KEYS = LeftOut(
    "http/test_many_keys.py::test_lines_show_progress_only_if_asked",
    Reason.WRONG_RESULT,
    "that deleted keys make a list so slow that it reports progress",
)

OF_A593AB0 = [
    PROGRESS_BEHIND_DELETED_KEYS,
    LeftOut(
        "resp/test_both_protocols.py::test_dead_records_of_a_cache_go_after_a_minute",
        Reason.WRONG_RESULT,
        "that a DEL is forgotten after a minute, so that an import brings its key back",
    ),
    LeftOut(
        "resp/test_bad_input.py::test_unfinished_commands_cannot_take_all_memory",
        Reason.WRONG_RESULT,
        "that a request which finds no memory breaks its connection, so that a client cannot read the error",
    ),
    LeftOut(
        "cli/test_collections.py::test_a_hash_can_be_edited_in_an_export_for_people",
        Reason.LIFTED_LIMIT,
        "the refusal of a number as the value of a field",
    ),
    LeftOut(
        "cli/test_doctor.py::test_it_has_every_flag_of_serve",
        Reason.LIFTED_LIMIT,
        "that the doctor has only three flags of its own",
    ),
    LeftOut(
        "cli/test_import_redis.py::test_what_cannot_be_copied_is_counted_by_type",
        Reason.LIFTED_LIMIT,
        "that lists, sorted sets, streams and large hashes are not imported",
        cases=["False", "True"],
    ),
    LeftOut(
        "resp/test_answers.py::test_a_collection_over_the_value_limit_is_refused_and_nothing_changes",
        Reason.LIFTED_LIMIT,
        "that --value-max limits a whole set",
    ),
    LeftOut(
        "resp/test_answers.py::test_a_key_can_expire_up_to_the_year_9999",
        Reason.LIFTED_LIMIT,
        "the refusal of a later expiry",
    ),
    LeftOut(
        "resp/test_api_keys.py::test_the_tables_of_this_file_have_every_command",
        Reason.LIFTED_LIMIT,
        "that there are only the commands of 0.2.0",
    ),
    LeftOut(
        "resp/test_api_keys.py::test_a_script_cannot_name_the_keys_of_others",
        Reason.LIFTED_LIMIT,
        "that a script's key is refused as undeclared; a forbidden key gets NOPERM",
    ),
    LeftOut(
        "resp/test_bad_input.py::test_a_collection_over_the_limit_changes_nothing",
        Reason.LIFTED_LIMIT,
        "that --value-max limits a whole hash",
    ),
    LeftOut(
        "resp/test_bad_input.py::test_an_unknown_command_leaves_the_connection_usable",
        Reason.LIFTED_LIMIT,
        "that LPUSH is unknown",
    ),
    LeftOut(
        "resp/test_bad_input.py::test_a_watched_transaction_cannot_change_its_connection",
        Reason.LIFTED_LIMIT,
        "the refusal of SELECT in a MULTI after WATCH",
    ),
    LeftOut(
        "resp/test_compatibility_cases.py::test_every_case_with_our_commands_passes",
        Reason.LIFTED_LIMIT,
        "that there are no geo commands, whose cases it cannot judge",
    ),
    LeftOut(
        "resp/test_manual.py::test_the_list_of_commands_is_current",
        Reason.LIFTED_LIMIT,
        "that there are only the commands of 0.2.0",
    ),
    LeftOut(
        "resp/test_script_limits.py::test_a_bad_script_changes_nothing",
        Reason.LIFTED_LIMIT,
        "the refusal of a script's undeclared key, and of MOVE in a script",
    ),
    LeftOut(
        "resp/test_script_limits.py::test_the_error_names_the_limit",
        Reason.LIFTED_LIMIT,
        "a script's limits of instructions, commands and 16 MiB",
    ),
    LeftOut(
        "cli/test_import_formats.py::test_nothing_is_imported_of_a_file_that_is_not_whole",
        Reason.WORDING,
        "that the error for an RDB file says 'not text'",
        cases=["REDIS0011\\xfa\\x00\\x01-not text"],
    ),
    LeftOut(
        "resp/test_bad_input.py::test_an_answer_has_a_limit",
        Reason.WORDING,
        "that the error begins with 'one command or transaction may read'",
    ),
    LeftOut(
        "resp/test_differential.py::test_random_commands",
        Reason.WORDING,
        "that the error of a script ends before the sentence that names its command",
        cases=["RESP2", "RESP3"],
    ),
    LeftOut(
        "resp/test_differential.py::test_what_aborts_a_watch",
        Reason.WORDING,
        "that the error of a script ends before the sentence that names its command",
        cases=["RESP2", "RESP3"],
    ),
    LeftOut(
        "resp/test_differential.py::test_values_and_errors_of_scripts",
        Reason.WORDING,
        "that the error of a script ends before the sentence that names its command",
        cases=["RESP2", "RESP3"],
    ),
]

OF_A593AB0_AND_F91DFDF = [
    LeftOut(
        "cli/test_import_redis.py::test_passwords_are_taken_from_url_file_or_variable_and_never_shown",
        Reason.LIFTED_LIMIT,
        "the refusal of database 16",
    ),
    LeftOut("resp/test_bad_input.py::test_matching_has_a_limit", Reason.WORDING, 'the words "reads or writes more"'),
    LeftOut(
        "resp/test_bad_input.py::test_keys_and_queued_commands_have_limits",
        Reason.LIFTED_LIMIT,
        "the refusal of 20,001 keys",
    ),
    LeftOut(
        "resp/test_bad_input.py::test_what_waits_for_exec_is_counted",
        Reason.LIFTED_LIMIT,
        "that each EVALSHA counts its script's source",
    ),
    LeftOut(
        "resp/test_both_protocols.py::test_only_database_0_has_the_keys_of_http",
        Reason.LIFTED_LIMIT,
        "the refusal of database 16",
    ),
    LeftOut(
        "resp/test_script_limits.py::test_over_a_limit_its_writes_are_dropped",
        Reason.LIFTED_LIMIT,
        "quadratic time for similar strings",
        cases=["arguments-with-one-hash"],
    ),
    LeftOut(
        "resp/test_script_limits.py::test_time_is_counted_where_instructions_are_few",
        Reason.LIFTED_LIMIT,
        "quadratic time for similar strings",
        cases=["arguments-with-one-hash"],
    ),
    LeftOut(
        "resp/test_script_limits.py::test_the_answer_of_a_command_counts_as_its_time",
        Reason.LIFTED_LIMIT,
        "quadratic time for similar strings",
    ),
    LeftOut(
        "resp/test_script_limits.py::test_library_functions_take_no_endless_ranges",
        Reason.WORDING,
        'the words "table is too long"',
    ),
]

OF_F91DFDF = [
    LeftOut(
        "resp/test_api_keys.py::test_the_tables_of_this_file_have_every_command",
        Reason.LIFTED_LIMIT,
        "that no command was added",
    ),
    LeftOut(
        "resp/test_differential_streams.py::test_random_commands",
        Reason.LIFTED_LIMIT,
        "the refusal of `XREAD … +`",
        cases=[f"{size}-pages-RESP{protocol}" for size in ("normal", "tiny") for protocol in (2, 3)],
    ),
    LeftOut(
        "cli/test_import_redis.py::test_what_cannot_be_copied_is_named_and_counted",
        Reason.LIFTED_LIMIT,
        "that database 17 is left out",
        cases=["False", "True"],
    ),
    LeftOut(
        "resp/test_algorithm_limits.py::test_bitop_has_a_limit_of_work",
        Reason.LIFTED_LIMIT,
        "the refusal of 100 MiB of work",
    ),
    LeftOut(
        "resp/test_algorithm_limits.py::test_a_union_of_hyperloglogs_has_a_limit_of_work",
        Reason.LIFTED_LIMIT,
        "the refusal of 2,100 keys",
    ),
    LeftOut(
        "resp/test_algorithm_limits.py::test_sort_cannot_multiply_its_result_without_bound",
        Reason.WORDING,
        "that the error names --answer-bytes",
    ),
    LeftOut(
        "resp/test_bad_input.py::test_an_answer_has_a_limit", Reason.WORDING, "that the error names --answer-bytes"
    ),
    LeftOut(
        "resp/test_large_requests.py::test_the_rest_of_the_pipeline_runs",
        Reason.LIFTED_LIMIT,
        "the refusal of a request above 8 MiB",
        cases=["value", "value-of-commands", "many-values", "name", "arguments"],
    ),
    LeftOut(
        "resp/test_large_requests.py::test_a_transaction_with_it_has_no_effect",
        Reason.LIFTED_LIMIT,
        "the refusal of a request above 8 MiB",
    ),
    LeftOut(
        "resp/test_large_requests.py::test_it_is_not_kept_in_memory",
        Reason.LIFTED_LIMIT,
        "the refusal of a request above 8 MiB",
    ),
    LeftOut(
        "resp/test_large_values.py::test_a_client_pays_for_values_that_its_writes_only_look_at",
        Reason.LIFTED_LIMIT,
        "a pause although no other client writes",
    ),
    LeftOut(
        "resp/test_large_values.py::test_long_members_count_as_work", Reason.WORDING, 'the words "reads or writes more"'
    ),
    LeftOut(
        "resp/test_manual.py::test_the_list_of_commands_is_current", Reason.LIFTED_LIMIT, "that no command was added"
    ),
    LeftOut(
        "resp/test_pubsub.py::test_bad_subscriptions_change_nothing",
        Reason.LIFTED_LIMIT,
        "the refusal of 20,001 channels",
    ),
    LeftOut(
        "resp/test_script_errors.py::test_a_command_that_fails",
        Reason.LIFTED_LIMIT,
        "that scripts have no FLUSHDB",
        cases=["command2-ERR This Redis command is not allowed from script-Command 'flushdb'."],
    ),
    LeftOut(
        "resp/test_script_limits.py::test_one_call_cannot_convert_a_long_number_thousands_of_times",
        Reason.LIFTED_LIMIT,
        "the refusal of arguments that fit its time",
        cases=["math.max", "math.min", "string.char", "string.format", "bit.bor"],
    ),
    LeftOut(
        "resp/test_script_limits.py::test_the_error_names_the_other_limits",
        Reason.LIFTED_LIMIT,
        "128 MiB for a script, and 4 MiB for a string",
        cases=["strings", "nested-buffers", "rep", "gsub", "cjson", "cmsgpack", "struct"],
    ),
    LeftOut(
        "resp/test_script_limits.py::test_after_a_long_script_its_client_waits_as_long",
        Reason.LIFTED_LIMIT,
        "a pause although no other client writes",
    ),
    LeftOut(
        "resp/test_script_limits.py::test_the_time_of_scripts_has_a_range",
        Reason.LIFTED_LIMIT,
        "the refusal of more than 4 s",
        cases=["4001ms-at most 4s"],
    ),
    LeftOut(
        "resp/test_script_limits.py::test_a_bad_script_changes_nothing",
        Reason.LIFTED_LIMIT,
        "that scripts have no SELECT or FLUSHALL",
    ),
    PROGRESS_BEHIND_DELETED_KEYS,
    LeftOut(
        "http/test_collection_reads.py::test_a_paged_collection_reads_like_a_flat_one",
        Reason.WRONG_RESULT,
        "the size 0 for a paged collection",
        cases=[f"{page}-{kind}" for page in (1900, 64) for kind in ("hash", "set", "list", "zset")],
    ),
    LeftOut(
        "http/test_collection_reads.py::test_lists_assemble_what_fits",
        Reason.WRONG_RESULT,
        "the size 0 for a paged collection",
        cases=["1900", "64"],
    ),
    LeftOut(
        "http/test_collection_reads.py::test_watches_show_type_and_count",
        Reason.WRONG_RESULT,
        "the size 0 for a paged collection",
        cases=["1900", "64"],
    ),
    LeftOut(
        "cli/test_import_redis_dumps.py::test_a_dump_with_types_is_refused_as_a_whole",
        Reason.WRONG_RESULT,
        "the refusal of files that may hold settings, and that 0.2.0 imports",
        cases=[
            "type-in-capitals",
            "object",
            "object-with-a-large-key",
            "table",
            "table-with-members-as-text",
            "table-with-databases",
        ],
    ),
]

FROM_A593AB0_TO_EB32EC2A = [
    LeftOut(
        "cli/test_doctor.py::test_a_small_disk_in_memory",
        Reason.LIFTED_LIMIT,
        "that the default reserve exceeds a small volume",
    ),
]

FROM_A593AB0_TO_0028973 = [
    *FROM_A593AB0_TO_EB32EC2A,
    LeftOut(
        "resp/test_api_keys.py::test_scan_tells_nothing_of_the_keys_of_others",
        Reason.LIFTED_LIMIT,
        "the refusal of a cursor that the server did not give",
    ),
    LeftOut(
        "resp/test_both_protocols.py::test_a_cursor_outlives_its_process",
        Reason.LIFTED_LIMIT,
        "the refusal of a cursor that the server did not give",
    ),
]

FROM_F91DFDF_TO_0028973 = [
    LeftOut(
        "cli/test_import_redis_dumps.py::test_an_rdb_file_comes_in_the_way_that_its_error_names",
        Reason.LIFTED_LIMIT,
        "the refusal of an RDB file",
    ),
    LeftOut(
        "resp/test_bad_input.py::test_a_command_that_is_left_out_says_so",
        Reason.LIFTED_LIMIT,
        "the refusal of CLIENT TRACKING",
    ),
    LeftOut(
        "resp/test_both_protocols.py::test_scan_goes_on_while_the_disk_is_full",
        Reason.LIFTED_LIMIT,
        "the refusal of a cursor that the server did not give",
    ),
    LeftOut(
        "resp/test_large_values.py::test_flushdb_lets_others_write_between_its_steps",
        Reason.WRONG_RESULT,
        "a flush that is not atomic",
    ),
    LeftOut(
        "resp/test_multi_on_databases.py::test_a_database_may_be_too_large_for_it",
        Reason.LIFTED_LIMIT,
        "the refusal of a large flush in MULTI",
    ),
]

OF_0028973 = [
    LeftOut(
        "resp/test_own_settings.py::test_flags_of_redis_name_our_equivalent",
        Reason.LIFTED_LIMIT,
        "the refusal of `armazem redis-server`",
        cases=["redis-server --requirepass s3cret --unixsocket a---redis-socket"],
    ),
]

FROM_0028973_TO_EB32EC2A = [
    LeftOut(
        "resp/test_reserve.py::test_values_that_expire_give_their_part_back",
        Reason.LIFTED_LIMIT,
        "that a volume below 128 MiB takes no push",
    ),
    LeftOut(
        "resp/test_long_scripts.py::test_a_waiting_write_is_dropped_if_its_client_gives_up",
        Reason.WRONG_RESULT,
        "that the push of a client that has timed out is dropped, which loses a job that is put back",
    ),
    LeftOut(
        "resp/test_programs_of_0_2_0.py::test_fields_come_in_byte_order",
        Reason.WRONG_RESULT,
        "that random picks are sorted",
        cases=["200-0", "20-5000", "20000-0"],
    ),
    LeftOut(
        "resp/test_programs_of_0_2_0.py::test_members_come_in_byte_order",
        Reason.WRONG_RESULT,
        "that random picks are sorted",
    ),
    LeftOut(
        "resp/test_api_keys.py::test_the_tables_of_this_file_have_every_command",
        Reason.LIFTED_LIMIT,
        "that no command was added",
    ),
    LeftOut(
        "resp/test_manual.py::test_the_list_of_commands_is_current", Reason.LIFTED_LIMIT, "that no command was added"
    ),
]

OF_EB32EC2A = [
    LeftOut(
        "resp/test_flush.py::test_the_flush_of_a_very_long_prefix_stops_only_after_a_timeout",
        Reason.WRONG_RESULT,
        "a flush that is not atomic",
    ),
    LeftOut(
        "resp/test_job_moves.py::test_nor_when_another_program_has_taken_it",
        Reason.WRONG_RESULT,
        "that BRPOP finds nothing in a list with elements",
    ),
    LeftOut(
        "resp/test_job_moves.py::test_known_workers_need_no_credit",
        Reason.GUESS,
        "that names and values admit a write to a full disk",
    ),
    LeftOut(
        "resp/test_job_moves.py::test_so_does_a_retry_of_dramatiq",
        Reason.GUESS,
        "that a word in a value admits a script",
    ),
    LeftOut(
        "resp/test_job_moves.py::test_it_waits_if_more_has_returned_than_was_taken",
        Reason.GUESS,
        "that a key called `unacked` is admitted, and a push waits",
        cases=["room", "stop"],
    ),
    LeftOut(
        "resp/test_job_moves.py::test_a_job_is_kept_while_its_copy_waits",
        Reason.GUESS,
        "that a key called `unacked` is admitted, and keeps a popped job",
        cases=["kill", "stop", "close", "room"],
    ),
    LeftOut(
        "resp/test_job_moves.py::test_many_jobs_return_together",
        Reason.GUESS,
        "that a key with `unacked` in its name is admitted before any pop",
    ),
    LeftOut(
        "resp/test_job_moves.py::test_a_task_that_sends_many_does_not_stop_the_workers",
        Reason.GUESS,
        "that `parent_id` and `retries` in a value decide",
    ),
    LeftOut(
        "resp/test_job_moves.py::test_credit_needs_a_removal_of_about_its_size",
        Reason.GUESS,
        "that a write of a similar size returns a job",
    ),
    LeftOut(
        "resp/test_job_moves.py::test_others_leave_the_room_of_a_job",
        Reason.GUESS,
        "that a write of the same connection and size returns a job",
    ),
    LeftOut(
        "resp/test_job_moves.py::test_no_job_is_handed_out_when_workers_have_used_their_part",
        Reason.GUESS,
        "that a key called `unacked` has its own share",
    ),
    LeftOut(
        "resp/test_job_copies.py::test_a_stop_returns_only_a_job_whose_copy_it_prevents",
        Reason.GUESS,
        "that `delivery_tag` in a job keeps it for 35 s",
        cases=["nothing-1", "pause-1"],
    ),
    LeftOut(
        "resp/test_job_copies.py::test_a_consumer_that_polls_on_gets_the_job_of_a_failed_copy",
        Reason.GUESS,
        "that `delivery_tag` in a job keeps it for 35 s",
        cases=["500-unacked_index-DISCARD-True"],
    ),
    LeftOut(
        "resp/test_job_copies.py::test_a_job_outlasts_a_worker_that_is_late_with_its_copy",
        Reason.GUESS,
        "that `delivery_tag` in a job keeps it for 35 s",
        cases=["earlier0-1", "earlier1-1"],
    ),
    LeftOut(
        "resp/test_job_copies.py::test_a_job_is_kept_while_its_copy_lacks_memory",
        Reason.GUESS,
        "that `delivery_tag` in a job keeps it for 35 s",
    ),
    LeftOut(
        "resp/test_container.py::test_it_warns_of_a_budget_that_does_not_fit",
        Reason.WRONG_RESULT,
        "a warning that the default budget may get the server killed",
        cases=["256-auto-True"],
    ),
]

LEFT_OUT = {
    "8fe25fe": OF_8FE25FE,
    "a593ab0": OF_A593AB0 + OF_A593AB0_AND_F91DFDF + FROM_A593AB0_TO_0028973,
    "f91dfdf": OF_F91DFDF + OF_A593AB0_AND_F91DFDF + FROM_A593AB0_TO_0028973 + FROM_F91DFDF_TO_0028973,
    "0028973": OF_0028973 + FROM_0028973_TO_EB32EC2A + FROM_A593AB0_TO_0028973 + FROM_F91DFDF_TO_0028973,
    "eb32ec2a": OF_EB32EC2A + FROM_0028973_TO_EB32EC2A + FROM_A593AB0_TO_EB32EC2A,
}
