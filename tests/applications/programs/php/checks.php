<?php
// Runs the check that the argument names. tests/applications/endpoint.py describes the environment.

declare(strict_types=1);

use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;
use Symfony\Contracts\Cache\ItemInterface;

require 'Symfony/Component/Cache/autoload.php';

function expect(mixed $expected, mixed $found): void
{
    if ($expected !== $found) {
        throw new RuntimeException('expected ' . var_export($expected, true) . ', found ' . var_export($found, true));
    }
}

function tag_aware_cache(): RedisTagAwareAdapter
{
    $redis = new Redis();
    $redis->connect(getenv('REDIS_HOST'), (int) getenv('REDIS_PORT'), 20, null, 0, 120);
    if (getenv('REDIS_PASSWORD')) {
        $redis->auth(getenv('REDIS_PASSWORD'));
    }
    return new RedisTagAwareAdapter($redis, rtrim(getenv('KEY_PREFIX'), ':'));
}

// Returns the cached page, or stores this text with the tags.
function page(RedisTagAwareAdapter $cache, string $key, string $text, array $tags): string
{
    return $cache->get($key, function (ItemInterface $item) use ($text, $tags): string {
        $item->tag($tags);
        return $text;
    });
}

function check_tags(): void
{
    $cache = tag_aware_cache();
    $tags = ['front' => ['news', 'sport'], 'politics' => ['news'], 'results' => ['sport']];
    $pages = fn (string $text): array => array_map(fn ($key) => page($cache, $key, $text, $tags[$key]), array_keys($tags));
    expect(['old', 'old', 'old'], $pages('old'));
    expect(['old', 'old', 'old'], $pages('new'));
    expect(true, $cache->invalidateTags(['news', 'unused']));
    expect(['new', 'new', 'old'], $pages('new'));
    expect(true, $cache->deleteItem('results'));
    expect(['new', 'new', 'newer'], $pages('newer'));
    expect(true, $cache->clear());
    expect(['newest', 'newest', 'newest'], $pages('newest'));
}

// Symfony's script takes 5,000 keys of a tag at a time, and fails if a page has 8,000.
function check_large_tag(): void
{
    $cache = tag_aware_cache();
    $keys = array_map(fn (int $number): string => "product$number", range(1, 9000));
    $hits = fn (): int => count(array_filter(iterator_to_array($cache->getItems($keys)), fn ($item) => $item->isHit()));
    foreach ($cache->getItems($keys) as $item) {
        $cache->saveDeferred($item->set('old')->tag('catalogue'));
    }
    expect(true, $cache->commit());
    expect(count($keys), $hits());
    expect(true, $cache->invalidateTags(['catalogue']));
    expect(0, $hits());
}

$checks = ['symfony-tags' => 'check_tags', 'symfony-large-tag' => 'check_large_tag'];
$checks[$argv[1]]();
echo "passed $argv[1]\n";
