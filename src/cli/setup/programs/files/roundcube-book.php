<?php
// From `roost setup --webmail`: mirrors the user's CardDAV address book in Roundcube's tables of contacts and groups. A change
// reaches those tables only after Roost has stored it. The caller has the account's lock. A failure throws roost_failure.

class roost_book
{
    private $path;
    // By a card's name: its name, etag, uid, the id of its row, and for a group its text. They are read when they are needed.
    private $notes;

    public function __construct(private roost_cache $cache, public roost_dav $dav)
    {
    }

    private function &notes()
    {
        $this->notes ??= array_column($this->cache->notes('card.'), null, 'name');
        return $this->notes;
    }

    private function atomically(callable $work)
    {
        try {
            return roost_cache::atomically($work);
        } catch (roost_failure $failure) {
            $this->notes = null;
            throw $failure;
        }
    }

    private function uncache($name)
    {
        $this->cache->set_note('card.' . sha1($name), null);
        if ($note = $this->notes()[$name] ?? null) {
            $this->cache->erase_contacts(isset($note['group']), $note['id']);
        }
        unset($this->notes[$name]);
    }

    // Roundcube derives the columns for lists and searches. It would also rewrite the card.
    private function cache_contact($id, roost_card $card)
    {
        $table = new rcube_contacts(rcube::get_instance()->get_dbh(), $this->cache->user_id);
        $fields = ['firstname' => '', 'surname' => ''];

        try {
            $fields = (new rcube_vcard($card->text()))->get_assoc() + $fields;
            $id = $id ? ($table->update($id, $fields) ? $id : null) : $table->insert($fields);
        } catch (Error $error) {
            rcube::raise_error('Roost: Roundcube cannot read the card ' . json_encode($card->uid()) . ": {$error->getMessage()}", true);
            return null;
        }
        roost_cache::query('UPDATE {contacts} SET vcard = ? WHERE contact_id = ?', $card->text(), $id ?: throw new roost_failure("Roundcube's database has failed."));
        return $id;
    }

    private function cache_group($id, roost_card $card)
    {
        $db = rcube::get_instance()->get_dbh();

        if ($id) {
            roost_cache::query('UPDATE {contactgroups} SET name = ? WHERE contactgroup_id = ?', $card->name(), $id);
            return $id;
        }
        roost_cache::query('INSERT INTO {contactgroups} (user_id, name) VALUES (?, ?)', $this->cache->user_id, $card->name());
        return $db->insert_id('contactgroups');
    }

    // Returns the id of the card's row.
    private function cache_card($name, $etag, roost_card $card)
    {
        $old = $this->notes()[$name] ?? null;
        $id = $old && isset($old['group']) === $card->is_group() ? $old['id'] : null;
        $id = $card->is_group() ? $this->cache_group($id, $card) : $this->cache_contact($id, $card);

        if ($old && ($id !== $old['id'] || isset($old['group']) !== $card->is_group())) {
            $this->uncache($name);
        }
        if ($id) {
            $this->notes[$name] = compact('name', 'etag', 'id') + ['uid' => $card->uid(), 'group' => $card->is_group() ? $card->text() : null];
            $this->cache->set_note('card.' . sha1($name), $this->notes[$name]);
        }
        return $id;
    }

    // A group may name cards that do not exist, or that arrive later.
    private function cache_members($groups)
    {
        $ids = array_column($this->all(false), 'id', 'uid');

        foreach ($groups as ['id' => $group, 'group' => $text]) {
            $wanted = array_intersect_key($ids, array_flip(array_filter((new roost_card($text))->members(), 'strlen')));
            $present = roost_cache::query('SELECT contact_id FROM {contactgroupmembers} WHERE contactgroup_id = ?', $group)->fetchAll(PDO::FETCH_COLUMN);

            foreach (array_diff($present, $wanted) as $id) {
                roost_cache::query('DELETE FROM {contactgroupmembers} WHERE contactgroup_id = ? AND contact_id = ?', $group, $id);
            }
            foreach (array_diff($wanted, $present) as $id) {
                roost_cache::query('INSERT INTO {contactgroupmembers} (contactgroup_id, contact_id) VALUES (?, ?)', $group, $id);
            }
        }
    }

    private function cache_changes($path, $token, $cards)
    {
        $this->cache->set_note('book', [$path, $token]);
        foreach ($cards as $name => $card) {
            if ($card === null) {
                $this->uncache((string) $name);
            } elseif ($card[0] !== ($this->notes()[$name]['etag'] ?? null)) {
                $this->cache_card((string) $name, $card[0], new roost_card($card[1]));
            }
        }
        $this->cache_members($this->all(true));
    }

    // Fetch what has changed in Roost. This happens once in a request, and before any change.
    public function refresh()
    {
        if ($this->path !== null) {
            return $this;
        }
        [$path, $token] = $this->cache->notes('book')[0] ?? [null, ''];
        $changes = $path === null ? null : $this->dav->changes($path, $token);
        if ($changes === null) {
            $changes = $this->dav->changes($path = $this->dav->find_book(), $token = '');
            $this->atomically([$this->cache, 'forget_contacts']);
            $this->notes = [];
        }
        while ($changes[1] !== $token) {
            [$cards, $token, $has_more] = $changes;
            $this->atomically(fn () => $this->cache_changes($path, $token, $cards));
            if ($has_more) {
                $changes = $this->dav->changes($path, $token) ?? throw new roost_failure('The address book has just been replaced.');
            }
        }
        $this->path = $path;
        return $this;
    }

    // The notes of all groups, or of all contacts, by their ids.
    public function all($are_groups)
    {
        return array_column(array_filter($this->notes(), fn ($note) => isset($note['group']) === $are_groups), null, 'id');
    }

    public function find($is_group, $id)
    {
        return $this->all($is_group)[$id] ?? throw new roost_failure('Another device has deleted it.');
    }

    public function read($note)
    {
        return new roost_card($note['group'] ?? roost_cache::query('SELECT vcard FROM {contacts} WHERE contact_id = ?', $note['id'])->fetchAll(PDO::FETCH_COLUMN)[0]);
    }

    // Store CARD in place of the one with NOTE, or as a new one. Returns the id of its row.
    public function write(roost_card $card, $note = null)
    {
        if ($card->uid() === '') {
            $card->set('UID', roost_card::make_uid(random_bytes(16)));
        }
        $name = $note['name'] ?? roost_card::make_uid(random_bytes(16)) . '.vcf';
        $etag = $this->dav->put($this->path, $name, $note['etag'] ?? null, $card->set('REV', gmdate('Y-m-d\TH:i:s\Z'))->text());

        return $this->atomically(function () use ($name, $etag, $card) {
            $this->cache->set_note('card.' . sha1($name), null);
            $id = $this->cache_card($name, $etag, $card);
            $this->cache_members($card->is_group() ? [$this->notes[$name]] : []);
            return $id;
        });
    }

    public function delete($note)
    {
        $this->dav->delete($this->path, $note['name']);
        $this->atomically(fn () => $this->uncache($note['name']));
    }

    public function has_uid($uid)
    {
        return in_array($uid, array_column($this->notes(), 'uid'), true);
    }

    // roost_merge uses these two.
    public function cards()
    {
        return array_map([$this, 'read'], array_column($this->refresh()->notes(), null, 'uid'));
    }

    public function store($cards)
    {
        $notes = array_column($this->notes(), null, 'uid');

        foreach ($cards as $uid => $card) {
            $this->write($card, $notes[$uid] ?? null);
        }
    }
}
