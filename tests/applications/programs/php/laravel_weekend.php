<?php
// Laravel's calls for many jobs. The argument is the number of jobs.

declare(strict_types=1);

use Illuminate\Support\Carbon;

require __DIR__ . '/backlog.php';

function repeat(int $count, callable $action): void
{
    for (; $count > 0; $count--) {
        $action();
    }
}

function add_in_bulk(int $count): void
{
    foreach (array_chunk(array_fill(0, $count, Mail::class), BATCH) as $batch) {
        queue()->bulk($batch);
    }
}

$jobs = (int) $argv[1];
$tenth = intdiv($jobs, 10);
// Laravel's clock stands still, so that no reservation ends by itself on a slow machine.
Carbon::setTestNow(Carbon::now());

timed('later', fn () => add_due_jobs($jobs, 20));
expect_counts(delayed: $jobs);
$first = timed('pop, all are due', fn () => queue()->pop());
expect_counts(waiting: $jobs - 1, reserved: 1);
expect(0, $first->payload()['data']['number']);

timed('pop, abandon', fn () => repeat($tenth - 1, fn () => queue()->pop()));
expect_counts(waiting: 9 * $tenth, reserved: $tenth);
timed('pop, release', fn () => repeat($tenth, fn () => queue()->pop()->release(60)));
expect_counts(waiting: 8 * $tenth, delayed: $tenth, reserved: $tenth);
Carbon::setTestNow(Carbon::now()->addDays(3));
timed('pop, retries are due', fn () => queue()->pop()?->fire());
expect_counts(waiting: $jobs - 1);
timed('pop, fire', fn () => repeat($tenth - 1, fn () => queue()->pop()->fire()));
expect_counts(waiting: 9 * $tenth);

timed('bulk', fn () => add_in_bulk($jobs));
expect_counts(waiting: 19 * $tenth);
expect(19 * $tenth, timed('clear', fn () => queue()->clear('default')));
expect_counts();
echo "passed $argv[1]\n";
