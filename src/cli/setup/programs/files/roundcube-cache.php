<?php
// From `roost setup --webmail`: one user's rows in Roundcube's database. The preference roost_inbox names their account, and
// roost_cached says whether the rows have been loaded from Roost. Without roost_cached, the rows are older than this plugin,
// and have to be carried over. A failure throws roost_failure.

class roost_cache
{
    // For each table of settings: its id, the columns by which a row is recognized, and its other columns.
    const TABLES = [
        'identities' => ['identity_id', ['email'], ['name', 'organization', 'reply-to', 'bcc', 'signature', 'html_signature', 'standard']],
        'responses' => ['response_id', ['name'], ['data', 'is_html']],
        'searches' => ['search_id', ['type', 'name'], ['data']],
        'collected_addresses' => ['address_id', ['type', 'email'], ['name']],
    ];
    // An empty address stands for the user's own, so that it follows a rename.
    const FIRST_IDENTITY = ['email' => '', 'name' => '', 'organization' => '', 'reply-to' => '', 'bcc' => '', 'signature' => '',
        'html_signature' => '0', 'standard' => '1'];
    const LOCAL_PREFERENCES = ['roost_inbox' => 0, 'roost_cached' => 0, 'last_message_time' => 0];

    public $user_name;
    public $is_aside;

    // Rows that were set aside have the name NAME#SUFFIX.
    public function __construct(public $user_id, $name)
    {
        $this->user_name = preg_replace('/#[\w-]+$/', '', $name);
        $this->is_aside = $this->user_name !== $name;
    }

    // A name in braces is a table.
    public static function query($sql, ...$values)
    {
        $db = rcube::get_instance()->get_dbh();
        $result = $db->query(preg_replace_callback('/{(\w+)}/', fn ($match) => $db->table_name($match[1], true), $sql), $values);

        return $result ?: throw new roost_failure("Roundcube's database has failed.");
    }

    // The first statement of WORK must write, because SQLite does not wait for a lock after a read.
    public static function atomically(callable $work)
    {
        $db = rcube::get_instance()->get_dbh();

        $db->startTransaction();
        try {
            $result = $work();
        } catch (Throwable $error) {
            $db->rollbackTransaction();
            throw $error;
        }
        return $db->endTransaction() ? $result : throw new roost_failure("Roundcube's database has failed.");
    }

    // The users who match the SQL CONDITION.
    public static function find($condition, ...$values)
    {
        $users = self::query("SELECT user_id, username FROM {users} WHERE $condition ORDER BY user_id", ...$values);

        return array_map(fn ($user) => new self(...$user), $users->fetchAll(PDO::FETCH_NUM));
    }

    // Keeps this host's other requests for the account INBOX waiting, for as long as the result is in use.
    public static function lock($inbox)
    {
        $file = fopen(rcube::get_instance()->config->get('temp_dir') . '/roost-account-' . sha1($inbox), 'ce');

        return $file && flock($file, LOCK_EX) ? $file : throw new roost_failure("Roundcube's directory for temporary files is not usable.");
    }

    public static function key_of($table, $row)
    {
        return json_encode(array_map(fn ($column) => $row[$column], self::TABLES[$table][1]), JSON_INVALID_UTF8_SUBSTITUTE);
    }

    public function preferences()
    {
        [[$text, $language]] = self::query('SELECT preferences, `language` FROM {users} WHERE user_id = ?', $this->user_id)->fetchAll(PDO::FETCH_NUM);

        return array_filter(['language' => $language]) + (@unserialize((string) $text, ['allowed_classes' => false]) ?: []);
    }

    public function shared_preferences()
    {
        return array_diff_key($this->preferences(), self::LOCAL_PREFERENCES);
    }

    public function set_preferences($preferences)
    {
        self::query('UPDATE {users} SET preferences = ?, `language` = ? WHERE user_id = ?',
            serialize(array_diff_key($preferences, ['language' => 0])), $preferences['language'] ?? null, $this->user_id);
    }

    public function inbox_id()
    {
        return $this->preferences()['roost_inbox'] ?? null;
    }

    public function is_old()
    {
        return !isset($this->preferences()['roost_cached']);
    }

    // The rows of TABLE by their ids, with all values as text.
    public function rows($table)
    {
        [$id, $key, $others] = self::TABLES[$table];
        $columns = implode('`, `', [$id, ...$key, ...$others]);
        $condition = in_array($table, ['identities', 'responses']) ? 'AND del = 0' : '';
        $rows = [];

        foreach (self::query("SELECT `$columns` FROM {{$table}} WHERE user_id = ? $condition ORDER BY $id", $this->user_id)->fetchAll(PDO::FETCH_ASSOC) as $row) {
            if ($table === 'identities' && $row['email'] === $this->user_name) {
                $row['email'] = '';
            }
            $rows[$row[$id]] = array_map('strval', array_diff_key($row, [$id => 0]));
        }
        return $rows;
    }

