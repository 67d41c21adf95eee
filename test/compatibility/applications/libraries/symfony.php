<?php
// Symfony's cache with tags, its lock and its messenger.
foreach (['Cache', 'Lock', 'Messenger', 'Messenger/Bridge/Redis'] as $part) {
    require_once "Symfony/Component/$part/autoload.php";
}

use Symfony\Component\Cache\Adapter\{RedisAdapter, RedisTagAwareAdapter, TagAwareAdapter};
use Symfony\Component\Lock\{LockFactory, Store\RedisStore};
use Symfony\Component\Messenger\Bridge\Redis\Transport\{Connection, RedisTransport};
use Symfony\Component\Messenger\{Envelope, Stamp\DelayStamp};

$redis = RedisAdapter::createConnection(getenv('REDIS_URL'));

// The script that invalidates a tag deletes items that it has not declared. If that fails, the client deletes them.
foreach ([new RedisTagAwareAdapter($redis), new TagAwareAdapter(new RedisAdapter($redis))] as $cache) {
    $stored = fn() => array_values(array_filter(range(1, 40), fn($i) => $cache->getItem("item$i")->isHit()));
    foreach (range(1, 40) as $i) $cache->saveDeferred($cache->getItem("item$i")->set($i)->tag($i % 2 ? 'odd' : 'even'));
    assert($cache->commit());
    assert($stored() === range(1, 40));
    assert($cache->invalidateTags(['odd']));
    assert($stored() === range(2, 40, 2));
    assert($cache->deleteItems(['item2', 'item4', 'item6']));
    assert($stored() === range(8, 40, 2));
    assert($cache->clear());
    assert($stored() === []);
}

$locks = new LockFactory(new RedisStore($redis));
$lock = $locks->createLock('report');
assert($lock->acquire());
assert(!$locks->createLock('report')->acquire());
$lock->release();
assert($locks->createLock('report')->acquire());

// In the URL of the messenger, the path names the stream.
$url = preg_replace('~/(\d+)$~', '/messages?dbindex=$1', getenv('REDIS_URL'));
$transport = new RedisTransport(Connection::fromDsn($url));
foreach ([[], [new DelayStamp(10)]] as $stamps) {
    $transport->send(new Envelope((object) ['text' => 'hello'], $stamps));
    while (!($received = $transport->get())) usleep(10_000);
    assert($received[0]->getMessage()->text === 'hello');
    $transport->ack($received[0]);
}
