<?php
// From `roost setup --webmail`: a vCard as a list of lines. Roundcube's own class drops whatever its form cannot show.

class roost_card
{
    // Apple's forms for groups in version 3.0, which all clients of CardDAV read.
    const KIND = 'X-ADDRESSBOOKSERVER-KIND';
    const MEMBER = 'X-ADDRESSBOOKSERVER-MEMBER';

    public $lines;

    public function __construct($text)
    {
        $lines = preg_split('/\r?\n/', preg_replace('/\r?\n[ \t]/', '', $text));
        $this->lines = array_values(preg_grep('/^((BEGIN|END):VCARD)?\s*$/i', $lines, PREG_GREP_INVERT));
    }

    public static function from_fields($record)
    {
        $vcard = new rcube_vcard();

        foreach (array_diff_key($record, ['groups' => 0]) as $key => $values) {
            [$field, $type] = explode(':', "$key:");
            foreach (array_filter((array) $values, fn ($value) => $value !== null && $value !== '') as $value) {
                $vcard->set($field, $value, $type);
            }
        }
        return new self($vcard->export(false));
    }

    public static function new_group($name)
    {
        return (new self("VERSION:3.0\n" . self::KIND . ':group'))->rename($name);
    }

    public static function property_of($line)
    {
        return preg_match('/^(?:[\w-]+\.)?([\w-]+)/', $line, $match) ? strtoupper($match[1]) : '';
    }

    public static function value_of($line)
    {
        return preg_replace('/^(?:[^":]++|"[^"]*+")*+:/', '', $line);
    }

    // A prefix such as "item1." ties a line to its label.
    private static function prefix_of($line)
    {
        return preg_match('/^[\w-]+\./', $line, $match) ? strtolower($match[0]) : '';
    }

    private static function is_label($line)
    {
        return in_array(self::property_of($line), ['X-ABLABEL', 'X-ABADR']) && self::prefix_of($line) !== '';
    }

    public static function bare_uid($uid)
    {
        return preg_replace('/^urn:uuid:/i', '', $uid);
    }

    // BYTES are at least 16 that are random, or a hash.
    public static function make_uid($bytes)
    {
        return vsprintf('%s%s-%s-%s-%s-%s%s%s', str_split(bin2hex(substr($bytes, 0, 16)), 4));
    }

    public function text()
    {
        return rcube_vcard::rfc2425_fold(implode("\r\n", ['BEGIN:VCARD', ...$this->lines, 'END:VCARD', '']));
    }

    public function values($property)
    {
        $lines = array_filter($this->lines, fn ($line) => self::property_of($line) === $property);

        return array_map([self::class, 'value_of'], array_values($lines));
    }

    public function remove(callable $is_unwanted)
    {
        $this->lines = array_values(array_filter($this->lines, fn ($line) => !$is_unwanted($line)));
        return $this;
    }

    public function set($property, $value)
    {
        $this->remove(fn ($line) => self::property_of($line) === $property)->lines[] = "$property:$value";
        return $this;
    }

    public function uid()
    {
        return self::bare_uid($this->values('UID')[0] ?? '');
    }

    public function name()
    {
        return preg_replace_callback('/\\\\(.)/', fn ($match) => strtr($match[1], 'nN', '  '), $this->values('FN')[0] ?? '');
    }

    public function emails()
    {
        return array_map('mb_strtolower', $this->values('EMAIL'));
    }

    public function is_group()
    {
        return strcasecmp($this->values(self::KIND)[0] ?? $this->values('KIND')[0] ?? '', 'group') === 0;
    }

    public function rename($name)
    {
        $text = addcslashes(preg_replace('/[\x00-\x1f]/', ' ', $name), '\\,;');

        return $this->set('FN', $text)->set('N', "$text;;;;");
    }

    private function member_property()
    {
        return $this->values('KIND') ? 'MEMBER' : self::MEMBER;
    }

    public function members()
    {
        return array_map([self::class, 'bare_uid'], $this->values($this->member_property()));
    }

    // Returns the number of new members.
    public function add_members($uids)
    {
        $added = array_diff(array_unique($uids), $this->members());
        $property = $this->member_property();

        foreach ($added as $uid) {
            $this->lines[] = "$property:urn:uuid:$uid";
        }
        return count($added);
    }

    // Returns the number of removed members.
    public function remove_members($uids)
    {
        $count = count($this->lines);
        $property = $this->member_property();

        $this->remove(fn ($line) => self::property_of($line) === $property && in_array(self::bare_uid(self::value_of($line)), $uids, true));
        return $count - count($this->lines);
    }

    // The lines that Roundcube would write for LINE if the user saved its form unchanged. It always adds the names.
    private function as_saved($line)
    {
        $labels = array_filter($this->lines, fn ($other) => self::is_label($other) && self::prefix_of($other) === self::prefix_of($line));
        $fields = (new rcube_vcard(implode("\r\n", ['BEGIN:VCARD', 'VERSION:3.0', $line, ...$labels, 'END:VCARD'])))->get_assoc();
        // The form shows other fields only if they have no type.
        $fields = array_filter($fields, fn ($key) => preg_match('/^(\w+$|(email|phone|address|website|im):)/', $key), ARRAY_FILTER_USE_KEY);
        $added = array_diff(['VERSION', 'FN', 'N'], [self::property_of($line)]);

        return self::from_fields($fields)->remove(fn ($saved) => in_array(self::property_of($saved), $added))->lines;
    }

    // Apply the fields of Roundcube's form. A line that the form has not changed, or cannot show, stays as it is.
    public function edit($record)
    {
        $new = self::from_fields($record)->lines;
        $kept = [];

        foreach ($this->lines as $line) {
            $is_hidden = self::is_label($line) || (self::property_of($line) === 'PHOTO' && !isset($record['photo']));
            $saved = $is_hidden ? [] : $this->as_saved($line);

            if (!array_diff($saved, $new)) {
                $kept[] = $line;
                $new = array_diff($new, $saved);
            }
        }
        $prefixes = array_map([self::class, 'prefix_of'], array_filter($kept, fn ($line) => !self::is_label($line)));
        $this->lines = [...$kept, ...$new];
        return $this->remove(fn ($line) => self::is_label($line) && !in_array(self::prefix_of($line), $prefixes));
    }
}
