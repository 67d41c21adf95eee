<?php
// phpredis, and the sessions of PHP with locks.
['host' => $host, 'port' => $port, 'path' => $path] = parse_url(getenv('REDIS_URL'));
$database = (int) substr($path, 1);
$redis = new Redis();
$redis->connect($host, $port);
$redis->select($database);

$keys = array_map(fn($i) => "user:$i", range(1, 50));
foreach ([Redis::MULTI, Redis::PIPELINE] as $mode) {
    $redis->multi($mode);
    foreach ($keys as $key) $redis->setex($key, 600, $key);
    assert($redis->exec() === array_fill(0, 50, true));
    assert($redis->mget($keys) === $keys);
    assert($redis->del($keys) === 50);
}

ini_set('session.save_handler', 'redis');
ini_set('session.save_path', "tcp://$host:$port?database=$database");
ini_set('redis.session.locking_enabled', '1');
for ($visits = 0; $visits < 10; $visits++) {
    session_start();
    assert($redis->exists('PHPREDIS_SESSION:' . session_id() . '_LOCK') === 1);
    assert(($_SESSION['visits'] ?? 0) === $visits);
    $_SESSION['visits'] = $visits + 1;
    session_regenerate_id(true);
    session_write_close();
}
