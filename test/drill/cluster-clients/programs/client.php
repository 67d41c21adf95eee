<?php
[, $ownPort, $authority] = $argv;

function connect($route, $host, $port, $tls) {
    if ($route === 'proxy') {
        $client = new Redis();
        $client->connect($tls ? "tls://$host" : $host, $port, 0, null, 0, 0, $tls ? ['stream' => $tls] : []);
        return $client;
    }
    $client = new RedisCluster(null, ["$host:$port"], 0, 0, false, null, $tls);
    if ($route === 'replicas') {
        // With FAILOVER_DISTRIBUTE_SLAVES it loops for ever in a group without a replica, in Redis Cluster too.
        $client->setOption(RedisCluster::OPT_SLAVE_FAILOVER, RedisCluster::FAILOVER_DISTRIBUTE);
    }
    return $client;
}

$server = stream_socket_server("tcp://127.0.0.1:$ownPort");
echo "listening\n";
// PHP has no threads, so each client gets a process.
do $socket = stream_socket_accept($server, -1);
while (pcntl_fork() !== 0);
stream_set_timeout($socket, -1);
while ($line = fgets($socket)) {
    [, $route, $host, $port, $verb, $key] = explode(' ', trim($line));
    try {
        $client ??= connect($route, $host, $port, $authority ? ['cafile' => $authority] : null);
        $client->clearLastError();
        $reply = $client->$verb($key);
        if ($reply === false && $client->getLastError()) $reply = "-{$client->getLastError()}";
    } catch (Exception $error) {
        $reply = "-{$error->getMessage()}";
    }
    fwrite($socket, strtr($reply, "\r\n", '  ') . "\n");
}
