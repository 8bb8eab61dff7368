"""Calls that a library builds by itself, so that its user cannot split them. Valkey completes each."""

import os

import pytest

import toolchains
from support.resp import RespConnection

# These cases go beyond 100,000 small jobs, so a server with 1 GiB may refuse them.
needs_memory = pytest.mark.parametrize(
    "new_server",
    ["armazem", *(pytest.param(kind, marks=pytest.mark.repeats) for kind in ("valkey", "postgres"))],
    indirect=True,
)


def other_size(*values):
    return pytest.param(*values, marks=[pytest.mark.slow, pytest.mark.repeats])


def node():
    return toolchains.node_jobs("large-calls.mjs")


def php():
    return toolchains.laravel("large_calls.php")


def python():
    return toolchains.python_jobs("large_calls.py")


class TestScripts:
    @needs_memory
    @pytest.mark.parametrize(("jobs", "size"), [(100_000, 1200), other_size(1500, 100_000)])
    def test_laravel_pops_the_first_due_job(self, assert_passes, jobs, size):
        assert_passes(php(), "due", jobs, size)

    @pytest.mark.slow
    def test_bullmq_removes_completed_jobs(self, assert_passes):
        assert_passes(node(), "removeOnComplete", 100_000)

    @pytest.mark.parametrize("jobs", [other_size(50_000), 100_000])
    def test_bullmq_drains(self, assert_passes, jobs):
        assert_passes(node(), "drain", jobs)

    @needs_memory
    @pytest.mark.slow
    @pytest.mark.repeats
    @pytest.mark.parametrize(("check", "jobs"), [("removeOnComplete", 270_000), ("drain", 300_000)])
    def test_bullmq_cleans_a_very_long_queue(self, assert_passes, check, jobs):
        assert_passes(node(), check, jobs)

    @needs_memory
    @pytest.mark.slow
    def test_laravel_horizon_clears_a_queue(self, assert_passes):
        assert_passes(php(), "horizon", 200_000)


class TestRequests:
    @pytest.mark.parametrize(("connections", "children"), [(1, 2500), (10, 500)])
    def test_bullmq_adds_flows(self, assert_passes, connections, children):
        assert_passes(node(), "flows", connections, children)

    def test_rq_enqueues_many_jobs(self, assert_passes):
        assert_passes(python(), "enqueue_many", 7000)

    def test_rq_defers_a_job_with_many_dependencies(self, assert_passes):
        assert_passes(python(), "depends_on", 1200)

    def test_sidekiq_adds_large_jobs_in_bulk(self, assert_passes):
        assert_passes(toolchains.sidekiq("large_bulk.rb"), 1000, 9000)

    def test_phpredis_clears_a_cache(self, assert_passes):
        assert_passes(php(), "cache", 25_000)

    def test_redis_py_subscribes_again(self, assert_passes):
        assert_passes(python(), "resubscribe", 25_000)


class TestValues:
    def test_celery_passes_all_results_of_a_chord(self, assert_passes):
        assert_passes(python(), "large_chord", 500, 2000)

    @pytest.mark.slow
    def test_celery_tells_a_new_worker_of_revoked_tasks(self, assert_passes):
        assert_passes(python(), "hello", 20_000)

    def test_bullmq_keeps_a_large_result(self, assert_passes):
        assert_passes(node(), "result", 400_000)

    def test_bull4_delivers_large_progress(self, assert_passes):
        assert_passes(node(), "progress", 2_000_000)

    @needs_memory
    @pytest.mark.slow
    def test_bull4_delivers_very_large_progress(self, assert_passes):
        """By default, Valkey closes a subscriber whose output reaches 32 MiB."""
        assert_passes(node(), "progress", 24_000_000)


@pytest.mark.slow
def test_the_oldest_job_in_a_list_of_300_mb_is_found_and_removed(new_server):
    with RespConnection(new_server.redis_address) as redis:
        assert redis("LPUSH", "jobs", "oldest", "second") == 2
        for length in range(502, 300_003, 500):
            assert redis("LPUSH", "jobs", *(os.urandom(1000) for _ in range(500))) == length
        assert (redis("LPOS", "jobs", "oldest"), redis("LREM", "jobs", 1, "oldest")) == (300_001, 1)
        assert (redis("LLEN", "jobs"), redis("LINDEX", "jobs", -1)) == (300_001, b"second")
