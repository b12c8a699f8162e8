<?php
// From `roost setup --webmail`, for roundcube-gc.service: empties the caches of users who can no longer have a session, so that
// nothing of a purged user stays on this host.

putenv('RCUBE_CONFIG_PATH=/var/lib/roundcube/config:/etc/roundcube/roost');
define('INSTALL_PATH', '/var/lib/roundcube/');
require INSTALL_PATH . 'program/include/clisetup.php';
require_once __DIR__ . '/data.php';

$idle = 'last_login < ' . $rcmail->get_dbh()->now(-2 * 60 * $rcmail->config->get('session_lifetime') - 2 * roost_data::TOUCH_INTERVAL_S);

foreach (roost_cache::find("$idle AND preferences LIKE ?", '%"roost_cached";b:1%') as $cache) {
    $lock = roost_cache::lock($cache->inbox_id());
    if (!$cache->is_old() && roost_cache::find("$idle AND user_id = ?", $cache->user_id)) {
        $cache->forget_all();
    }
    fclose($lock);
}
