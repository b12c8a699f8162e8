<?php
// From `roost setup --webmail`: the hooks that make Roundcube's database a cache of Roost. A page that shows contacts or
// settings first loads them, and falls back on the cache. A change succeeds only if Roost has stored it.

foreach (['book', 'cache', 'card', 'colleagues', 'contacts', 'dav', 'merge', 'store', 'untrusted'] as $name) {
    require_once __DIR__ . "/$name.php";
}

class roost_data
{
    const LOAD_TIMEOUT_S = 5;
    const TOUCH_INTERVAL_S = 1800;

    private $rcmail;
    private $cache;
    private $lock; // until the end of the request
    private $book;

    public function __construct(rcube_plugin $plugin)
    {
        $this->rcmail = $rcmail = rcmail::get_instance();
        $plugin->add_hook('user_create', fn ($args) => ['preferences' => ['roost_cached' => false] + $args['preferences']]);
        $plugin->add_hook('login_after', [$this, 'load_at_login']);
        $plugin->add_hook('ready', [$this, 'load_for_page']);
        $plugin->add_hook('preferences_update', [$this, 'save_preferences']);
        $plugin->add_hook('contact_form', ['roost_contacts', 'offer_types']);
        $plugin->add_hook('contact_create', fn ($args) => $this->change_addresses($args, 'insert', $args['record']));
        $plugin->add_hook('contact_delete', fn ($args) => $this->change_addresses($args, 'delete', $args['id']));
        roost_colleagues::add_hooks($plugin);

        $changes = [
            'identity_create' => ['identities', [$this, 'save_identity']],
            'identity_update' => ['identities', [$this, 'save_identity']],
            'identity_delete' => ['identities', fn ($args) => $rcmail->user->delete_identity($args['id'])],
            'response_create' => ['responses', fn ($args) => $rcmail->user->insert_response($args['record'])],
            'response_update' => ['responses', fn ($args) => $rcmail->user->update_response($args['id'], $args['record'])],
            'response_delete' => ['responses', fn ($args) => $rcmail->user->delete_response($args['id'])],
            'saved_search_create' => ['searches', fn ($args) => $rcmail->user->insert_search($args['data'])],
            'saved_search_delete' => ['searches', fn ($args) => $rcmail->user->delete_search($args['id'])],
        ];
        foreach ($changes as $hook => [$table, $change]) {
            $plugin->add_hook($hook, fn ($args) => empty($args['login']) ? $this->change($table, $change, $args) : $args);
        }
    }

    // Logs FAILURE, and returns it as HTML after Roundcube's text LABEL.
    public static function describe($label, roost_failure $failure)
    {
        $rcmail = rcmail::get_instance();

        rcube::raise_error("Roost: {$rcmail->get_user_name()}: {$failure->getMessage()}", true);
        return rcube::Q("{$rcmail->gettext($label)} {$failure->getMessage()}");
    }

    // Returns whether WORK has succeeded. Otherwise the page has a warning.
    private function attempt(callable $work)
    {
        try {
            $work();
            return true;
        } catch (roost_failure $failure) {
            $this->rcmail->output->show_message(self::describe('servererror', $failure), 'warning');
            return false;
        }
    }

    // The IMAP login also ends a session whose password no longer works.
    private function store()
    {
        if (!$this->rcmail->storage_connect()) {
            throw new roost_failure('The server does not answer.');
        }
        return new roost_store($this->rcmail->get_storage()->conn, $this->rcmail->user->data['username']);
    }

    private function cache()
    {
        if ($this->cache === null) {
            $store = $this->store();
            $cache = new roost_cache($this->rcmail->user->ID, $this->rcmail->user->data['username']);
            $inbox = $store->inbox_id();
            $this->lock ??= roost_cache::lock($inbox);
            if ($cache->inbox_id() === null) {
                $cache->set_preferences(['roost_inbox' => $inbox] + $cache->preferences());
            } elseif ($cache->inbox_id() !== $inbox) {
                // The session has outlived its user, and a new one has the same name and password.
                $this->rcmail->kill_session();
                $this->rcmail->output->redirect(['_task' => 'login', '_err' => 'session']);
            }
            if ($cache->is_old()) {
                $cache->set_old_rows_aside();
            }
            $this->cache = $cache;
        }
        return $this->cache;
    }

    public function book()
    {
        return $this->book ??= new roost_book($this->cache(), new roost_dav($this->rcmail->get_user_name(), $this->rcmail->get_user_password()));
    }

    // Setup has done this for most users. It cannot for those who were deleted, over quota or out of reach at that time.
    private function carry_over()
    {
        $inbox = $this->cache()->inbox_id();

        foreach (roost_cache::find('preferences LIKE ?', "%$inbox%") as $old) {
            if ($old->inbox_id() === $inbox && $old->is_old()) {
                (new roost_merge($old, $this->store(), $this->book()))->run();
            }
        }
    }

    // Without a valid copy in Roost, the cache stays as it is.
    private function load_table($table)
    {
        $rows = $this->store()->get($table) ?? array_values($this->cache()->rows($table));

        $this->cache()->set_rows($table, $rows ?: ($table === 'identities' ? [roost_cache::FIRST_IDENTITY] : []));
        return $this->cache->rows($table);
    }

    // Roundcube makes client_hash before plugins run. With the same one, another host finds the browser's unsent draft.
    private function load_preferences()
    {
        $own = $this->cache()->preferences();
        $stored = $this->store()->get('preferences');
        $shared = ($stored ?? $this->cache->shared_preferences()) + ['client_hash' => $own['client_hash'] ?? rcube_utils::random_bytes(16)];
        $all = ['roost_cached' => true] + array_intersect_key($own, roost_cache::LOCAL_PREFERENCES) + $shared;

        if ($all != $own) {
            $this->cache->set_preferences($all);
        }
        return [$stored, $shared, $all];
    }

