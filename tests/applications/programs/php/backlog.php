<?php
// What the programs with many jobs share. tests/applications/backlogs/README.md describes their output.

declare(strict_types=1);

use Illuminate\Container\Container;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Queue\Capsule\Manager;
use Illuminate\Queue\RedisQueue;
use Illuminate\Redis\RedisManager;

error_reporting(E_ALL & ~E_DEPRECATED);
require 'Illuminate/autoload.php';

const BATCH = 10_000;

final class Mail
{
    public function fire(Job $job): void
    {
        $job->delete();
    }
}

function queue(): RedisQueue
{
    static $manager = null;
    if ($manager === null) {
        $container = new Container();
        $address = ['host' => getenv('REDIS_HOST'), 'port' => (int) getenv('REDIS_PORT')];
        $container->instance('redis', new RedisManager($container, 'phpredis', ['default' => $address]));
        $manager = new Manager($container);
        $manager->addConnection(['driver' => 'redis', 'queue' => 'default']);
    }
    return $manager->getConnection();
}

function redis(): Redis
{
    return queue()->getConnection()->client();
}

// phpredis throws for few of the server's errors, so this also looks at the last one.
function expect(mixed $expected, mixed $found): void
{
    $error = redis()->getLastError();
    if ($expected !== $found || $error !== null) {
        throw new RuntimeException('expected ' . json_encode($expected) . ', found ' . json_encode($found) . " $error");
    }
}

function expect_counts(int $waiting = 0, int $delayed = 0, int $reserved = 0): void
{
    $key = queue()->getQueue(null);
    $found = [redis()->lLen($key), redis()->zCard("$key:delayed"), redis()->zCard("$key:reserved")];
    expect([$waiting, $delayed, $reserved], $found);
    expect(array_sum($found), queue()->size());
}

function timed(string $call, callable $action): mixed
{
    $began = microtime(true);
    $result = $action();
    echo json_encode(['call' => $call, 'began' => $began, 'seconds' => microtime(true) - $began]), "\n";
    return $result;
}

// Calls `$action` with each number below `$count`, without waiting for each answer.
function pipelined(int $count, callable $action): void
{
    foreach (array_chunk(range(0, $count - 1), 500) as $numbers) {
        queue()->getConnection()->pipeline(fn () => array_map($action, $numbers));
    }
}

// The jobs have become due one after another, the last of them a second ago.
function add_due_jobs(int $count, int $bytes): void
{
    $data = fn (int $number) => ['number' => $number, 'text' => bin2hex(random_bytes(intdiv($bytes, 2)))];
    pipelined($count, fn (int $number) => queue()->later($number - $count, Mail::class, $data($number)));
}
