<?php
// Laravel's limiter of concurrency. Its script has one key for each place.
$app = require __DIR__ . '/../laravel.php';

/** Takes places until none is left, and returns how many it got. */
function takePlaces($redis): int
{
    return $redis->funnel('export')->limit(5)->block(0)->then(fn() => 1 + takePlaces($redis), fn() => 0);
}

assert(takePlaces($app['redis']) === 5);
assert($app['redis']->keys('export*') === []);
