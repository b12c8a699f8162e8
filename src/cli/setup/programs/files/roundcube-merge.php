<?php
// From `roost setup --webmail`: merges the rows that an earlier release has left in Roundcube's database into Roost.
//
// Each host may have other rows of the same user, and may deliver them much later. So the part "carried" has a hash of every
// fact that was merged: one that is known there is not added again, because the user may have removed it since. The old rows
// are erased last, and an interrupted merge can be repeated. A failure throws roost_failure.

class roost_merge
{
    const REPEATABLE = '/^(EMAIL|TEL|ADR|URL|NOTE|IMPP|X-(JABBER|ICQ|MSN|AIM|YAHOO|SKYPE.*))$/';

    private $carried;
    private $facts = [];

    // BOOK has cards(), which returns those of the address book by their UIDs, and store(), which takes some of that form.
    public function __construct(private roost_cache $old, private roost_store $store, private $book)
    {
    }

    public function run()
    {
        $this->carried = array_flip($this->store->get('carried') ?? []);
        $this->store->put('preferences', ($this->store->get('preferences') ?? []) + $this->old->shared_preferences());
        foreach (roost_cache::TABLES as $table => $_) {
            $this->merge_table($table);
        }
        $this->record_facts();
        $this->merge_address_book();
        $this->record_facts();
        $this->old->forget_all();
    }

    private function was_carried(...$fact)
    {
        $this->facts[$hash = substr(base64_encode(sha1(serialize($fact), true)), 0, 10)] = true;
        return isset($this->carried[$hash]);
    }

    private function record_facts()
    {
        if (array_diff_key($this->facts, $this->carried)) {
            $this->store->put('carried', array_keys($this->carried += $this->facts));
        }
    }

    private static function content_of($row)
    {
        return array_filter(array_diff_key($row, ['standard' => 0]));
    }

    // A row completes one with its key, unless they contradict each other. Then both are kept, if the table allows that.
    private function merge_table($table)
    {
        $old = array_values($this->old->rows($table));
        $places = [];

        if ($old === [] || $old === [roost_cache::FIRST_IDENTITY]) {
            return;
        }
        $rows = $this->store->get($table) ?? [];
        foreach ($rows as $i => $row) {
            $places[roost_cache::key_of($table, $row)][] = $i;
        }
        foreach ($old as $row) {
            $key = roost_cache::key_of($table, $row);
            $content = self::content_of($row);
            $was_deleted = $this->was_carried($table, $key) && !isset($places[$key]);

            if ($this->was_carried($table, $key, $content) || $was_deleted) {
                continue;
            }
            $fitting = array_filter($places[$key] ?? [], fn ($i) => !array_diff_assoc(array_intersect_key(self::content_of($rows[$i]), $content), $content));
            if ($fitting) {
                $rows[reset($fitting)] = array_replace($rows[reset($fitting)], $content);
                $places[$key] = array_diff($places[$key], [reset($fitting)]);
            } elseif (!isset($places[$key]) || in_array($table, ['identities', 'responses'])) {
                $rows[] = array_filter(array_column($rows, 'standard')) ? array_replace($row, ['standard' => '0']) : $row;
            }
        }
        $this->store->put($table, $rows);
    }

    private function old_contacts()
    {
        $cards = [];

        foreach (roost_cache::query('SELECT * FROM {contacts} WHERE user_id = ? AND del = 0 ORDER BY contact_id', $this->old->user_id) as $row) {
            $text = $row['vcard'] ?: roost_card::from_fields(['email' => explode(',', $row['email']), 'name' => $row['name']])->text();
            $card = new roost_card(preg_replace('/[\x00-\x08\x0b\x0c\x0e-\x1f]/', '', rcube_charset::clean($text)));
            // Roundcube has kept the malformed lines of imported files. Roost would refuse the card, and the merge would never end.
            $card->lines = preg_replace('/^(?!([\w-]+\.)?[\w-]+(;([^":]++|"[^"]*+")*+)?:)/', 'X-MALFORMED:', $card->lines);
            $cards[$row['contact_id']] = $card;
        }
        return $cards;
    }

    // The UID that a new card gets at every host. Contacts with the same name and address that differ otherwise are numbered.
    private static function derive_uids($contacts)
    {
        $uids = $versions = [];

        foreach ($contacts as $id => $card) {
            $person = mb_strtolower($card->name()) . "\n" . ($card->emails()[0] ?? '');
            $number = count($versions[$person] ?? []);
            $number = $versions[$person][sha1($card->text())] ??= $number;
            $uids[$id] = roost_card::make_uid(sha1("$person\n$number", true));
        }
        return $uids;
    }

    // "Pat" may be "Pat Smith", but "Sam Smith" only shares an address with them.
    private static function names_agree(roost_card $a, roost_card $b)
    {
        [$a, $b] = array_map(fn ($card) => array_diff(explode(' ', mb_strtolower($card->name())), $card->emails(), ['']), [$a, $b]);

        return !array_diff($a, $b) || !array_diff($b, $a);
    }

