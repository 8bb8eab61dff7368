"""Runs surveys and full copies beside the sender's rounds, one at a time."""

from __future__ import annotations

import time
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import replace

from ..damaged_pages import mark_of
from ..duty import say
from ..node import Node
from . import upkeep
from .log_files import LogFiles
from .records import ROUND_SECONDS, Record
from .repository import Repository

AFTER_FAILURE_SECONDS = 5
BETWEEN_SURVEYS_SECONDS_MIN = 60
SURVEY_SHARE_OF_TIME = 0.02
BETWEEN_FAILED_COPIES_SECONDS_MAX = 900


class Keeper:
    """It lasts for one role of the node and one archive. Only the sender's thread calls it."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.thread = ThreadPoolExecutor(1)
        self.job: Future[upkeep.Survey | None] | None = None
        self.next_survey = self.next_copy = 0.0
        self.copies_in_vain = 0
        self.wants_copy = self.is_outdated = False
        self.problem = self.copy_problem = ""
        self.flaws = upkeep.Flaws()
        self.doubts = False  # A new cluster might not be able to restore it, so the lag grows and raises its alert.

    def has_news(self) -> bool:
        return self.job is not None and self.job.done()

    def forget(self) -> None:
        """The archive has changed, so a survey that is under way says nothing."""
        self.is_outdated, self.next_survey = True, 0.0

    def note(self, flaws: upkeep.Flaws) -> None:
        if flaws != self.flaws:
            self.flaws = flaws
            self.forget()

    def take_survey(self) -> upkeep.Survey | None:
        if self.job is None or not self.job.done():
            return None
        job, self.job = self.job, None
        if error := job.exception():
            self.problem, self.next_survey = f"it cannot be checked: {error}", time.monotonic() + AFTER_FAILURE_SECONDS
            self.doubts = True
            return None
        found = job.result()
        if found is None or self.is_outdated:
            self.next_survey = 0.0
            return None
        self.wants_copy, self.problem, self.doubts = found.wants_copy, found.problem, found.is_shared
        if found.base and not found.wants_copy:
            self.copies_in_vain, self.next_copy, self.copy_problem = 0, 0.0, ""
        return found

    def begin(self, repository: Repository, log: LogFiles, record: Record, may_copy: bool) -> None:
        if self.job is not None:
            return
        self.is_outdated = False
        if self.wants_copy and may_copy and time.monotonic() >= self.next_copy:
            self.wants_copy = False
            self.job = self.thread.submit(self.copy, repository)
        elif time.monotonic() >= self.next_survey:
            self.job = self.thread.submit(self.survey, repository, log, replace(record))

    def survey(self, repository: Repository, log: LogFiles, record: Record) -> upkeep.Survey:
        begun = time.monotonic()
        repository.write_missing_lists(self.node.name)
        found = upkeep.survey(repository, log, record, self.flaws)
        pause = max(BETWEEN_SURVEYS_SECONDS_MIN, (time.monotonic() - begun) / SURVEY_SHARE_OF_TIME)
        self.next_survey = time.monotonic() + (pause if found.base else ROUND_SECONDS)
        return found

    def copy(self, repository: Repository) -> None:
        say("making a full copy in the archive")
        try:
            if not upkeep.make_copy(repository):
                mark_of(self.node.database).touch(0o600)
                raise OSError(f"{self.node.name} has damaged pages")
        except OSError as error:
            self.copy_problem = f"a full copy has failed: {error}"
            say(self.copy_problem)
        self.copies_in_vain += 1
        pause = min(AFTER_FAILURE_SECONDS << self.copies_in_vain, BETWEEN_FAILED_COPIES_SECONDS_MAX)
        self.next_copy = time.monotonic() + pause
