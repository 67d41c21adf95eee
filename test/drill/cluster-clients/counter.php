<?php
$client = new RedisCluster(null, ["127.0.0.1:$argv[1]"]);
for ($count = 0; !file_exists($argv[2]); $count++) {
    if ($client->incr('php:' . $count % 50) !== intdiv($count, 50) + 1) {
        throw new Exception("wrong count: {$client->getLastError()}");
    }
    if ($count === 50) echo "counting\n";
    usleep(2000);
}
echo "$count\n";