    // For the derived UID of each old contact that CARDS have already, the UID of that card. The surest signs come first.
    private static function match_contacts($contacts, $uids, $cards, $by_email)
    {
        $name_of = fn ($card) => mb_strtolower($card->name());
        $by_name = $matches = $taken = [];

        foreach ($cards as $uid => $card) {
            $by_name[$name_of($card)][] = $uid;
        }
        $with_address = fn ($card) => array_merge(...array_map(fn ($email) => $by_email[$email] ?? [], $card->emails()));
        $searches = [
            fn ($card, $id) => [$uids[$id], $card->uid()],
            fn ($card) => array_intersect($with_address($card), $by_name[$name_of($card)] ?? []),
            fn ($card) => array_filter($with_address($card), fn ($uid) => self::names_agree($card, $cards[$uid])),
            fn ($card) => array_filter($by_name[$name_of($card)] ?? [], fn ($uid) => $card->name() !== '' && !($card->emails() && $cards[$uid]->emails())),
        ];
        foreach ($searches as $search) {
            foreach ($contacts as $id => $card) {
                foreach ($search($card, $id) as $uid) {
                    if (isset($cards[$uid]) && !isset($taken[$uid]) && !isset($matches[$uids[$id]])) {
                        $taken[$matches[$uids[$id]] = $uid] = true;
                    }
                }
            }
        }
        return $matches;
    }

    private static function comparable($property, $value)
    {
        return $property === 'TEL' ? preg_replace('/[\s().\/-]/', '', $value) : mb_strtolower(trim(str_replace('\\,', ',', $value), '; '));
    }

    // Add the details of OLD that CARD lacks. Where a card can have only one, that in Roost wins.
    private function complete_card(roost_card $card, roost_card $old)
    {
        foreach ($old->lines as $line) {
            $property = roost_card::property_of($line);
            $value = self::comparable($property, roost_card::value_of($line));
            $present = array_filter(array_map(fn ($other) => self::comparable($property, $other), $card->values($property)));

            if (in_array($property, ['VERSION', 'UID', 'REV']) || $value === '' || $this->was_carried($card->uid(), $property, $value)
                || in_array($value, $present, true) || ($present && !preg_match(self::REPEATABLE, $property))) {
                continue;
            }
            if (!$present) {
                $card->remove(fn ($other) => roost_card::property_of($other) === $property)->lines[] = $line;
            } elseif ($property !== 'NOTE') {
                $card->lines[] = $line;
            } elseif (!str_contains(implode(' ', $present), $value)) {
                $card->set('NOTE', implode('\n', [...$card->values('NOTE'), roost_card::value_of($line)]));
            }
        }
    }

    // Changes CARDS, and returns the UID of each old contact's card. Those that the user has deleted have none.
    private function merge_contacts($contacts, &$cards)
    {
        $people = array_filter($cards, fn ($card) => !$card->is_group());
        $uids = self::derive_uids($contacts);
        $by_email = $merged = [];

        foreach ($people as $uid => $card) {
            foreach ($card->emails() as $email) {
                $by_email[$email][] = $uid;
            }
        }
        $matches = self::match_contacts($contacts, $uids, $people, $by_email);
        foreach ($contacts as $id => $old) {
            $email = $old->emails()[0] ?? null;
            $address_was_deleted = $email !== null && $this->was_carried('address', $email) && !isset($by_email[$email]);
            $was_deleted = $this->was_carried('contact', $uids[$id]) || $address_was_deleted;
            $uid = $matches[$uids[$id]] ?? ($was_deleted ? null : $uids[$id]);

            if ($uid !== null) {
                $this->complete_card($cards[$uid] ??= (clone $old)->set('UID', $uid), $old);
                $merged[$id] = (string) $uid;
            }
        }
        return $merged;
    }

    private function merge_group($id, $name, $merged, &$cards)
    {
        $key = mb_strtolower($name);
        $new_uid = roost_card::make_uid(sha1("group\n$key", true));
        $named = array_filter($cards, fn ($card) => $card->is_group() && mb_strtolower($card->name()) === $key);
        $uid = isset($cards[$new_uid]) ? $new_uid : array_key_first($named);
        $members = roost_cache::query('SELECT contact_id FROM {contactgroupmembers} WHERE contactgroup_id = ?', $id)->fetchAll(PDO::FETCH_COLUMN);

        if ($this->was_carried('group', $key) && $uid === null) {
            return;
        }
        $cards[$uid ??= $new_uid] ??= roost_card::new_group($name)->set('UID', $uid);
        $cards[$uid]->add_members(array_filter(array_intersect_key($merged, array_flip($members)), fn ($member) => !$this->was_carried('member', $key, $member)));
    }

    // A card without a UID can be neither replaced by an import nor named by a group, so it is left alone.
    private function merge_address_book()
    {
        $contacts = $this->old_contacts();
        $groups = roost_cache::query('SELECT contactgroup_id, name FROM {contactgroups} WHERE user_id = ? AND del = 0', $this->old->user_id)->fetchAll(PDO::FETCH_KEY_PAIR);

        if (!$contacts && !$groups) {
            return;
        }
        $cards = array_diff_key($this->book->cards(), ['' => 0]);
        $before = array_map(fn ($card) => $card->lines, $cards);
        $merged = $this->merge_contacts($contacts, $cards);
        foreach ($groups as $id => $name) {
            $this->merge_group($id, rcube_charset::clean($name), $merged, $cards);
        }
        $this->book->store(array_filter($cards, fn ($card, $uid) => $card->lines !== ($before[$uid] ?? null), ARRAY_FILTER_USE_BOTH));
    }
}
