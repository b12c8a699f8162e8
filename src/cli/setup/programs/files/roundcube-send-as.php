<?php
// From `roost setup --webmail`: gives a user an identity for each owner, which is a user that they may send as, and chooses
// it for replies. The identities are ordinary ones, so the user can edit them, and they grant nothing: Postfix decides.

class roost_send_as
{
    const SOCKETMAP = '@SOCKETMAP@';
    const LOOKUP_TIMEOUT_S = 2;
    const MAX_REPLY_BYTES = 100000;
    // This part of the settings has a line for each owner who has been given an identity: their id, address and name.
    const PART = 'send-as';

    private $rcmail;

    // This must precede roost_data, which then loads the changed identities.
    public function __construct(rcube_plugin $plugin)
    {
        $this->rcmail = rcmail::get_instance();
        $plugin->add_hook('ready', [$this, 'update_for_page']);
        $plugin->add_hook('identity_select', [$this, 'choose_identity']);
    }

    // The address and the name of each of USER's owners, by their id. Null: the frontend does not know them now.
    private static function look_up_owners($user)
    {
        $request = "owners $user";
        $socket = @stream_socket_client('tcp://' . self::SOCKETMAP, timeout: self::LOOKUP_TIMEOUT_S);

        if (!$socket) {
            return null;
        }
        stream_set_timeout($socket, self::LOOKUP_TIMEOUT_S);
        @fwrite($socket, strlen($request) . ":$request,");
        $length = (int) stream_get_line($socket, 8, ':');
        $reply = $length > 0 ? (string) stream_get_contents($socket, min($length, self::MAX_REPLY_BYTES)) : '';
        $list = str_starts_with($reply, 'OK ') ? json_decode(substr($reply, 3), true) : null;

        if (!is_array($list)) {
            rcube::raise_error("Roost: $user: the frontend has not listed the users that they may send as", true);
            return null;
        }
        return array_map(fn ($owner) => [$owner['email'], $owner['name']], array_column($list, null, 'id'));
    }

    private static function read_known_owners(roost_store $store)
    {
        $owners = [];

        foreach ($store->get(self::PART) ?? [] as $line) {
            [$id, $email, $name] = explode("\n", "$line\n\n");
            $owners[$id] = [$email, $name];
        }
        return $owners;
    }

    private static function write_known_owners(roost_store $store, $owners)
    {
        $store->put(self::PART, array_map(fn ($id) => implode("\n", [$id, ...$owners[$id]]), array_keys($owners)));
    }

    // Returns the identities ROWS without those of former owners. The others follow a new address or name of their owner.
    private static function follow_known_owners($rows, $known, $owners)
    {
        $ids = array_change_key_case(array_combine(array_column($known, 0), array_keys($known)));

        foreach ($rows as $i => $row) {
            $id = $ids[strtolower($row['email'])] ?? null;

            if ($id === null) {
                continue;
            }
            if (!isset($owners[$id])) {
                unset($rows[$i]);
                continue;
            }
            $rows[$i]['email'] = $owners[$id][0];
            if ($row['name'] === $known[$id][1]) {
                $rows[$i]['name'] = $owners[$id][1];
            }
        }
        return array_values($rows) ?: [roost_cache::FIRST_IDENTITY];
    }

    // Without a default identity, Roundcube uses the first by name, which must not become an owner's.
    private static function add_owners($rows, $owners)
    {
        if (!array_filter(array_column($rows, 'standard'))) {
            $names = array_column($rows, 'name');
            $rows[array_search(min($names), $names)]['standard'] = '1';
        }
        foreach ($owners as [$email, $name]) {
            if (!in_array(strtolower($email), array_map('strtolower', array_column($rows, 'email')), true)) {
                $rows[] = array_replace(roost_cache::FIRST_IDENTITY, ['email' => $email, 'name' => $name, 'standard' => '0']);
            }
        }
        return $rows;
    }

