<?php
// From `roost setup --webmail`: checks the settings that a former key of the site has signed. Whoever has that key can forge
// them, so they keep only the values that a user could also enter in Roundcube's forms.

class roost_untrusted
{
    // Their values are numbers or switches.
    const NUMBERS = 'addressbook_name_listing addressbook_pagesize autocomplete_single autoexpand_threads check_all_folders
        compose_extwin compose_save_localstorage delete_junk display_next draft_autosave dsn_default flag_for_deletion force_7bit
        forward_attachment htmleditor inline_images lock_special_folders logout_expunge mail_pagesize mail_read_time
        mailvelope_main_keyring mdn_default mdn_requests message_extwin message_show_email mime_param_folding prefer_html
        prettydate read_on_archive read_when_deleted refresh_interval reply_all_mode reply_mode reply_same_folder show_images
        show_real_foldernames show_sig sig_below sig_separator skip_deleted spellcheck_before_send spellcheck_ignore_caps
        spellcheck_ignore_nums spellcheck_ignore_syms standard_windows strip_existing_sig namespace_fixed';
    // They name nothing on the host, so any text or list will do.
    const TEXTS = 'addressbook_search_mods archive_mbox archive_type collapsed_abooks collapsed_folders collected_recipients
        collected_senders default_addressbook drafts_mbox junk_mbox list_cols message_threading search_mods sent_mbox trash_mbox';
    const PATTERNS = [
        'addressbook_sort_col' => '[a-z_]+', 'client_hash' => '[\w+\/-]+', 'contact_form_mode' => '[a-z]+', 'date_format' => '[a-zA-Z_.\/ -]+',
        'date_long' => '[\w.:\/ -]+', 'date_short' => '[\w.:\/ -]+', 'default_charset' => '[\w-]+', 'default_font' => '[a-zA-Z ]+',
        'default_font_size' => '\d+pt', 'language' => '[\w-]+', 'layout' => '[a-zA-Z_-]+', 'logout_purge' => '\w*',
        'message_sort_col' => '[a-zA-Z_-]*', 'message_sort_order' => '[A-Z]*', 'skin' => '\w[\w.-]*', 'time_format' => '[\w: ]+',
        'timezone' => '[\w\/+-]*',
    ];

    private static function is_listed($name, $list)
    {
        return in_array($name, preg_split('/\s+/', $list), true);
    }

    private static function is_safe_preference($value, $name)
    {
        if (self::is_listed($name, self::NUMBERS)) {
            return is_int($value) || is_bool($value);
        }
        if (isset(self::PATTERNS[$name])) {
            return is_scalar($value) && preg_match('/^' . self::PATTERNS[$name] . '$/D', (string) $value);
        }
        return self::is_listed($name, self::TEXTS);
    }

    // Roundcube unserializes a saved search, and would create the objects in it.
    private static function has_no_objects($serialized)
    {
        $value = @unserialize($serialized, ['allowed_classes' => false, 'max_depth' => 8]);
        $json = json_encode($value, JSON_INVALID_UTF8_SUBSTITUTE);

        return is_array($value) && $json !== false && serialize(json_decode($json, true)) === $serialized;
    }

    // The names of the columns become a part of SQL statements.
    private static function is_safe_row($table, $row)
    {
        [, $key, $others] = roost_cache::TABLES[$table];

        if (!is_array($row) || array_filter($row, 'is_string') !== $row) {
            return false;
        }
        if (array_diff(array_keys($row), $key, $others) || array_diff($key, array_keys($row))) {
            return false;
        }
        return $table !== 'searches' || self::has_no_objects($row['data'] ?? '');
    }

    // The safe entries of VALUE, which is the stored PART.
    public static function filter($part, $value)
    {
        $value = is_array($value) ? $value : [];

        if ($part === 'preferences') {
            return array_filter($value, fn ($entry, $name) => self::is_safe_preference($entry, $name), ARRAY_FILTER_USE_BOTH);
        }
        if (isset(roost_cache::TABLES[$part])) {
            return array_values(array_filter($value, fn ($row) => self::is_safe_row($part, $row)));
        }
        return array_values(array_filter($value, fn ($entry) => is_string($entry) || is_int($entry)));
    }
}
