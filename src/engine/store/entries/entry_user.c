/* entry_user.c - USER: what the index keeps under a user's name gets another name, or goes. The entry names the places,
 * a mailbox or one of its messages each, so that applying it costs what is there and no search. What he has seen as a
 * reader is found in the few mailboxes that have readers.
 *
 * Lists of rights and subscriptions are not its business: they have entries of their own. */
#include <string.h>

#include "apply_private.h"
#include "entry_row.h"
#include "index_attribute.h"
#include "index_seen.h"
#include "intent_row.h"
#include "store_private.h"
#include "store_turn.h"

#define USER_LEVEL 2 /* of the journal's format, from which on members know this entry */

static void write_user(struct buffer *to, const struct entry *e)
{
	buffer_add_bytes32(to, e->user);
	buffer_add_bytes32(to, e->name);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++) {
		buffer_add_u64le(to, e->mailboxes[i]);
		buffer_add_u32le(to, e->uids[i]);
	}
}

static bool read_user(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	if (!cursor_bytes32(c, MAILBOX_NAME_MAX, &e->user) || !cursor_bytes32(c, MAILBOX_NAME_MAX, &e->name) ||
	    !entry_read_count(c, 8 + 4, e))
		return false;
	e->mailboxes = arena_array(a, e->count, sizeof(*e->mailboxes));
	e->uids = arena_array(a, e->count, sizeof(*e->uids));
	for (size_t i = 0; i < e->count; i++) {
		if (!cursor_u64le(c, &e->mailboxes[i]) || !cursor_u32le(c, &e->uids[i]))
			return false;
	}
	return true;
}

/* The shared attributes have the empty name: they are nobody's to give away. */
static bool check_user(const struct entry *e)
{
	return entry_is_name(e->user) && (e->name.n == 0 || entry_is_name(e->name)) && !bytes_equal(e->user, e->name);
}

/* Give the first attribute at KEY's place to E's new name, or remove it. NOT_FOUND: there is none. */
static enum kv_result move_attribute(struct kv_txn *t, const struct entry *e, mailbox_id_t mailbox, struct bytes prefix)
{
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(t, T_ATTRIBUTE, prefix, &key, &value);
	bool is_one = c != NULL && bytes_starts(key, prefix);
	struct buffer old_key = { 0 }, old_value = { 0 };
	struct attribute of;
	enum kv_result r = KV_NOT_FOUND;

	if (is_one) {
		/* What is lent ends with the first change. */
		buffer_add(&old_key, key);
		buffer_add(&old_value, value);
	}
	kv_cursor_end(&c);
	if (is_one) {
		r = index_decode_attribute(buffer_bytes(&old_key), buffer_bytes(&old_value), &of) ? KV_OK : KV_FAILED;
		if (r == KV_OK)
			r = index_del_counted(t, T_ATTRIBUTE, buffer_bytes(&old_key));
		of.user = e->name;
		/* A name so long that the attribute has no key under it: it goes, on every member. */
		if (r == KV_OK && e->name.n > 0 && entry_is_attribute(of.user, of.name))
			r = index_put_attribute(t, mailbox, &of, true);
	}
	buffer_fini(&old_key);
	buffer_fini(&old_value);
	return r == KV_NOT_FOUND && kv_has_failed(t) ? KV_FAILED : r;
}

static enum kv_result apply_user(struct kv_txn *t, const struct entry *e, struct arena *a,
                                 struct store_changes *changes)
{
	enum kv_result r = KV_OK;

	(void)a;
	for (size_t i = 0; r == KV_OK && i < e->count; i++) {
		uint8_t start[KV_KEY_MAX];
		struct bytes prefix = bytes_make(start, key_attributes(start, e->mailboxes[i], e->uids[i], e->user));

		while (prefix.n > 0 && (r = move_attribute(t, e, e->mailboxes[i], prefix)) == KV_OK)
			continue;
		if (r == KV_NOT_FOUND)
			r = KV_OK;
		changes_note(changes, e->mailboxes[i] == 0 ? STORE_CHANGE_OF_SERVER : e->mailboxes[i],
		             STORE_CHANGE_ATTRIBUTES);
	}
	return r == KV_OK ? index_rename_reader(t, e->user, e->name) : r;
}

const struct entry_row entry_user = {
	.write = write_user,
	.read = read_user,
	.check = check_user,
	.apply = apply_user,
	.index_bytes = ENTRY_RECORD_BYTES,
	/* A lost one is not done again from here: the next master looks for what is left under the name. */
	.salvage = NULL,
};

static enum store_result run_user(struct store *s, struct intent *intent, struct arena *a, struct intent_answer *out)
{
	const struct intent_user *in = &intent->user;
	struct entry e = { .type = ENTRY_USER, .user = in->from, .name = in->to, .count = in->count };

	(void)out;
	if (store_format_level(s) < USER_LEVEL)
		return STORE_CONFLICT;
	if (!check_user(&e))
		return STORE_BAD;
	if (in->spares_reader && index_is_reader(s->turn.txn, in->to))
		return STORE_OK;
	e.mailboxes = arena_array(a, in->count, sizeof(*e.mailboxes));
	e.uids = arena_array(a, in->count, sizeof(*e.uids));
	for (size_t i = 0; i < in->count; i++) {
		e.mailboxes[i] = in->places[i].mailbox;
		e.uids[i] = in->places[i].uid;
	}
	return in->count == 0 && !index_is_reader(s->turn.txn, in->from) ? STORE_OK : turn_entry(s, &e);
}

static uint64_t cost_of_user(const struct intent *in)
{
	return in->user.from.n + in->user.to.n + in->user.count * (8 + 4);
}

const struct intent_row intent_user = { INTENT_CHANGES, cost_of_user, run_user };
