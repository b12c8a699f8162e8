<?php
// Roundcube's settings from `roost setup --webmail`. They override those of ../config.inc.php, which has the database
// and the secret key. You may change both files.

$config['plugins'] = array_unique(array_merge($config['plugins'] ?? [], ['archive', 'managesieve', 'markasjunk', 'roost']));

// The frontend and Postfix on this host. Postfix requires TLS, and no certificate has its loopback address.
$config['imap_host'] = '127.0.0.1:143';
$config['imap_auth_type'] = 'PLAIN';
$config['managesieve_host'] = '127.0.0.1:4190';
$config['managesieve_auth_type'] = 'PLAIN';
$config['smtp_host'] = 'tls://127.0.0.1:587';
$config['smtp_user'] = '%u';
$config['smtp_pass'] = '%p';
$config['smtp_helo_host'] = '@PUBLIC_NAME@';
$config['smtp_conn_options'] = ['ssl' => ['verify_peer' => false, 'verify_peer_name' => false]];

// fred and fred@@DOMAIN@ are one user.
$config['username_domain'] = '@DOMAIN@';
$config['create_default_folders'] = true;
$config['archive_mbox'] = 'Archive';

// Roost delays wrong passwords by their address. Roundcube's own limit would let anybody lock a user out.
$config['login_rate_limit'] = 0;
$config['session_path'] = '/webmail/';
$config['session_samesite'] = 'Lax';
$config['session_lifetime'] = 60;

// Roundcube estimates a message as 10 KiB and 1.33 times its attachments.
$config['max_message_size'] = (int) (@MAX_ATTACHMENTS@ * 1.33) + 10240;
