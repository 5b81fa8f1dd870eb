<?php
// As writer.py, through Predis, without a login or TLS. Like a web page, each round has a new
// client. It reads first, because Predis sends only the reads before its first write to a replica.
require "Predis/Autoloader.php";
Predis\Autoloader::register();

[, $name, $prefix] = $argv;
$sentinels = array_map(fn($address) => "tcp://$address", array_slice($argv, 3));
$options = ["replication" => "sentinel", "service" => $name,
            "parameters" => ["timeout" => 1, "read_write_timeout" => 1]];
for ($number = 0; ; $number++) {
    try {
        $client = new Predis\Client($sentinels, $options);
        $client->get("$prefix$number");
        $client->set("$prefix$number", "v");
        printf("written %d %.3f\n", $number, microtime(true));
    } catch (Predis\PredisException $error) {
        echo "failed: ", $error->getMessage(), "\n";
    }
    usleep(20000);
}
