<?php
// From `roost setup --webmail`: Roundcube's own address book, whose changes go to Roost. It reads as it always does.

class roost_contacts extends rcube_contacts
{
    // Roost's bin keeps deleted contacts.
    public $undelete = false;

    public function __construct(private roost_data $data)
    {
        parent::__construct(rcube::get_instance()->get_dbh(), rcube::get_instance()->get_user_id());
    }

    // The hook contact_form. Roundcube would turn a type that its form does not offer, such as a phone's label, into "home".
    public static function offer_types($args)
    {
        $columns = &rcmail_action_contacts_index::$CONTACT_COLTYPES;

        foreach (array_keys((array) $args['record']) as $key) {
            [$field, $type] = explode(':', "$key:");
            if ($type !== '' && !in_array($type, $columns[$field]['subtypes'] ?? [$type])) {
                $columns[$field]['subtypes'][] = $type;
            }
        }
        return $args;
    }

    // Returns the result of CHANGE, or false. Roundcube's import ignores some results, so the failure is also shown here.
    private function change(callable $change)
    {
        $this->cache = $this->result = null;
        try {
            return $change($this->data->book()->refresh());
        } catch (roost_failure $failure) {
            $this->set_error(self::ERROR_SAVING, $message = roost_data::describe('errorsaving', $failure));
            rcmail::get_instance()->output->show_message($message, 'error');
            return false;
        }
    }

    private static function select($notes, $ids)
    {
        return array_intersect_key($notes, array_flip(is_array($ids) ? $ids : explode(self::SEPARATOR, $ids)));
    }

    private static function delete_cards(roost_book $book, $notes)
    {
        return count(array_map([$book, 'delete'], $notes));
    }

    private function free_group_name($name, $own_id = null)
    {
        $taken = array_diff_key(array_column($this->list_groups(), 'name', 'ID'), [(int) $own_id => 0]);

        for ($i = 2, $free = $name; in_array($free, $taken, true); $i++) {
            $free = "$name $i";
        }
        return $free;
    }

    // An import gives the complete card.
    public function insert($save_data, $check = false)
    {
        return $this->change(function ($book) use ($save_data, $check) {
            $card = empty($save_data['vcard']) ? roost_card::from_fields($save_data) : new roost_card($save_data['vcard']);

            if ($check && array_filter($card->emails(), fn ($email) => $this->search('email', $email, self::SEARCH_STRICT, false)->count)) {
                return false;
            }
            return $book->write($book->has_uid($card->uid()) ? $card->set('UID', '') : $card);
        });
    }

    public function update($id, $save_cols)
    {
        return $this->change(function ($book) use ($id, $save_cols) {
            $note = $book->find(false, $id);

            return (bool) $book->write($book->read($note)->edit($save_cols), $note);
        });
    }

    public function delete($ids, $force = true)
    {
        return $this->change(fn ($book) => self::delete_cards($book, self::select($book->all(false), $ids)));
    }

    public function delete_all($with_groups = false)
    {
        return $this->change(fn ($book) => self::delete_cards($book, [...$book->all(false), ...($with_groups ? $book->all(true) : [])]));
    }

    public function create_group($name)
    {
        return $this->change(function ($book) use ($name) {
            $name = $this->free_group_name($name);

            return ['id' => $book->write(roost_card::new_group($name)), 'name' => $name];
        });
    }

    public function delete_group($gid)
    {
        return $this->change(fn ($book) => (bool) self::delete_cards($book, [$book->find(true, $gid)]));
    }

    public function rename_group($gid, $name, &$new_gid)
    {
        return $this->change(function ($book) use ($gid, $name) {
            $note = $book->find(true, $gid);

            $book->write($book->read($note)->rename($name = $this->free_group_name($name, $gid)), $note);
            return $name;
        });
    }

    // METHOD is that of roost_card. A card needs a UID to be a member, and gets one when it is written.
    private function change_members($method, $group_id, $ids)
    {
        return $this->change(function ($book) use ($method, $group_id, $ids) {
            $group = $book->read($note = $book->find(true, $group_id));

            foreach (self::select($book->all(false), $ids) as $member) {
                if ($member['uid'] === '') {
                    $book->write($book->read($member), $member);
                }
            }
            if ($count = $group->$method(array_column(self::select($book->all(false), $ids), 'uid'))) {
                $book->write($group, $note);
            }
            return $count;
        });
    }

    public function add_to_group($group_id, $ids)
    {
        return $this->change_members('add_members', $group_id, $ids);
    }

    public function remove_from_group($group_id, $ids)
    {
        return $this->change_members('remove_members', $group_id, $ids);
    }
}
