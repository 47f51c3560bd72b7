<?php
foreach (['DB_HOST', 'DB_NAME', 'DB_USER', 'DB_PASSWORD'] as $name) {
	$file = getenv("WORDPRESS_{$name}_FILE");
	define($name, $file ? trim(file_get_contents($file)) : getenv("WORDPRESS_$name"));
}
// The test machines have no Internet.
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('DISABLE_WP_CRON', true);
$table_prefix = 'wp_';
defined('ABSPATH') || define('ABSPATH', __DIR__ . '/');
require_once ABSPATH . 'wp-settings.php';
