// All statements of this store, each with its reason. docs/internals/sql.md has the schema and the order of a batch.
// The notes about CockroachDB come from its documentation and its source.
//
// Parameters and results are binary. Integers are bigint on the wire, whatever the column is.
#pragma once

namespace armazem {

struct PgStatement {
  const char* name;  // of the prepared statement; one per connection
  const char* text;
};

namespace sql {

#define SQL(name, text) \
  inline constexpr PgStatement name { #name, text }

// --- A session ---

// It changes nothing, because the session may be a pooler's.
// A pooler sends an invented process id when a client connects, so the two differ. The version of CockroachDB begins
// with its name; its id is ignored.
SQL(identify_server, "SELECT version(), pg_backend_pid()::bigint");

// $1: milliseconds as text. A server that works longer than the client waits would hold its locks for nothing.
SQL(start_session,
    "SELECT set_config('statement_timeout', $1::text, false), "
    "set_config('idle_in_transaction_session_timeout', $1::text, false)");

// Raises one of these two for the rest of a transaction. $1: its name. $2: milliseconds as text.
SQL(raise_timeout, "SELECT set_config($1::text, $2::text, true)");

// Makes the planner use the indexes and plan only once. Otherwise the statistics of a new or fast-growing table could
// lead to a sequential scan that stays in use. Enables warnings, whatever the role's setting, because only a warning
// reports a commit that possibly no standby has.
SQL(tune_postgresql,
    "SELECT set_config('enable_seqscan', 'off', false), set_config('enable_bitmapscan', 'off', false), "
    "set_config('plan_cache_mode', 'force_generic_plan', false), set_config('jit', 'off', false), "
    "set_config('client_min_messages', 'warning', false), "
    "set_config('synchronous_commit', CASE current_setting('synchronous_commit') WHEN 'off' THEN 'on' "
    "ELSE current_setting('synchronous_commit') END, false)");

// Behind a pooler, in place of start_session, tune_postgresql and limit_lock_waits: their settings for one transaction.
// $1: as in start_session. $2: whether the connection writes.
SQL(tune_transaction,
    "SELECT pg_is_in_recovery(), set_config('statement_timeout', $1::text, true), "
    "set_config('idle_in_transaction_session_timeout', $1::text, true), "
    "set_config('lock_timeout', CASE WHEN $2::boolean THEN '1s' ELSE current_setting('lock_timeout') END, true), "
    "set_config('enable_seqscan', 'off', true), set_config('enable_bitmapscan', 'off', true), "
    "set_config('plan_cache_mode', 'force_generic_plan', true), set_config('jit', 'off', true), "
    "set_config('client_min_messages', 'warning', true), "
    "set_config('synchronous_commit', CASE current_setting('synchronous_commit') WHEN 'off' THEN 'on' "
    "ELSE current_setting('synchronous_commit') END, true)");

// For connections that write. A row may be locked by a program that has nothing to do with this one.
// The limit counts for each lock, so a long line of short transactions does not reach it. Not on CockroachDB, where
// every transaction waits for the counter of changes.
SQL(limit_lock_waits, "SELECT set_config('lock_timeout', '1s', false)");
// For the rest of a transaction that already skips locked rows.
// Only `insert_rows` can then wait, for a session that has inserted the same key and not committed. The batch is halved
// until this key is alone.
SQL(wait_briefly_for_locks, "SELECT set_config('lock_timeout', '50ms', true)");

// From 25.2 on, CockroachDB may choose a generic plan after five executions, which reads the whole table for `key = ANY
// (…)` (cockroachdb/cockroach#128916). Older versions answer with an error, which the store ignores.
SQL(tune_cockroach, "SELECT set_config('plan_cache_mode', 'force_custom_plan', false)");

// --- The schema ---

// The schema's number, and the oldest one whose programs can use it. After error 42P01 the schema is created.
SQL(read_schema,
    "SELECT s.number, COALESCE(c.number, s.number) FROM armazem_meta AS s LEFT JOIN armazem_meta AS c "
    "ON c.name = 'schema_compatible' WHERE s.name = 'schema'");

// A restore that broke off leaves tables without their keys. Then two writers can both create the same record.
// The last column tells whether sessions cache positions, which would reorder the change log.
// Not on CockroachDB, where every table has a primary key.
SQL(find_missing_parts,
    "SELECT COALESCE(string_agg(c.relname, ', ' ORDER BY c.relname), ''), to_regclass('armazem_records_purge') IS NULL, "
    "EXISTS (SELECT FROM pg_sequence WHERE seqrelid = to_regclass('armazem_positions') AND seqcache <> 1) "
    "FROM pg_class AS c "
    "WHERE c.oid IN (to_regclass('armazem_meta'), to_regclass('armazem_records'), to_regclass('armazem_changes')) "
    "AND NOT EXISTS (SELECT FROM pg_index AS i WHERE i.indrelid = c.oid AND i.indisprimary AND i.indisvalid)");

// Two sessions can collide in the catalogue in spite of IF NOT EXISTS (23505, 42P07, 42710). On CockroachDB, each
// change of the schema is a job that may fail with 40001 or 55000. The store repeats the statement.
SQL(create_meta,
    "CREATE TABLE IF NOT EXISTS armazem_meta ("
    "name text PRIMARY KEY, "
    "number bigint NOT NULL, "
    "holder text NOT NULL, "
    "held_until timestamptz NOT NULL)");

SQL(create_records,
    "CREATE TABLE IF NOT EXISTS armazem_records ("
    "key bytea PRIMARY KEY, "
    "version bytea NOT NULL, "
    "tombstone boolean NOT NULL, "
    "form bigint NOT NULL, "
    "content_type bytea NOT NULL, "
    "value bytea NOT NULL, "
    "expires_at_ms bigint, "
    "history bytea NOT NULL, "
    "purge_at_ms bigint)");

// Updates of other records stay HOT as long as `purge_at_ms` stays NULL.
SQL(create_purge_index,
    "CREATE INDEX IF NOT EXISTS armazem_records_purge ON armazem_records (purge_at_ms) WHERE purge_at_ms IS NOT NULL");

// Without a cache, so that positions come in the order of the calls. Not on CockroachDB.
SQL(create_positions, "CREATE SEQUENCE IF NOT EXISTS armazem_positions");

SQL(create_changes,
    "CREATE TABLE IF NOT EXISTS armazem_changes ("
    "position bigint PRIMARY KEY, "
    "key bytea NOT NULL, "
    "version bytea NOT NULL, "
    "removed boolean NOT NULL, "
    "form bigint NOT NULL, "
    "content_type bytea NOT NULL, "
    "size bigint NOT NULL, "
    "value bytea, "
    "expires_at_ms bigint)");

// $1: name; $2: number; $3: holder. Creates the row, or raises its number.
// The rows are `purge`, `changes`, `schema_compatible` and `schema`, in this order: a session that sees the last one
// sees all earlier steps. This also upgrades an older schema. CockroachDB gets the row `position`, too.
SQL(raise_number,
    "INSERT INTO armazem_meta (name, number, holder, held_until) VALUES ($1::text, $2::bigint, $3::text, now()) "
    "ON CONFLICT (name) DO UPDATE SET number = excluded.number WHERE armazem_meta.number < excluded.number");

// --- Transactions ---

// After waiting for a row lock, FOR UPDATE reads the row again. Under SERIALIZABLE, PostgreSQL would abort transactions
// that share no row. CockroachDB would take no shared locks, and its plain reads would wait for exclusive ones.
// A CockroachDB that has this level turned off uses SERIALIZABLE, and the store repeats what it aborts.
SQL(begin_read_committed, "BEGIN ISOLATION LEVEL READ COMMITTED");
// These are for a read in several statements, on CockroachDB and on PostgreSQL.
SQL(begin_serializable, "BEGIN ISOLATION LEVEL SERIALIZABLE");
SQL(begin_repeatable_read, "BEGIN ISOLATION LEVEL REPEATABLE READ");
// With synchronous replication, it waits until the standby has this commit and all earlier ones. So a batch that
// repeats an outcome ends with it, too: the wait of the first attempt may have been interrupted. `lock_rows` has
// written to the log, so the server waits even if no row was changed.
SQL(commit, "COMMIT");
SQL(rollback, "ROLLBACK");

// --- Apply ---

// $1: the row of a writer; $2: the number of its batch. Changes no row if that batch was committed before.
// It comes first in a batch with transactions, and locks the row until the batch ends. So after a lost COMMIT, the same
// statement waits for that end.
SQL(claim_batch,
    "INSERT INTO armazem_meta (name, number, holder, held_until) VALUES ($1::text, $2::bigint, '', now()) "
    "ON CONFLICT (name) DO UPDATE SET number = excluded.number, held_until = excluded.held_until "
    "WHERE armazem_meta.number < excluded.number");

// Without the value, which `apply` does not need to decide. But a head (form 3) names the pages that go with it.
// Sorted, so that two batches cannot deadlock. Missing rows are not locked.
SQL(lock_rows,
    "SELECT key, version, tombstone, form, content_type, CASE WHEN form = 3 THEN value END, expires_at_ms, history, "
    "purge_at_ms FROM armazem_records WHERE key = ANY ($1::bytea[]) ORDER BY key FOR UPDATE");

// For the keys that transactions open. It never waits, because these locks are out of order.
SQL(lock_opened_rows, "SELECT key FROM armazem_records WHERE key = ANY ($1::bytea[]) FOR UPDATE SKIP LOCKED");

// For a read that must wait for batches (renewals.h). It waits neither for other such reads nor for the sweep.
SQL(wait_for_rows, "SELECT 1 FROM armazem_records WHERE key = ANY ($1::bytea[]) ORDER BY key FOR KEY SHARE");

// These two in place of `lock_rows` after a row stayed locked: the rows that are not locked, and all keys that exist.
SQL(lock_free_rows,
    "SELECT key, version, tombstone, form, content_type, CASE WHEN form = 3 THEN value END, expires_at_ms, history, "
    "purge_at_ms FROM armazem_records WHERE key = ANY ($1::bytea[]) ORDER BY key FOR UPDATE SKIP LOCKED");
SQL(find_keys, "SELECT key FROM armazem_records WHERE key = ANY ($1::bytea[]) ORDER BY key");

// Unix milliseconds.
// This clock, not that of the worker or server, decides whether a mutation is too old and whether a value has expired.
SQL(read_clock, "SELECT floor(extract(epoch FROM clock_timestamp()) * 1000)::bigint");
// Unix microseconds. Each batch reads it, and each server five times a second for its versions.
SQL(read_clock_us, "SELECT (extract(epoch FROM clock_timestamp()) * 1000000)::bigint");

// `lock_rows` has locked all rows, so this never waits. The store checks that it changes all of them. Before 25.1,
// CockroachDB reads the whole table for it.
SQL(update_rows,
    "UPDATE armazem_records AS r SET version = d.version, tombstone = d.tombstone, form = d.form, "
    "content_type = d.content_type, value = d.value, expires_at_ms = d.expires_at_ms, history = d.history, "
    "purge_at_ms = d.purge_at_ms "
    "FROM unnest($1::bytea[], $2::bytea[], $3::boolean[], $4::bigint[], $5::bytea[], $6::bytea[], $7::bigint[], "
    "$8::bytea[], $9::bigint[]) "
    "AS d (key, version, tombstone, form, content_type, value, expires_at_ms, history, purge_at_ms) "
    "WHERE r.key = d.key");

// Without ON CONFLICT, because a row that was inserted meanwhile has not been read.
// Error 23505 then aborts the transaction before the COMMIT that follows in the same pipeline. The rows are in key
// order, and come before the updates. So a batch that waits here has changed no row for which the other one could wait.
SQL(insert_rows,
    "INSERT INTO armazem_records "
    "(key, version, tombstone, form, content_type, value, expires_at_ms, history, purge_at_ms) "
    "SELECT * FROM unnest($1::bytea[], $2::bytea[], $3::boolean[], $4::bigint[], $5::bytea[], $6::bytea[], "
    "$7::bigint[], $8::bytea[], $9::bigint[])");

// An absent key has no row to lock. So a batch in which a transaction has several keys inserts those that it read as
// absent, and deletes them again. The sweep also uses this.
SQL(delete_rows, "DELETE FROM armazem_records WHERE key = ANY ($1::bytea[])");

// The last statement before COMMIT. `nextval` is called in the order of the arrays while all locks are held, so the
// positions of one key have the order of its versions, and only a failed COMMIT leaves a gap.
SQL(log_changes,
    "INSERT INTO armazem_changes "
    "(position, key, version, removed, form, content_type, size, value, expires_at_ms) "
    "SELECT nextval('armazem_positions'), d.* FROM unnest($1::bytea[], $2::bytea[], $3::boolean[], $4::bigint[], "
    "$5::bytea[], $6::bigint[], $7::bytea[], $8::bigint[]) AS d");

// For CockroachDB, where each `nextval` is a replicated write. The counter's row is locked until the COMMIT, so
// positions have the order of commits and no gaps. The price: from here on, transactions commit one after the other.
SQL(log_counted_changes,
    "WITH taken AS (UPDATE armazem_meta SET number = number + array_length($1::bytea[], 1) WHERE name = 'position' "
    "RETURNING number - array_length($1::bytea[], 1) AS base) "
    "INSERT INTO armazem_changes "
    "(position, key, version, removed, form, content_type, size, value, expires_at_ms) "
    "SELECT taken.base + d.n, d.key, d.version, d.removed, d.form, d.content_type, d.size, d.value, d.expires_at_ms "
    "FROM taken, unnest($1::bytea[], $2::bytea[], $3::boolean[], $4::bigint[], $5::bytea[], $6::bigint[], $7::bytea[], "
    "$8::bigint[]) WITH ORDINALITY "
    "AS d (key, version, removed, form, content_type, size, value, expires_at_ms, n)");

// --- Reads ---

// One statement for several gets; its snapshot is taken after each of them began. Never AS OF SYSTEM TIME on
// CockroachDB, because a follower's answer may be older than an acknowledged write.
// A value with more than $2 bytes is NULL.
SQL(get_rows,
    "SELECT key, version, tombstone, form, content_type, CASE WHEN octet_length(value) <= $2::bigint THEN value END, "
    "expires_at_ms, history, octet_length(value)::bigint FROM armazem_records WHERE key = ANY ($1::bytea[])");

// $1: keys; $2: whether each is wanted with its value; $3: bytes of values. Those beyond are NULL. `n` counts from 1.
SQL(get_rows_within,
    "SELECT r.key, r.version, r.tombstone, r.form, r.content_type, CASE WHEN w.wanted AND "
    "sum(CASE WHEN w.wanted THEN octet_length(r.value) ELSE 0 END) OVER (ORDER BY w.n) <= $3::bigint "
    "THEN r.value END, r.expires_at_ms, r.history, w.n, r.purge_at_ms "
    "FROM unnest($1::bytea[], $2::boolean[]) WITH ORDINALITY AS w (key, wanted, n) "
    "JOIN armazem_records AS r ON r.key = w.key");

// $1 <= key < $2; $3: rows to look at; $4: now; $5: entries wanted; $6: bytes wanted. The server cuts the page, because
// rows may be large. Dead rows come without a value, so that the cursor can move past them. `looked_at` distinguishes a
// cut page from the end of the range.
SQL(scan_rows,
    "SELECT key, version, tombstone, form, content_type, CASE WHEN live THEN value END, expires_at_ms, history, live, "
    "looked_at, value_bytes::bigint FROM (SELECT looked.*, "
    "sum(CASE WHEN live THEN 1 ELSE 0 END) OVER so_far - CASE WHEN live THEN 1 ELSE 0 END AS entries_before, "
    "sum(CASE WHEN live THEN bytes ELSE 0 END) OVER so_far - CASE WHEN live THEN bytes ELSE 0 END AS bytes_before, "
    "count(*) OVER () AS looked_at "
    "FROM (SELECT key, version, tombstone, form, content_type, value, octet_length(value) AS value_bytes, "
    "octet_length(key) + octet_length(value) AS bytes, expires_at_ms, history, "
    "NOT tombstone AND (expires_at_ms IS NULL OR expires_at_ms > $4::bigint) AS live FROM armazem_records "
    "WHERE key >= $1::bytea AND key < $2::bytea ORDER BY key LIMIT $3::bigint) AS looked "
    "WINDOW so_far AS (ORDER BY key ROWS UNBOUNDED PRECEDING)) AS page "
    "WHERE entries_before < $5::bigint AND bytes_before < $6::bigint ORDER BY key");

// The same without $5, $6 and values, except for heads. These rows are small, so the client cuts the page. That spares the
// window functions, which take four times as long as reading the rows.
// PostgreSQL reads nothing from TOAST, not even for the sizes. CockroachDB always reads whole rows.
SQL(scan_keys,
    "SELECT key, version, tombstone, form, content_type, CASE WHEN form = 3 THEN value END, expires_at_ms, history, "
    "NOT tombstone AND (expires_at_ms IS NULL OR expires_at_ms > $4::bigint), 0::bigint, octet_length(value)::bigint "
    "FROM armazem_records WHERE key >= $1::bytea AND key < $2::bytea ORDER BY key LIMIT $3::bigint");

// For the health check, as text for people. Replication slots show the lag to users without special permissions.
// A standby without a slot is shown without its lag. If this fails, the check passes without the text.
SQL(describe_replication,
    "SELECT concat_ws('; ', 'primary: ' || host(inet_server_addr()) || ':' || inet_server_port(), "
    "'synchronous: ' || nullif(replace(current_setting('synchronous_standby_names'), '\"', ''), ''), "
    "'standbys: ' || string_agg(concat(COALESCE(r.application_name, s.slot_name || ' (not connected)'), "
    "' ' || (pg_current_wal_lsn() - s.restart_lsn) || ' bytes behind'), ', ' ORDER BY s.slot_name)) "
    "FROM pg_stat_replication AS r FULL JOIN (SELECT * FROM pg_replication_slots WHERE slot_type = 'physical') AS s "
    "ON s.active_pid = r.pid");

// For the health check: why a write would fail or hang, although reads work. NULL: nothing is in its way.
SQL(find_write_obstacle,
    "SELECT CASE WHEN current_setting('transaction_read_only') = 'on' THEN 'the database is read-only' "
    "WHEN NOT (SELECT bool_and(has_table_privilege(t, p)) "
    "FROM unnest(ARRAY['armazem_records', 'armazem_changes']) AS t, unnest(ARRAY['INSERT', 'DELETE']) AS p) "
    "OR NOT has_table_privilege('armazem_records', 'UPDATE') OR NOT has_table_privilege('armazem_meta', 'INSERT') "
    "OR NOT has_table_privilege('armazem_meta', 'UPDATE') THEN 'the user may not write to the tables' "
    "WHEN current_setting('synchronous_standby_names') <> '' AND current_setting('synchronous_commit') <> 'local' "
    "AND NOT EXISTS (SELECT FROM pg_stat_replication) THEN 'commits wait for a standby, and none is connected' END");

// It returns a text for people if a session of this user hangs in a commit or on the disk, and otherwise NULL. Other
// statements count only when no value is large enough to explain their time. It is not for CockroachDB.
SQL(find_hanging_commits,
    "SELECT (SELECT format('commits hang: one has waited %s s for %s', "
    "floor(extract(epoch FROM clock_timestamp() - query_start)), "
    "CASE wait_event WHEN 'SyncRep' THEN 'a standby' ELSE 'the disk of the primary' END) "
    "FROM pg_stat_activity WHERE usename = current_user AND datname = current_database() AND state = 'active' "
    "AND application_name LIKE 'armazem/%' AND (wait_event IN ('SyncRep', 'WALWrite') OR wait_event_type = 'IO') "
    "AND clock_timestamp() - query_start > CASE query WHEN 'COMMIT' THEN INTERVAL '5 s' ELSE INTERVAL '60 s' END "
    "ORDER BY query_start LIMIT 1)");

// It returns the age of the oldest snapshot in transactions, and its holder. Other users' times are hidden, but these
// ages are not. An open write in any database ages all snapshots, so it wins a tie. A vacuum holds nothing back.
// The statement's own snapshot ensures a row. It is not for CockroachDB.
SQL(find_oldest_snapshot,
    "SELECT age(x)::bigint, holder FROM ("
    "SELECT h.x, h.tie, CASE WHEN datid IS NULL THEN format('hot_standby_feedback of %s', application_name) "
    "ELSE format('process %s (user %s, program %L)', pid, usename, application_name) END AS holder "
    "FROM pg_stat_activity, LATERAL (VALUES (backend_xid, 0), "
    "(CASE WHEN datid IS NULL OR datname = current_database() THEN backend_xmin END, 2)) AS h (x, tie) "
    "WHERE usesysid IS NOT NULL AND pid NOT IN (SELECT pid FROM pg_stat_progress_vacuum) "
    "UNION ALL SELECT xmin, 1, format('hot_standby_feedback of the slot %s', slot_name) FROM pg_replication_slots "
    "UNION ALL SELECT transaction, 0, format('the prepared transaction %L', gid) FROM pg_prepared_xacts"
    ") AS held WHERE x IS NOT NULL ORDER BY 1 DESC, tie LIMIT 1");

// It returns the lag in seconds and the number of gaps, or no row without an archive. The primary's guard writes them
// (scripts/cluster/guard/archive/progress.py). It is not for CockroachDB.
SQL(describe_archive,
    "SELECT greatest(0, extract(epoch FROM now()) - (p->>'until')::float8)::bigint, "
    "COALESCE((p->>'gap_count')::bigint, 0) "
    "FROM (SELECT shobj_description(to_regrole('armazem_archive'), 'pg_authid')::json AS p) AS progress "
    "WHERE p->>'until' IS NOT NULL");

// --- Whether the server is still the primary (primary_check.h); not on CockroachDB ---

// Only if it is true, `ask_standing` follows.
SQL(ask_need_for_standby,
    "SELECT NOT pg_is_in_recovery() AND current_setting('synchronous_standby_names') <> '' "
    "AND current_setting('synchronous_commit') <> 'local'");

// The columns are those of StandingColumn in primary_check.cc. Every user sees the names of all sessions, and what the
// sessions of the same user wait for. A name counts only if its session is a superuser's.
SQL(ask_standing,
    "SELECT EXISTS (SELECT FROM pg_stat_replication), "
    "EXISTS (SELECT FROM pg_stat_activity WHERE usename = current_user AND wait_event = 'SyncRep' "
    "AND state_change < clock_timestamp() - INTERVAL '1 second'), "
    "(SELECT max(a.application_name) FROM pg_stat_activity AS a JOIN pg_roles AS r ON r.oid = a.usesysid "
    "WHERE r.rolsuper AND a.application_name LIKE 'armazem lease %'), "
    "(extract(epoch FROM clock_timestamp()) * 1000)::bigint");

// The smallest transaction whose commit waits for a standby. It changes and locks no row.
SQL(commit_nothing, "SELECT pg_logical_emit_message(true, 'armazem', ''::text)::text");

// --- Reads of the change log ---

// $1 < position; $2: rows. One row without a position if there is no change. `known`: the version of the change at $1.
SQL(read_changes,
    "SELECT c.position, c.key, c.version, c.removed, c.form, c.content_type, c.size, c.value, c.expires_at_ms, "
    "m.number AS dropped, (SELECT max(position) FROM armazem_changes) AS newest, "
    "(SELECT version FROM armazem_changes WHERE position = $1::bigint) AS known "
    "FROM armazem_meta AS m LEFT JOIN "
    "(SELECT * FROM armazem_changes WHERE position > $1::bigint ORDER BY position LIMIT $2::bigint) AS c ON true "
    "WHERE m.name = 'changes' ORDER BY c.position");

// On PostgreSQL, the store then sends `find_change_writers` until all writers of its first result have ended. Each step
// of a purge sends this before its transaction, which a change would otherwise roll back on CockroachDB.
SQL(read_change_log,
    "SELECT m.holder, m.number, COALESCE(c.position, m.number) AS newest, c.version "
    "FROM armazem_meta AS m LEFT JOIN "
    "(SELECT position, version FROM armazem_changes ORDER BY position DESC LIMIT 1) AS c ON true "
    "WHERE m.name = 'changes'");

// Sent when a position is missing and when a watch begins. An INSERT takes this lock before it calls `nextval`, and the
// server releases it after others can see the commit. Every user can read pg_locks.
SQL(find_change_writers,
    "SELECT virtualtransaction FROM pg_locks WHERE relation = 'armazem_changes'::regclass "
    "AND database = (SELECT oid FROM pg_database WHERE datname = current_database()) "
    "AND mode = 'RowExclusiveLock' AND granted");

// --- The feed ---

// As `read_changes`, but only the rows from the key $3 on come with their values. Those are the parts of messages.
SQL(read_feed,
    "SELECT c.position, c.key, c.version, c.removed, c.size, CASE WHEN c.key >= $3::bytea THEN c.value END, "
    "c.expires_at_ms, m.number AS dropped, (SELECT max(position) FROM armazem_changes) AS newest, "
    "(SELECT version FROM armazem_changes WHERE position = $1::bigint) AS known "
    "FROM armazem_meta AS m LEFT JOIN "
    "(SELECT * FROM armazem_changes WHERE position > $1::bigint ORDER BY position LIMIT $2::bigint) AS c ON true "
    "WHERE m.name = 'changes' ORDER BY c.position");

// CockroachDB has neither of these. A transaction that only notifies waits for no disk and no standby.
SQL(listen, "LISTEN armazem_feed");
SQL(notify, "NOTIFY armazem_feed");

// --- The sweep ---

// $1, $2, $3: where the lanes `expiry` and `release` begin, and where the latter ends. The database's clock, the trusted
// time that was noted, the first place in each lane, and whether an earlier program left a value outside of them.
// Sent five times a second. If nothing is due, no transaction follows.
SQL(look_for_due_rows,
    "SELECT c.ms, (SELECT number FROM armazem_meta WHERE name = 'clock'), "
    "(SELECT min(purge_at_ms) FROM armazem_records WHERE purge_at_ms >= $1::bigint AND purge_at_ms < $2::bigint), "
    "(SELECT min(purge_at_ms) FROM armazem_records WHERE purge_at_ms >= $2::bigint AND purge_at_ms <= $3::bigint), "
    "(SELECT min(purge_at_ms) FROM armazem_records WHERE purge_at_ms > c.ms AND purge_at_ms < $1::bigint "
    "AND NOT tombstone) FROM (SELECT floor(extract(epoch FROM now()) * 1000)::bigint AS ms) AS c");

// $1 <= place <= $2; $3: rows; $4: whether tombstones, too.
// Any number of processes can sweep, because each skips the rows of the others. The weaker lock lets `wait_for_rows`
// pass, also while the sweep's commit waits for a standby.
SQL(lock_due_rows,
    "SELECT key, version, tombstone, form, content_type, CASE WHEN form = 3 THEN value END, expires_at_ms, history, "
    "purge_at_ms FROM armazem_records WHERE purge_at_ms >= $1::bigint AND purge_at_ms <= $2::bigint "
    "AND ($4::boolean OR NOT tombstone) ORDER BY purge_at_ms LIMIT $3::bigint FOR NO KEY UPDATE SKIP LOCKED");

SQL(move_rows,
    "UPDATE armazem_records AS r SET purge_at_ms = d.place FROM unnest($1::bytea[], $2::bigint[]) AS d (key, place) "
    "WHERE r.key = d.key");

// Once a minute: the trusted time, with which the next start compares the clock.
SQL(note_clock,
    "INSERT INTO armazem_meta (name, number, holder, held_until) VALUES ('clock', $1::bigint, '', now()) "
    "ON CONFLICT (name) DO UPDATE SET number = excluded.number");

// --- Purge ---

// One process purges at a time: $1 is its name. Uses the database's clock, which all processes share.
// The row stays locked until the step commits, so steps run one after the other. The last step frees the lease.
SQL(take_purge_lease,
    "UPDATE armazem_meta SET holder = $1::text, held_until = now() + INTERVAL '30 seconds' "
    "WHERE name = 'purge' AND (holder = $1::text OR held_until < now())");
SQL(free_purge_lease,
    "UPDATE armazem_meta SET holder = '', held_until = now() - INTERVAL '1 second' "
    "WHERE name = 'purge' AND holder = $1::text");

// $1: rows before this time are old, by the caller's clock; $3: the retention in milliseconds, by the database's.
// It skips locked rows, so it never waits or deadlocks.
SQL(find_old_rows,
    "SELECT key FROM armazem_records WHERE purge_at_ms < "
    "least($1::bigint, (extract(epoch FROM now()) * 1000)::bigint - $3::bigint) "
    "ORDER BY purge_at_ms LIMIT $2::bigint FOR UPDATE SKIP LOCKED");
SQL(delete_old_rows,
    "DELETE FROM armazem_records WHERE key = ANY ($2::bytea[]) AND purge_at_ms < "
    "least($1::bigint, (extract(epoch FROM now()) * 1000)::bigint - $3::bigint)");

// The rows of `claim_batch` whose processes have ended.
SQL(forget_writers, "DELETE FROM armazem_meta WHERE name LIKE 'writer %' AND held_until < now() - INTERVAL '7 days'");

// These two run in one transaction, so a reader sees both or neither.
SQL(drop_changes, "DELETE FROM armazem_changes WHERE position > $1::bigint AND position <= $2::bigint");
SQL(move_change_log_begin,
    "UPDATE armazem_meta SET number = $1::bigint WHERE name = 'changes' AND number < $1::bigint");

#undef SQL

// Prepared by every connection, once the tables exist; besides these, `log_changes`, `find_change_writers`,
// `describe_replication`, `find_write_obstacle`, `find_oldest_snapshot`, `describe_archive`, `listen`, `notify` and
// those of primary_check.h, or for CockroachDB `log_counted_changes`.
inline constexpr PgStatement prepared[] = {begin_read_committed,
                                           begin_serializable,
                                           begin_repeatable_read,
                                           read_schema,
                                           lock_opened_rows,
                                           commit,
                                           rollback,
                                           lock_rows,
                                           wait_for_rows,
                                           read_clock,
                                           read_clock_us,
                                           update_rows,
                                           insert_rows,
                                           get_rows,
                                           scan_rows,
                                           scan_keys,
                                           read_changes,
                                           read_change_log,
                                           read_feed,
                                           take_purge_lease,
                                           find_old_rows,
                                           delete_old_rows,
                                           drop_changes,
                                           free_purge_lease,
                                           move_change_log_begin,
                                           lock_free_rows,
                                           find_keys,
                                           limit_lock_waits,
                                           wait_briefly_for_locks,
                                           raise_timeout,
                                           claim_batch,
                                           delete_rows,
                                           get_rows_within,
                                           look_for_due_rows,
                                           lock_due_rows,
                                           move_rows,
                                           note_clock,
                                           forget_writers};

}  // namespace sql
}  // namespace armazem
