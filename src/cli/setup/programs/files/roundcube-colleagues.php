<?php
// From `roost setup --webmail`: the read-only address book of the user's domain. Roundcube's database has no copy of it, because
// every user would need one. Each list and each search is a request to Roost instead.

class roost_colleagues extends rcube_addressbook
{
    const SOURCE = 'colleagues';
    const MAX_LISTED = 20000;
    const TIMEOUT_S = 5;
    // For each of Roundcube's fields, the property that is searched, and whether the field is only the start of its value.
    const PROPERTIES = ['name' => ['FN', false], 'firstname' => ['FN', true], 'surname' => ['N', true], 'email' => ['EMAIL', false]];

    public $primary_key = 'ID';
    public $ready = true;
    public $coltypes = ['name' => ['limit' => 1], 'firstname' => ['limit' => 1], 'surname' => ['limit' => 1], 'email' => []];

    // The search: ['ids' => [...]], or the tests and needs_all of roost_dav::search(). Null: all cards.
    private $filter;
    private $records;
    private $result;

    public static function add_hooks(rcube_plugin $plugin)
    {
        $plugin->add_hook('ready', [self::class, 'prepare_page']);
        $plugin->add_hook('addressbooks_list', [self::class, 'add_source']);
        // An open page may name the book after it was turned off. It is then empty.
        $plugin->add_hook('addressbook_get', fn ($args) => $args['id'] === self::SOURCE ? ['instance' => new self()] + $args : $args);
    }

    private static function dav()
    {
        $rcmail = rcmail::get_instance();
        $dav = new roost_dav($rcmail->get_user_name(), $rcmail->get_user_password());

        $dav->timeout_s = self::TIMEOUT_S;
        return $dav;
    }

    // The session has the book's path, or ''. The pages with contacts look it up, and keep the earlier answer if that fails.
    public static function prepare_page($args)
    {
        $config = rcmail::get_instance()->config;

        if ($args['action'] === 'compose' || ($args['task'] === 'addressbook' && $args['action'] === '')) {
            try {
                $_SESSION['roost_colleagues'] = self::dav()->find_colleagues();
            } catch (roost_failure) {
                // Loading the user's own book has the same failure, and reports it.
            }
        }
        if (!empty($_SESSION['roost_colleagues'])) {
            $config->set('autocomplete_addressbooks', [...(array) $config->get('autocomplete_addressbooks', 'sql'), self::SOURCE]);
        }
        return $args;
    }

    public static function add_source($args)
    {
        if (!empty($_SESSION['roost_colleagues'])) {
            $args['sources'][self::SOURCE] = ['id' => self::SOURCE, 'name' => (new self())->get_name(), 'groups' => false, 'readonly' => true];
        }
        return $args;
    }

    private static function record_of($name, $text)
    {
        $card = new roost_card($text);
        $unescape = fn ($value) => preg_replace('/\\\\(.)/', '$1', $value);

        preg_match('/^((?:\\\\.|[^;])*);((?:\\\\.|[^;])*)/', $card->values('N')[0] ?? ';', $names);
        return ['ID' => basename($name, '.vcf'), 'name' => $card->name(), 'surname' => $unescape($names[1]), 'firstname' => $unescape($names[2]),
            'email:work' => array_map($unescape, $card->values('EMAIL'))];
    }

    // At most MAX records that match FILTER, in the order of the list.
    private function fetch($filter, $max)
    {
        $book = $_SESSION['roost_colleagues'] ?? '';
        $records = [];

        try {
            $cards = match (true) {
                $book === '' => [],
                isset($filter['ids']) => self::dav()->fetch($book, array_map(fn ($id) => "$id.vcf", $filter['ids'])),
                default => self::dav()->search($book, $filter['tests'] ?? [], $filter['needs_all'] ?? false, $max),
            };
        } catch (roost_failure $failure) {
            rcmail::get_instance()->output->show_message(roost_data::describe('servererror', $failure), 'warning');
            return [];
        }
        foreach ($cards as $name => $text) {
            $record = self::record_of($name, $text);
            $key = $record[$this->sort_col] ?? $record['email:work'][0];
            $records[mb_strtolower("$key {$record['name']}") . " $name"] = $record;
        }
        ksort($records, SORT_LOCALE_STRING);
        return array_values($records);
    }

    private function records($max = self::MAX_LISTED)
    {
        return $this->records ??= $this->fetch($this->filter, $max);
    }

    // With one VALUE for each field, all fields must match. Otherwise one suffices. Null: no card can match.
    private static function filter_of($fields, $value, $mode)
    {
        $tests = [];

        if ($fields === ['ID']) {
            return ['ids' => is_array($value) ? $value : explode(',', $value)];
        }
        foreach ($fields === ['*'] ? array_keys(self::PROPERTIES) : $fields as $i => $field) {
            if (!isset(self::PROPERTIES[$field])) {
                continue;
            }
            [$property, $is_start] = self::PROPERTIES[$field];
            $match = match (true) {
                !($mode & (self::SEARCH_STRICT | self::SEARCH_PREFIX)) => 'contains',
                $is_start || ($mode & self::SEARCH_PREFIX) => 'starts-with',
                default => 'equals',
            };
            $tests[] = [$property, $match, is_array($value) ? $value[$i] : $value];
        }
        return $tests ? ['tests' => $tests, 'needs_all' => is_array($value)] : null;
    }

    public function get_name()
    {
        return 'Colleagues';
    }

    public function set_search_set($filter)
    {
        $this->reset();
        $this->filter = $filter;
    }

    public function get_search_set()
    {
        return $this->filter;
    }

    public function reset()
    {
        $this->filter = $this->records = $this->result = null;
    }

    public function count()
    {
        return new rcube_result_set(count($this->records()), ($this->list_page - 1) * $this->page_size);
    }

    // A SUBSET is the number of the page's first records that are wanted, or of its last ones if it is negative.
    public function list_records($cols = null, $subset = 0, $nocount = false)
    {
        $this->result = $this->count();
        $skipped = $subset < 0 ? $this->page_size + $subset : 0;
        $this->result->records = array_slice($this->records(), $this->result->first + $skipped, abs($subset) ?: $this->page_size);
        return $this->result;
    }

    // Roundcube searches for the sender's photo of each message, and for one page while the user types.
    public function search($fields, $value, $mode = 0, $select = true, $nocount = false, $required = [])
    {
        $filter = in_array('photo', (array) $required) ? null : self::filter_of((array) $fields, $value, $mode);

        $this->set_search_set($filter ?? ['ids' => []]);
        $this->records($nocount ? min($this->list_page * $this->page_size, self::MAX_LISTED) : self::MAX_LISTED);
        return $select ? $this->list_records() : $this->result = $this->count();
    }

    public function get_result()
    {
        return $this->result;
    }

    public function get_record($id, $assoc = false)
    {
        $records = $this->fetch(['ids' => [$id]], 1);

        $this->result = new rcube_result_set(count($records));
        $this->result->records = $records;
        return $assoc ? $records[0] ?? null : $this->result;
    }
}
