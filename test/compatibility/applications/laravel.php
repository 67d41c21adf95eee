<?php
// A Laravel application with Redis for its cache and its queue, and with the key prefixes of a new project.
require 'Illuminate/autoload.php';

$app = new Illuminate\Foundation\Application(getcwd());
$app->instance('config', new Illuminate\Config\Repository([
    'database' => ['redis' => [
        'options' => ['prefix' => 'laravel_database_'],
        'default' => ['url' => getenv('REDIS_URL')],
    ]],
    'cache' => ['default' => 'redis', 'prefix' => 'laravel_cache', 'stores' => ['redis' => ['driver' => 'redis']]],
    'queue' => ['default' => 'redis', 'connections' => [
        'redis' => ['driver' => 'redis', 'queue' => 'default', 'retry_after' => 90],
    ]],
    'logging' => ['default' => 'errorlog', 'channels' => ['errorlog' => ['driver' => 'errorlog']]],
]));
$app->singleton(Illuminate\Contracts\Debug\ExceptionHandler::class, Illuminate\Foundation\Exceptions\Handler::class);
foreach (['Redis', 'Cache', 'Bus', 'Queue'] as $part) {
    $app->register("Illuminate\\$part\\{$part}ServiceProvider");
}
return $app;
