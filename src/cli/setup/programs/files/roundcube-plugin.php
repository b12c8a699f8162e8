<?php
// From `roost setup --webmail`: what Roundcube needs to work with Roost, and has no setting for. This file has the logins
// and sessions, data.php the contacts and settings, and send-as.php the identities of other users.

require_once __DIR__ . '/data.php';
require_once __DIR__ . '/send-as.php';

class roost extends rcube_plugin
{
    const LOGINS_PER_ADDRESS = 2;

    private $login_lock;

    public function init()
    {
        $this->add_hook('startup', [$this, 'claim_browser']);
        $this->add_hook('authenticate', [$this, 'limit_logins']);
        $this->add_hook('authenticate', [$this, 'add_ticket']);
        $this->add_hook('template_object_loginform', [$this, 'offer_second_factor']);
        $this->add_hook('storage_connect', [$this, 'name_browser']);
        $this->add_hook('storage_connect', [$this, 'end_refused_session']);
        $this->add_hook('login_after', [$this, 'check_owner']);
        $this->add_hook('login_after', [$this, 'remember_address']);
        $this->add_hook('ready', [$this, 'check_new_address']);
        $this->add_hook('settings_actions', [$this, 'link_account_page']);
        $this->add_hook('template_object_filterslist', [$this, 'link_allowed_senders']);
        new roost_send_as($this);
        new roost_data($this);
    }

    // The cookie makes the other hosts forward the browser's requests to this one, unless its frontend is stopped. A request in
    // the background that finds no session leaves the cookie alone, so the session's host gets a second chance.
    public function claim_browser($args)
    {
        $host = $_SERVER['ROOST_HOST'] ?? null;
        $is_page = empty($_REQUEST['_remote']) && empty($_REQUEST['_framed']);

        if (isset($_SERVER['ROOST_IS_FORWARDED']) && !@stream_socket_client('tcp://' . roost_dav::ADDRESS, timeout: 1)) {
            http_response_code(502);
            exit;
        }
        if ($host !== null && $host !== ($_COOKIE['roost_host'] ?? null) && ($is_page || !empty($_SESSION['user_id']))) {
            rcube_utils::setcookie('roost_host', $host);
        }
        return $args;
    }

    // The script is Roost's. It asks for a code or a passkey, and fills the field _roost_ticket.
    public function offer_second_factor($args)
    {
        $args['content'] .= '<script type="module">import "/account/webmail.js";</script>';
        return $args;
    }

    // Roost accepts the password of a user with a second factor only after a ticket that proves the factor.
    public function add_ticket($args)
    {
        $args['pass'] = rcube_utils::get_input_string('_roost_ticket', rcube_utils::INPUT_POST) . $args['pass'];
        return $args;
    }

    // A login that Roost delays occupies a process, so one address could otherwise occupy them all. An IPv6 network counts
    // as one address. Addresses share 256 groups of lock files, and a lock ends with its request.
    public function limit_logins($args)
    {
        $group = crc32(substr((string) inet_pton(rcube_utils::remote_addr()), 0, 8)) & 255;
        $directory = rcmail::get_instance()->config->get('temp_dir');

        for ($i = 0; $i < self::LOGINS_PER_ADDRESS; $i++) {
            $this->login_lock = fopen("$directory/roost-login-$group-$i", 'c');
            if (!$this->login_lock || flock($this->login_lock, LOCK_EX | LOCK_NB)) {
                return $args;
            }
        }
        return ['abort' => true, 'error' => rcmail::ERROR_RATE_LIMIT] + $args;
    }

    // Each request of a session logs in again with the password that it has proved. Those logins name the browser only if
    // it has moved, because one mistyped password would otherwise delay every click.
    public function name_browser($args)
    {
        if (empty($_SESSION['user_id']) || $this->has_moved()) {
            $args['preauth_ident'] = ['name' => 'Roundcube', 'x-originating-ip' => rcube_utils::remote_addr()];
        }
        return $args;
    }

    private function has_moved()
    {
        return ($_SESSION['roost_address'] ?? null) !== rcube_utils::remote_addr();
    }

    public function remember_address($args)
    {
        $_SESSION['roost_address'] = rcube_utils::remote_addr();
        return $args;
    }

    // The logins by ManageSieve and SMTP come from this host. A session therefore does nothing at a new address until IMAP
    // has accepted its user from there.
    public function check_new_address($args)
    {
        if ($this->has_moved() && !rcmail::get_instance()->storage_connect()) {
            rcube::raise_error(['code' => 503, 'message' => 'Roost cannot check the login now'], false, true);
        }
        return $this->remember_address($args);
    }

    // After a new password or a lock, Roundcube would keep the session and show errors. It calls this hook a second time
    // after a failure, if the first call has asked for that.
    public function end_refused_session($args)
    {
        $rcmail = rcmail::get_instance();

        if (empty($_SESSION['user_id'])) {
            return $args;
        }
        if ($args['attempt'] > 1 && $rcmail->get_storage()->conn->resultcode === 'AUTHENTICATIONFAILED') {
            $rcmail->kill_session();
            $rcmail->output->redirect(['_task' => 'login', '_err' => 'session']);
        }
        return ['retry' => $args['attempt'] == 1] + $args;
    }

    // Roundcube knows users only by name, and would give a deleted user's address book to the next user of that name. The
    // id of the INBOX distinguishes them. The former user's rows are set aside under the name NAME#NUMBER.
    public function check_owner($args)
    {
        $rcmail = rcmail::get_instance();
        $inbox = $rcmail->get_storage()->conn->status('INBOX', ['MAILBOXID'])['MAILBOXID'][0] ?? null;
        $known = $rcmail->user->get_prefs()['roost_inbox'] ?? null;

        if ($known !== null && $inbox !== $known && ($inbox === null || !$this->replace_user())) {
            $rcmail->kill_session();
            return ['_task' => 'login'];
        }
        if ($inbox !== $known) {
            $rcmail->user->save_prefs(['roost_inbox' => $inbox]);
        }
        return $args;
    }

    private function replace_user()
    {
        $rcmail = rcmail::get_instance();
        $db = $rcmail->get_dbh();
        $old = $rcmail->user->data;

        $db->query('UPDATE ' . $db->table_name('users', true) . ' SET `username` = ? WHERE `user_id` = ?',
            "{$old['username']}#{$old['user_id']}", $old['user_id']);
        $user = $db->is_error() ? null : rcube_user::create($old['username'], $old['mail_host']);
        if ($user) {
            $rcmail->set_user($user);
            $_SESSION['user_id'] = $user->ID;
        }
        return (bool) $user;
    }

    // Users put their exceptions for spam on the page of filters, where they have no effect.
    public function link_allowed_senders($args)
    {
        $link = html::a(['href' => '/account/#/senders', 'target' => '_blank'], 'allow the sender');
        $hint = "Filters do not run on spam. To keep somebody's mail out of Junk, $link.";

        $args['content'] .= html::p(['id' => 'roost-senders', 'class' => 'p-3 m-0'], $hint);
        return $args;
    }

    public function link_account_page($args)
    {
        $args['actions'][] = [
            'action' => 'plugin.roost',
            'class' => 'password',
            'label' => 'password',
            'href' => '/account/',
            'target' => '_blank',
            'onclick' => 'return true',
        ];
        return $args;
    }
}
