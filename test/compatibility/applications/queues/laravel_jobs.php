<?php
// Laravel's queue. With the argument `work` it runs the loop of `artisan queue:work`.
$app = require __DIR__ . '/../laravel.php';

class Work implements Illuminate\Contracts\Queue\ShouldQueue
{
    public function __construct(private int $number) {}

    public function handle(): void
    {
        file_put_contents('done', "$this->number\n", FILE_APPEND);
    }
}

if (in_array('work', $argv)) {
    // By default an idle worker sleeps for three seconds, in which it would miss a whole move.
    exit($app['queue.worker']->daemon('redis', 'default', new Illuminate\Queue\WorkerOptions(sleep: 0.1)));
}
while (($line = fgets(STDIN)) !== false) {
    $number = (int) $line;
    try {
        $app['queue']->push(new Work($number));
        echo "accepted $number\n";
    } catch (Exception $error) {
        echo "refused $number {$error->getMessage()}\n";
    }
}
