<?php
// Checks Laravel's cache on a server that holds about a thousand of its pages.

declare(strict_types=1);

use Illuminate\Cache\RedisStore;
use Illuminate\Cache\Repository;
use Illuminate\Container\Container;
use Illuminate\Redis\RedisManager;

error_reporting(E_ALL & ~E_DEPRECATED);
require 'Illuminate/autoload.php';

$address = ['host' => getenv('REDIS_HOST'), 'port' => (int) getenv('REDIS_PORT'), 'database' => 1];
$cache = new Repository(new RedisStore(new RedisManager(new Container(), 'phpredis', ['default' => $address])));
for ($number = 0; $number < 5000; ++$number) {
    $page = str_pad((string) $number, 1000, '.');
    if ($cache->remember("page$number", 600, fn (): string => $page) !== $page) {
        throw new RuntimeException("page $number is wrong");
    }
    if ($cache->increment('visits') !== $number + 1) {
        throw new RuntimeException('the counter was evicted, although it is in use');
    }
}
if ($cache->has('page0') || !$cache->flush() || $cache->has('visits')) {
    throw new RuntimeException('a key has outlived its eviction or the flush');
}
echo "passed laravel-through-evictions\n";
