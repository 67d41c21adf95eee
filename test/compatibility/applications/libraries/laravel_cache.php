<?php
// Laravel's cache, with its tags, its locks and the limiters of rates.
$app = require __DIR__ . '/../laravel.php';
$cache = $app['cache'];

$keys = array_map(fn($i) => "user:$i", range(1, 50));
$users = array_combine($keys, $keys);
assert($cache->putMany($users, 600));
assert($cache->many($keys) === $users);
assert(!$cache->add('user:1', 'other', 600));

$cache->tags('users')->putMany($users, 600);
assert($cache->tags('users')->get('user:1') === 'user:1');
$cache->tags('users')->flush();
assert($cache->tags('users')->get('user:1') === null);

$lock = $cache->lock('report', 600);
assert($lock->get());
assert(!$cache->lock('report', 600)->get());
assert($lock->release());

$limiter = $app[Illuminate\Cache\RateLimiter::class];
$throttle = $app['redis']->throttle('mail')->allow(2)->every(600)->block(0);
foreach ([true, true, false] as $isAllowed) {
    assert($limiter->attempt('login', 2, fn() => true, 600) === $isAllowed);
    assert($throttle->then(fn() => true, fn() => false) === $isAllowed);
}