    // An identity that the user has deleted is not added again. A failure between the two writes is repaired by the next page.
    private function update_identities($owners)
    {
        $user = $this->rcmail->user;
        $store = new roost_store($this->rcmail->get_storage()->conn, $user->data['username']);
        $cache = new roost_cache($user->ID, $user->data['username']);

        if (self::read_known_owners($store) === $owners) {
            return;
        }
        // roost_data has yet to deal with rows of an earlier release, or of another account.
        if ($cache->is_old() || $cache->inbox_id() !== $store->inbox_id()) {
            return;
        }
        $lock = roost_cache::lock($store->inbox_id());
        $known = self::read_known_owners($store);
        $rows = self::follow_known_owners($store->get('identities') ?? $cache->rows('identities'), $known, $owners);
        $store->put('identities', self::add_owners($rows, array_diff_key($owners, $known)));
        self::write_known_owners($store, $owners);
        fclose($lock);
    }

    public function update_for_page($args)
    {
        if (!in_array($args['action'], ['', 'compose']) && $args['task'] !== 'settings') {
            return $args;
        }
        $owners = self::look_up_owners($this->rcmail->get_user_name());
        if ($owners === null || !$this->rcmail->storage_connect()) {
            return $args;
        }
        $_SESSION['roost_owners'] = array_map('strtolower', array_column($owners, 0));
        try {
            $this->update_identities($owners);
        } catch (roost_failure $failure) {
            $this->rcmail->output->show_message(roost_data::describe('errorsaving', $failure), 'warning');
        }
        return $args;
    }

    // The address of the user who has shared FOLDER, or null. With dots between the levels, a name has ^ for its own.
    private function address_of_folder($folder)
    {
        $domain = strrchr($this->rcmail->get_user_name(), '@');

        foreach ($this->rcmail->get_storage()->get_namespace('other') ?: [] as [$prefix, $delimiter]) {
            if (str_starts_with($folder, $prefix)) {
                $name = strtr(explode($delimiter, substr($folder, strlen($prefix)))[0], '^', '.');
                return strtolower(str_contains($name, '@') ? $name : $name . $domain);
            }
        }
        return null;
    }

    private static function recipients_of(rcube_message $message)
    {
        $addresses = [];

        foreach (array_filter([$message->headers->to, $message->headers->cc]) as $field) {
            array_push($addresses, ...rcube_mime::decode_address_list($field, null, true, $message->headers->charset, true));
        }
        return array_map('strtolower', $addresses);
    }

    // Roundcube has chosen by the recipients and the author. It would answer a message from an owner, or one that is for both
    // the owner and the user, in the owner's name.
    public function choose_identity($args)
    {
        ['message' => $message, 'selected' => $selected] = $args;
        $owners = $_SESSION['roost_owners'] ?? [];
        $is_own_text = in_array($this->rcmail->output->get_env('compose_mode'), ['draft', 'edit']);

        if (!$owners || $is_own_text || !$message instanceof rcube_message || empty($message->headers)) {
            return $args;
        }
        $addresses = array_map('strtolower', array_column($args['identities'], 'email_ascii'));
        $of_owners = array_intersect($addresses, $owners);
        $in_recipients = array_intersect($addresses, self::recipients_of($message));
        $own_in_recipients = array_diff_key($in_recipients, $of_owners);
        $of_folder = array_search($this->address_of_folder($message->folder), $of_owners, true);

        if ($of_folder !== false) {
            // An identity that the user has made for one of the owner's aliases is the better choice.
            $is_alias = isset($own_in_recipients[$selected ?? -1]) && $addresses[$selected] !== strtolower($this->rcmail->get_user_name());
            $args['selected'] = $is_alias ? $selected : $of_folder;
        } elseif (isset($of_owners[$selected ?? -1]) && $message->folder !== $this->rcmail->config->get('sent_mbox')) {
            $args['selected'] = array_key_first($own_in_recipients ?: $in_recipients);
        }
        return $args;
    }
}