    // Make TABLE have the rows WANTED. Rows keep their ids if possible, because open pages refer to them.
    public function set_rows($table, $wanted)
    {
        $id_column = self::TABLES[$table][0];
        $present = array_map('serialize', $rows = $this->rows($table));
        $missing = array_intersect_key($wanted, array_diff(array_map('serialize', $wanted), $present));
        $outdated = [];

        foreach (array_diff($present, array_map('serialize', $wanted)) as $id => $_) {
            $outdated[self::key_of($table, $rows[$id])][] = $id;
        }
        foreach ($missing as $row) {
            $key = self::key_of($table, $row);
            $columns = array_keys($row);

            if ($table === 'identities' && $row['email'] === '') {
                $row['email'] = $this->user_name;
            }
            if (!empty($outdated[$key])) {
                self::query("UPDATE {{$table}} SET `" . implode('` = ?, `', $columns) . "` = ? WHERE $id_column = ?",
                    ...[...array_values($row), array_shift($outdated[$key])]);
            } else {
                self::query("INSERT INTO {{$table}} (user_id, `" . implode('`, `', $columns) . '`) VALUES (?' . str_repeat(', ?', count($row)) . ')',
                    $this->user_id, ...array_values($row));
            }
        }
        foreach (array_merge(...array_values($outdated)) as $id) {
            self::query("DELETE FROM {{$table}} WHERE $id_column = ?", $id);
        }
    }

    // An empty row remains until Roundcube's daily cleaning, so that no other contact gets the id that an open page shows.
    public function erase_contacts($is_group, $id = null)
    {
        [$table, $id_column] = $is_group ? ['contactgroups', 'contactgroup_id'] : ['contacts', 'contact_id'];
        $condition = 'user_id = ?' . ($id === null ? '' : " AND $id_column = " . (int) $id);
        $details = $is_group ? '' : ", email = '', firstname = '', surname = '', vcard = '', words = ''";
        $now = rcube::get_instance()->get_dbh()->now();

        self::query("DELETE FROM {contactgroupmembers} WHERE $id_column IN (SELECT $id_column FROM {{$table}} WHERE $condition)", $this->user_id);
        self::query("UPDATE {{$table}} SET del = 1, changed = $now, name = ''$details WHERE $condition AND (del = 0 OR name <> '')", $this->user_id);
    }

    // The notes connect the contacts with their cards.
    public function notes($prefix)
    {
        $notes = self::query('SELECT data FROM {cache} WHERE user_id = ? AND cache_key LIKE ?', $this->user_id, "roost.$prefix%");

        return array_map(fn ($text) => json_decode($text, true), $notes->fetchAll(PDO::FETCH_COLUMN));
    }

    public function set_note($name, $value)
    {
        self::query('DELETE FROM {cache} WHERE user_id = ? AND cache_key = ?', $this->user_id, "roost.$name");
        if ($value !== null) {
            self::query('INSERT INTO {cache} (user_id, cache_key, data) VALUES (?, ?, ?)', $this->user_id, "roost.$name", json_encode($value));
        }
    }

    public function forget_contacts()
    {
        self::query("DELETE FROM {cache} WHERE user_id = ? AND cache_key LIKE 'roost.%'", $this->user_id);
        $this->erase_contacts(false);
        $this->erase_contacts(true);
    }

    public function forget_all()
    {
        $preferences = ['roost_inbox' => $this->inbox_id(), 'roost_cached' => false];

        self::atomically(function () use ($preferences) {
            $this->set_preferences($preferences);
            $this->forget_contacts();
            foreach (self::TABLES as $table => $_) {
                self::query("DELETE FROM {{$table}} WHERE user_id = ?", $this->user_id);
            }
        });
    }

    // Give the old rows to a new user NAME#SUFFIX, who is returned. They are safe there until Roost has them.
    public function set_old_rows_aside()
    {
        $preferences = $this->preferences();
        $name = "$this->user_name#" . bin2hex(random_bytes(4));

        return self::atomically(function () use ($preferences, $name) {
            self::query('INSERT INTO {users} (username, mail_host, created) SELECT ?, mail_host, created FROM {users} WHERE user_id = ?', $name, $this->user_id);
            [$old] = self::find('username = ?', $name);
            $old->set_preferences($preferences);
            foreach (self::TABLES as $table => $_) {
                $old->set_rows($table, $this->rows($table));
            }
            foreach (['contacts', 'contactgroups'] as $table) {
                self::query("UPDATE {{$table}} SET user_id = ? WHERE user_id = ?", $old->user_id, $this->user_id);
            }
            $this->forget_contacts();
            $this->set_preferences(['roost_cached' => true] + $preferences);
            return $old;
        });
    }
}
