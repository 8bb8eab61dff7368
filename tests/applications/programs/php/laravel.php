<?php
// Checks Laravel's queue, with the worker of `artisan queue:work`. tests/applications/endpoint.py describes the environment.

declare(strict_types=1);

use Illuminate\Container\Container;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Contracts\Events\Dispatcher as Events;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Events\Dispatcher;
use Illuminate\Queue\Capsule\Manager;
use Illuminate\Queue\Worker;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Redis\RedisManager;

error_reporting(E_ALL & ~E_DEPRECATED);
require 'Illuminate/autoload.php';

function expect(mixed $expected, mixed $found): void
{
    if ($expected !== $found) {
        throw new RuntimeException('expected ' . var_export($expected, true) . ', found ' . var_export($found, true));
    }
}

final class Greet
{
    public static array $seen = [];

    public function fire(Job $job, array $data): void
    {
        if ($job->attempts() <= ($data['failures'] ?? 0)) {
            throw new DomainException('on purpose');
        }
        self::$seen[] = "{$data['name']} {$job->attempts()}";
        $job->delete();
    }
}

// The worker reports the errors of Redis here, too.
final class OnlyOnPurpose implements ExceptionHandler
{
    public function report(Throwable $e): void
    {
        if (!$e instanceof DomainException) {
            fwrite(STDERR, (string) $e);
            exit(1);
        }
    }

    public function shouldReport(Throwable $e): bool
    {
        return true;
    }

    public function render($request, Throwable $e): void
    {
    }

    public function renderForConsole($output, Throwable $e): void
    {
    }
}

function application(string $port, int $retry_after): Manager
{
    $container = new Container();
    $address = ['host' => getenv('REDIS_HOST'), 'port' => (int) getenv($port), 'password' => getenv('REDIS_PASSWORD') ?: null];
    $container->instance('redis', new RedisManager($container, 'phpredis', ['default' => $address]));
    $container->instance(Events::class, new Dispatcher($container));
    $manager = new Manager($container);
    $queue = rtrim(getenv('KEY_PREFIX'), ':');
    $manager->addConnection(['driver' => 'redis', 'queue' => $queue, 'block_for' => 1, 'retry_after' => $retry_after]);
    return $manager;
}

function work_until(int $count): array
{
    $manager = application('REDIS_WORKER_PORT', 600);
    $worker = new Worker($manager->getQueueManager(), new Dispatcher(), new OnlyOnPurpose(), fn () => false);
    $deadline = time() + 120;
    Greet::$seen = [];
    while (count(Greet::$seen) < $count && time() < $deadline) {
        $worker->runNextJob('default', '', new WorkerOptions(sleep: 0, maxTries: 2));
    }
    return Greet::$seen;
}

$queue = application('REDIS_PORT', 1)->getConnection();
$queue->bulk(array_fill(0, 150, Greet::class), ['name' => 'Inês']);
expect(150, $queue->size());
expect(array_fill(0, 150, 'Inês 1'), work_until(150));

$queue->push(Greet::class, ['name' => 'broken', 'failures' => 2]);
$queue->push(Greet::class, ['name' => 'flaky', 'failures' => 1]);
expect(['flaky 2'], work_until(1));

// The worker waits with BLPOP until these two are due. The second was reserved by a worker that has died.
$queue->later(1, Greet::class, ['name' => 'late']);
expect(['late 1'], work_until(1));
$queue->push(Greet::class, ['name' => 'abandoned']);
expect(1, $queue->pop()->attempts());
expect(['abandoned 2'], work_until(1));
expect(0, $queue->size());
echo "passed laravel\n";