    private function load_settings()
    {
        foreach (roost_cache::TABLES as $table => $_) {
            $this->load_table($table);
        }
        [$stored, $shared] = $this->load_preferences();
        $this->rcmail->set_user(new rcube_user($this->cache->user_id));
        if ($stored !== $shared && $this->rcmail->task === 'login') {
            $this->store()->put('preferences', $shared);
        }
    }

    private function load_contacts()
    {
        $timeout_s = $this->book()->dav->timeout_s;

        $this->book->dav->timeout_s = self::LOAD_TIMEOUT_S;
        try {
            $this->book->refresh();
        } finally {
            $this->book->dav->timeout_s = $timeout_s;
        }
    }

    private function load_all()
    {
        $_SESSION['roost_has_old_rows'] = !$this->attempt(fn () => $this->carry_over());
        return $this->attempt(fn () => $this->load_settings()) && $this->attempt(fn () => $this->load_contacts()) && !$_SESSION['roost_has_old_rows'];
    }

    // The first page is to have the user's language. It repeats what has failed, because a redirection shows no warning.
    public function load_at_login($args)
    {
        if (!$this->rcmail->user->ID) {
            return $args;
        }
        $_SESSION['roost_loaded'] = $this->load_all();

        // Roundcube has noted the special folders already, but in the preferences that have now been replaced.
        foreach ($this->rcmail->get_storage()->get_special_folders(true) as $type => $folder) {
            if ($folder !== $this->rcmail->config->get("{$type}_mbox")) {
                $this->rcmail->user->save_prefs(["{$type}_mbox" => $folder]);
            }
        }
        return $args;
    }

    public function load_for_page($args)
    {
        ['task' => $task, 'action' => $action] = $args;
        $contacts = new roost_contacts($this);

        // Roundcube has no hook for its own address book, whose id is in preferences and in open pages.
        (fn () => $this->address_books[rcube_addressbook::TYPE_CONTACT] = $contacts)->call($this->rcmail);

        // expire.php empties the caches of users who are not active.
        if (($_SESSION['roost_touched'] ?? 0) < time() - self::TOUCH_INTERVAL_S) {
            $_SESSION['roost_touched'] = time();
            $this->rcmail->user->touch();
        }
        if (empty($_SESSION['roost_loaded']) || (!empty($_SESSION['roost_has_old_rows']) && $task === 'addressbook' && $action === '')) {
            $_SESSION['roost_loaded'] = true;
            $this->load_all();
            return $args;
        }
        if (in_array($action, ['', 'compose']) || $task === 'settings') {
            $this->attempt(fn () => $this->load_settings());
        }
        if (in_array($action, ['compose', 'addcontact']) || ($task === 'addressbook' && $action !== 'photo')) {
            $this->attempt(fn () => $this->load_contacts());
        }
        return $args;
    }

    // Roundcube saves the changes over ARGS['old']. It does not record a first value that equals the default.
    public function save_preferences($args)
    {
        $changes = array_diff_key($args['prefs'], roost_cache::LOCAL_PREFERENCES);
        $defaults = $this->rcmail->config->all();

        if (!$changes || !isset($_SESSION['roost_loaded'])) {
            return $args;
        }
        try {
            [, $old, $all] = $this->load_preferences();
            $new = $old;
            foreach ($changes as $name => $value) {
                $new[$name] = isset($old[$name]) || $value !== ($defaults[$name] ?? null) ? $value : null;
            }
            if (($new = array_filter($new, fn ($value) => $value !== null)) !== $old) {
                $this->store()->put('preferences', $new);
            }
            return ['old' => $all] + $args;
        } catch (roost_failure $failure) {
            $this->rcmail->output->show_message(self::describe('errorsaving', $failure), 'error');
            return ['abort' => true] + $args;
        }
    }

    // Make CHANGE in the current rows of TABLE, and take it back unless Roost stores it. Returns the answer to a hook.
    private function change($table, callable $change, $args)
    {
        try {
            $before = $this->load_table($table);
            if ($result = $change($args)) {
                try {
                    $this->store()->put($table, array_values($this->cache->rows($table)));
                } catch (roost_failure $failure) {
                    $this->cache->set_rows($table, $before);
                    throw $failure;
                }
            }
            return ['abort' => true, 'result' => $result] + $args;
        } catch (roost_failure $failure) {
            return ['abort' => true, 'result' => false, 'message' => self::describe('errorsaving', $failure)] + $args;
        }
    }

    public function save_identity($args)
    {
        $user = $this->rcmail->user;
        $record = $args['record'];

        if (!empty($record['email'])) {
            $record['email'] = rcube_utils::idn_to_ascii($record['email']);
        }
        $id = isset($args['id']) ? ($user->update_identity($args['id'], $record) ? $args['id'] : false) : $user->insert_identity($record);
        if ($id && !empty($record['standard'])) {
            $user->set_default($id);
        }
        return $id;
    }

    // The collected recipients and the trusted senders are settings, so that they do not fill the phone's address book.
    private function change_addresses($args, $method, $argument)
    {
        if (!in_array((string) $args['source'], [(string) rcube_addressbook::TYPE_RECIPIENT, (string) rcube_addressbook::TYPE_TRUSTED_SENDER], true)) {
            return $args;
        }
        return $this->change('collected_addresses', fn () => $this->rcmail->get_address_book($args['source'])->$method($argument), $args);
    }
}
