<?php
// From `roost setup --webmail`: keeps the parts of a user's settings in the private metadata of their INBOX.
//
// Roundcube trusts its database: a preference overrides any setting, including the paths of programs. Every IMAP client can
// write metadata, so each part is signed with the site's key. The entry of a part has the signature, and the entries below
// it have the pieces of its text. A failure throws roost_failure.
//
// The text names its account, so that nobody can plant the settings of their own account in another. A rename changes the
// account's name, and a restore the id of its INBOX, so one of the two must match.

class roost_failure extends Exception
{
}

class roost_store
{
    const KEY_FILE = '/etc/roundcube/roost/key';
    const ROOT = '/private/vendor/roost/webmail/';
    const MAX_JSON_BYTES = 2 << 20;
    const PIECE_BYTES = 30000; // within metadata_max_value
    const PIECES_PER_COMMAND = 8; // within imap_max_command

    private $inbox_id;

    public function __construct(private rcube_imap_generic $imap, private string $user_name)
    {
    }

    // One for each word of the key. The first is the current one.
    private static function signatures($part, $text)
    {
        $keys = trim((string) @file_get_contents(self::KEY_FILE)) ?: throw new roost_failure('The key of webmail cannot be read.');

        return array_map(fn ($key) => hash_hmac('sha256', "$part\n$text", $key), preg_split('/ +/', $keys));
    }

    private static function piece_name($part, $signature, $number)
    {
        return self::ROOT . "$part/" . substr($signature, 0, 16) . "-$number";
    }

    private function refusal()
    {
        return new roost_failure("The server has answered: {$this->imap->error}");
    }

    private function entries($part)
    {
        return ($this->imap->getMetadata('INBOX', self::ROOT . $part, ['DEPTH' => 1]) ?? throw $this->refusal())['INBOX'] ?? [];
    }

    // Roundcube's own function would send quoted strings, which exceed the limit for a line.
    private function set($entries)
    {
        $words = [];

        foreach ($entries as $name => $value) {
            $words[] = rcube_imap_generic::escape($name) . ($value === null ? ' NIL' : ' {' . strlen($value) . "}\r\n$value");
        }
        if ($this->imap->execute('SETMETADATA', ['INBOX', '(' . implode(' ', $words) . ')'])[0] !== rcube_imap_generic::ERROR_OK) {
            throw $this->refusal();
        }
    }

    // It identifies the account, whatever its name is.
    public function inbox_id()
    {
        return $this->inbox_id ??= $this->imap->status('INBOX', ['MAILBOXID'])['MAILBOXID'][0] ?? throw $this->refusal();
    }

    private function account()
    {
        return ['inbox' => $this->inbox_id(), 'name' => mb_strtolower($this->user_name)];
    }

    // Null: Roost has no such part, or webmail has not written it.
    public function get($part)
    {
        $entries = $this->entries($part);
        $signature = $entries[self::ROOT . $part] ?? null;

        if ($signature === null) {
            return null;
        }
        for ($i = 0, $text = ''; isset($entries[$name = self::piece_name($part, $signature, $i)]); $i++) {
            $text .= $entries[$name];
        }
        $key_number = array_search(true, array_map(fn ($right) => hash_equals($right, $signature), self::signatures($part, $text)));

        if ($key_number === false) {
            rcube::raise_error("Roost: the stored $part of a user are ignored, because their signature is wrong", true);
            return null;
        }
        $stored = json_decode((string) @gzinflate(base64_decode($text), self::MAX_JSON_BYTES), true);
        $matches = count(array_intersect_assoc($this->account(), (array) ($stored['account'] ?? [])));

        if ($matches === 0) {
            rcube::raise_error("Roost: the stored $part of a user are ignored, because they are another account's", true);
            return null;
        }
        if ($key_number > 0) {
            $stored['value'] = roost_untrusted::filter($part, $stored['value'] ?? null);
        }
        if ($matches === 1 || $key_number > 0) {
            $this->try_to_put($part, $stored['value']);
        }
        return $stored['value'];
    }

    // A user over quota can still read their settings.
    private function try_to_put($part, $value)
    {
        try {
            $this->put($part, $value);
        } catch (roost_failure) {
        }
    }

    // The last command replaces the signature, so an interruption leaves the earlier version.
    public function put($part, $value)
    {
        $json = json_encode(['account' => $this->account(), 'value' => $value], JSON_INVALID_UTF8_SUBSTITUTE | JSON_UNESCAPED_UNICODE | JSON_UNESCAPED_SLASHES);
        $pieces = [];

        if ($json === false || strlen($json) > self::MAX_JSON_BYTES) {
            throw new roost_failure('The settings are larger than 2 MiB.');
        }
        $text = base64_encode(gzdeflate($json));
        $signature = self::signatures($part, $text)[0];
        foreach (str_split($text, self::PIECE_BYTES) as $i => $piece) {
            $pieces[self::piece_name($part, $signature, $i)] = $piece;
        }
        $obsolete = array_fill_keys(array_keys(array_diff_key($this->entries($part), $pieces)), null);
        $commands = array_chunk($pieces, self::PIECES_PER_COMMAND, true);
        $commands[] = array_pop($commands) + [self::ROOT . $part => $signature] + $obsolete;
        foreach ($commands as $entries) {
            $this->set($entries);
        }
    }
}
