<?php
// See ../clients.ts for what this program does.
[, $library, $way, $list] = $argv;
[$name, $password] = [getenv('CACHE_MASTER_NAME'), getenv('CACHE_PASSWORD')];
$sentinels = explode(',', getenv('CACHE_SENTINELS'));
$usesReplicas = $way === 'replicas';

// A request of PHP gets a new client, so a step that has failed makes one too.
function openPredis($isReader) {
  global $name, $password, $sentinels, $usesReplicas;
  // Version 1 drops the password of a sentinel that is given as a text.
  $seeds = array_map(fn($each) => (new Predis\Connection\Factory())->create("tcp://$each?password=$password&timeout=1"), $sentinels);
  $parameters = ['password' => $password] + ($usesReplicas ? ['timeout' => 1, 'read_write_timeout' => 5] : []);
  // It reads from a replica until it has written.
  return new Predis\Client($seeds, ['replication' => 'sentinel', 'service' => $name, 'parameters' => $parameters]);
}

// phpredis leaves it to the application to ask the Sentinels.
function openPhpredis($isReader) {
  global $name, $password, $sentinels, $usesReplicas;
  foreach ($sentinels as $each) {
    try {
      $sentinel = new RedisSentinel(explode(':', $each)[0], explode(':', $each)[1], 1, null, 0, 1, $password);
      $replicas = $isReader ? array_filter($sentinel->slaves($name), fn($replica) => $replica['flags'] === 'slave') : [];
      $replica = $replicas ? $replicas[array_rand($replicas)] : null;
      [$host, $port] = $replica ? [$replica['ip'], $replica['port']] : $sentinel->getMasterAddrByName($name);
      break;
    } catch (RedisException $error) {
    }
  }
  $cache = new Redis();
  $cache->connect($host, $port, ...($usesReplicas ? [1, null, 0, 5] : []));
  $cache->auth($password);
  return $cache;
}

if ($library === 'Predis') {
  require 'Predis/Autoloader.php';
  Predis\Autoloader::register();
}
$clients = [];
for ($n = 0; ; $n++) {
  foreach (['W', 'R'] as $kind) {
    $isReader = $kind === 'R' && $usesReplicas;
    try {
      $cache = $clients[$isReader] ??= $library === 'Predis' ? openPredis($isReader) : openPhpredis($isReader);
      $reply = $kind === 'W' ? $cache->rpush($list, $n) : $cache->get('seed:' . $n % 20);
      if ($kind === 'W' && $reply === false) throw new Exception((string) $cache->getLastError());
      echo "$kind $n $reply\n";
    } catch (Throwable $error) {
      echo "$kind $n - {$error->getMessage()}\n";
      unset($clients[$isReader]);
    }
  }
  usleep(10000);
}
