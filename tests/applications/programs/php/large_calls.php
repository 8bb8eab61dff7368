<?php
// Single large calls of Laravel and phpredis. The arguments are the name of a check and its sizes.

declare(strict_types=1);

require __DIR__ . '/backlog.php';

// Like `horizon:clear` in older versions of Horizon, it scans the index of all jobs in one call.
const PURGE = <<<'LUA'
    local removed, cursor = 0, '0'
    repeat
        local page = redis.call('ZSCAN', KEYS[1], cursor)
        cursor = page[1]
        for i = 1, #page[2], 2 do
            local id = page[2][i]
            local job = redis.call('HMGET', ARGV[1] .. id, 'status', 'queue')
            if job[1] == 'pending' and job[2] == ARGV[2] then
                redis.call('ZREM', KEYS[1], id)
                redis.call('ZREM', KEYS[2], id)
                removed = removed + redis.call('DEL', ARGV[1] .. id)
            end
        end
    until cursor == '0'
    return removed
    LUA;

function check_due(int $jobs, int $bytes): void
{
    add_due_jobs($jobs, $bytes);
    expect_counts(delayed: $jobs);
    $first = timed('pop', fn () => queue()->pop());
    expect(0, $first?->payload()['data']['number']);
    expect_counts(waiting: $jobs - 1, reserved: 1);
}

function check_horizon(int $jobs): void
{
    pipelined($jobs, function (int $number): void {
        $id = md5((string) $number);
        redis()->zAdd('recent_jobs', -$number, $id);
        redis()->zAdd('pending_jobs', -$number, $id);
        redis()->hMSet("horizon:$id", ['id' => $id, 'status' => 'pending', 'queue' => 'default']);
    });
    expect($jobs, timed('purge', fn () => redis()->eval(PURGE, ['recent_jobs', 'pending_jobs', 'horizon:', 'default'], 2)));
    expect(0, redis()->exists('recent_jobs', 'pending_jobs', 'horizon:' . md5('0')));
}

function check_cache(int $keys): void
{
    pipelined($keys, fn (int $number) => redis()->set("cache/$number", 'stale'));
    expect($keys, timed('del', fn () => redis()->del(redis()->keys('cache/*'))));
    expect([], redis()->keys('cache/*'));
}

"check_$argv[1]"(...array_map('intval', array_slice($argv, 2)));
echo "passed $argv[1]\n";
