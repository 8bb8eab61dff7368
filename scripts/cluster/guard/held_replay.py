"""Ends the transactions for which a standby's replay waits, unless a backup may go on (docs/design/backups.md).

With max_standby_streaming_delay = -1, PostgreSQL would wait for them without a limit. Meanwhile, the standby can
neither follow a new primary nor become one.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from .duty import Duty, say

if TYPE_CHECKING:
    from .node import Node

# These are names of sessions. A backup keeps the first open, and looks for the second.
BACKUP, WATCHER = "armazem backup", "armazem replay guard"
# Without a backup, PostgreSQL's default applies.
HELD_SECONDS_MAX = 30
# A dump can wait for a lock that the waiting replay holds. PostgreSQL does not find that deadlock.
DEADLOCK_SECONDS = 3

IS_HELD = f"""SELECT set_config('application_name', '{WATCHER}', false),
    current_setting('max_standby_streaming_delay') = '-1' AND EXISTS (
      SELECT FROM pg_stat_get_activity(NULL) WHERE backend_type = 'startup'
      AND (wait_event_type IN ('Lock', 'BufferPin') OR wait_event LIKE 'RecoveryConflict%'))"""
# The log that waits may take as much of this disk as a slot may take of the primary's.
CIRCUMSTANCES = f"""SELECT
    EXISTS (SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming' AND
      string_to_array(current_setting('primary_conninfo'), ' ')
        @> ARRAY['host=' || sender_host, 'port=' || sender_port]),
    pg_last_wal_receive_lsn() - pg_last_wal_replay_lsn()
      > nullif(pg_size_bytes(current_setting('max_slot_wal_keep_size')), -1),
    EXISTS (SELECT FROM pg_stat_activity WHERE application_name = 'pg_dump' AND wait_event_type = 'Lock'),
    EXISTS (SELECT FROM pg_stat_activity WHERE application_name = '{BACKUP}')"""
END_TRANSACTIONS = f"""SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE pg_is_in_recovery()
    AND backend_type = 'client backend'
    AND (xact_start < now() - INTERVAL '1 second' OR application_name = '{BACKUP}')"""


class HeldReplay(Duty):
    def __init__(self, node: Node) -> None:
        super().__init__(node)
        self.session = node.session()
        self.free_at = time.monotonic()

    def look(self) -> None:
        ((_, is_held),) = self.session.rows(IS_HELD)
        if not is_held:
            self.free_at = time.monotonic()
        elif (reason := self.reason_to_go_on()) and self.session.rows(END_TRANSACTIONS):
            say(f"ended the transactions that held up the replay of {self.node.name}, because {reason}")

    def reason_to_go_on(self) -> str | None:
        ((follows_primary, is_far_behind, dump_waits, has_backup),) = self.session.rows(CIRCUMSTANCES)
        seconds = time.monotonic() - self.free_at
        if not follows_primary or (self.node.database / "promote").exists():
            return "it has lost its primary"
        if is_far_behind:
            return "more log waits than max_slot_wal_keep_size"
        if dump_waits and seconds > DEADLOCK_SECONDS:
            return "the dump and the replay wait for each other"
        if not has_backup and seconds > HELD_SECONDS_MAX:
            return f"it has waited for {HELD_SECONDS_MAX} s, and no backup runs"
        return None
