/* ops_salvage.c - one item of a lost suffix, done at the master: as far as nothing stands in the way.
 *
 * Each item is looked at within the turn, so that what it is compared with does not change meanwhile. What was done is
 * noted by a SALVAGED entry behind the entries that did it: a second time it is not done again. Where a crash has torn
 * the two apart the second time finds it so already; but for a mailbox that was made again, whose name is then taken:
 * it is kept. */
#include <string.h>

#include "imap_flags.h"
#include "dav_records.h"
#include "index.h"
#include "index_attribute.h"
#include "index_keywords.h"
#include "index_quota.h"
#include "intent_row.h"
#include "names.h"
#include "ops_keywords.h"
#include "ops_mailbox.h"
#include "quota.h"

static enum store_result find_mark(struct store_turn *turn, struct bytes key, uint64_t *value_r)
{
	return result_of_kv(index_salvaged(turn->txn, key, value_r));
}

static enum store_result mark(struct store_turn *turn, struct bytes key, uint64_t value)
{
	struct entry e = { .type = ENTRY_SALVAGED, .salvaged.key = key, .salvaged.value = value };

	return turn_entry(turn, &e);
}

/* The mailbox here that the item is about. NO_MAILBOX with *was_made_r: it was made again, and deleted since. */
static enum store_result find_target(struct store_turn *turn, const struct salvage_item *item, struct arena *a,
                                     struct mailbox *m_r, bool *was_made_r)
{
	uint8_t key[SALVAGED_KEY_MAX];
	uint64_t id = item->mailbox;
	enum kv_result r = item->mailbox_epoch == 0 ? index_mailbox(turn->txn, id, m_r) : KV_NOT_FOUND;

	*was_made_r = false;
	if (r == KV_NOT_FOUND) {
		enum store_result result = find_mark(turn, salvage_mailbox_key(item, key), &id);

		if (result != STORE_OK)
			return result;
		*was_made_r = true;
		r = index_mailbox(turn->txn, id, m_r);
	}
	if (r == KV_OK) {
		m_r->name = arena_copy(a, m_r->name);
		m_r->acl = arena_copy(a, m_r->acl);
	}
	return result_of_kv(r);
}

static enum store_result end(struct intent_answer *out, enum salvage_outcome outcome)
{
	out->salvage = outcome;
	return STORE_OK;
}

static bool is_refusal(enum store_result result)
{
	return result == STORE_BAD || result == STORE_LIMIT || result == STORE_OVER_QUOTA;
}

/* Make the item's mailbox, or take the one that has its name where an operator wants that. */
static enum store_result make_target(struct store_turn *turn, const struct intent_salvage *in, struct arena *a,
                                     struct mailbox *m_r, struct intent_answer *out)
{
	const struct salvage_item *item = in->item;
	const struct intent_create create = { .name = item->name, .acl = item->acl, .partition = item->partition };
	const bool is_outbox = bytes_equal_str(item->name, OUTBOX_NAME); /* the directory does not know it */
	uint8_t key[SALVAGED_KEY_MAX];
	struct intent_answer made = { 0 };
	enum store_result result = find_mailbox(turn, item->name, m_r);

	if (result == STORE_OK && !in->is_forced && !is_outbox)
		return end(out, SALVAGE_NAME_TAKEN);
	if (result == STORE_NO_MAILBOX) {
		if (!in->has_name && !is_outbox)
			return end(out, SALVAGE_NEEDS_NAME);
		result = intent_run(turn, &(struct intent){ .op = INTENT_CREATE, .create = create }, a, &made);
		if (is_refusal(result))
			return end(out, SALVAGE_REFUSED);
		if (result == STORE_OK)
			result = find_mailbox(turn, item->name, m_r);
		out->new_name = is_outbox ? BYTES_NONE : item->name;
		out->new_acl = item->acl;
	}
	if (result != STORE_OK)
		return result;
	m_r->name = arena_copy(a, m_r->name);
	out->salvage = SALVAGE_MERGED;
	return mark(turn, salvage_mailbox_key(item, key), m_r->id);
}

static enum store_result do_mailbox(struct store_turn *turn, const struct intent_salvage *in, struct arena *a,
                                    struct intent_answer *out)
{
	struct mailbox m;
	bool was_made;
	enum store_result result = find_target(turn, in->item, a, &m, &was_made);

	if (result == STORE_OK || (result == STORE_NO_MAILBOX && was_made))
		return end(out, SALVAGE_MERGED);
	return result == STORE_NO_MAILBOX ? make_target(turn, in, a, &m, out) : result;
}

static enum store_result do_message(struct store_turn *turn, const struct intent_salvage *in, struct arena *a,
                                    struct intent_answer *out)
{
	const struct salvage_item *item = in->item;
	uint8_t key[SALVAGED_KEY_MAX];
	struct buffer op_id = { 0 };
	struct append_target t = { .flags = item->flags,
		                   .keywords = item->keywords,
		                   .keyword_count = item->keyword_count,
		                   .internaldate = item->internaldate,
		                   .quota = QUOTA_CHECK_NONE };
	struct intent_append append = { &t, 1, item->op_id, item->body, item->structure, BYTES_NONE };
	struct intent_answer appended = { 0 };
	struct mailbox m;
	bool was_made;
	enum store_result result = find_target(turn, item, a, &m, &was_made);

	if (result == STORE_NO_MAILBOX) {
		if ((was_made || item->mailbox_epoch != 0) && !in->is_forced)
			return end(out, SALVAGE_NO_MAILBOX);
		result = make_target(turn, in, a, &m, out);
		if (result == STORE_OK && out->salvage != SALVAGE_MERGED)
			return STORE_OK;
	}
	if (result != STORE_OK)
		return result;
	salvage_item_delivery_id(item, &op_id);
	append.op_id = buffer_bytes(&op_id);
	t.mailbox = m.name;
	result = intent_run(turn, &(struct intent){ .op = INTENT_APPEND, .append = append }, a, &appended);
	buffer_fini(&op_id);
	if (result == STORE_OK)
		result = t.result;
	out->mailbox = m.id;
	if (is_refusal(result))
		return end(out, SALVAGE_REFUSED);
	out->salvage = SALVAGE_MERGED;
	out->uidvalidity = appended.uidvalidity;
	out->new_uids = appended.new_uids;
	out->new_uid_count = t.was_done ? 0 : appended.new_uid_count;
	return result == STORE_OK ? mark(turn, salvage_item_key(item, key), t.uid) : result;
}

static bool has_word(const struct bytes *words, size_t count, struct bytes word)
{
	for (size_t i = 0; i < count; i++) {
		if (bytes_equal_nocase(words[i], word))
			return true;
	}
	return false;
}

static enum store_result do_flags(struct store_turn *turn, const struct intent_salvage *in, struct arena *a,
                                  struct intent_answer *out)
{
	const struct salvage_item *item = in->item;
	const struct uid_range uid = { item->uid, item->uid };
	struct bytes *words = arena_array(a, KEYWORD_SLOTS + item->keyword_count, sizeof(*words));
	struct intent_store want = { .uids = &uid, .uid_count = 1, .how = INTENT_FLAGS_REPLACE, .keywords = words };
	struct intent_answer stored = { 0 };
	struct keyword_walk walk;
	struct bytes name;
	struct message msg;
	struct mailbox m;
	bool was_made, is_so;
	enum store_result result = find_target(turn, item, a, &m, &was_made);

	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX ? end(out, SALVAGE_NO_MAILBOX) : result;
	/* In one that was made again no message has the UID it had. */
	result = was_made ? STORE_NO_MAILBOX : result_of_kv(index_message(turn->txn, m.id, item->uid, &msg));
	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX ? end(out, SALVAGE_NO_MESSAGE) : result;
	want.mailbox = m.id;
	want.flags = (msg.flags | item->flags) & ~(uint32_t)item->taken_flags;
	is_so = want.flags == msg.flags;
	for (keyword_walk_begin(index_keywords(turn->txn, &m), msg.keywords, &walk); keyword_walk_next(&walk, &name);) {
		if (has_word(item->taken_keywords, item->taken_count, name))
			is_so = false;
		else
			words[want.keyword_count++] = arena_copy(a, name);
	}
	for (size_t i = 0; i < item->keyword_count; i++) {
		if (has_word(words, want.keyword_count, item->keywords[i]))
			continue;
		is_so = false;
		words[want.keyword_count++] = item->keywords[i];
	}
	if (!is_so && msg.modseq != item->modseq && !in->is_forced)
		return end(out, SALVAGE_CHANGED);
	out->mailbox = m.id;
	result = is_so ? STORE_OK : intent_run(turn, &(struct intent){ .op = INTENT_STORE, .store = want }, a, &stored);
	if (is_refusal(result))
		return end(out, SALVAGE_REFUSED);
	out->salvage = SALVAGE_MERGED;
	return result;
}

/* The next removal from the collection M may lack a tombstone, so all earlier sync tokens become invalid. */
static enum store_result raise_token_floor(struct store_turn *turn, const struct mailbox *m, struct arena *a)
{
	const char *next = arena_printf(a, "%llu", (unsigned long long)m->highestmodseq + 1);
	const struct attribute_change floor = { .user = BYTES_LIT(COLLECTION_USER),
		                                .name = BYTES_LIT(DAV_FLOOR),
		                                .value = bytes_of(next),
		                                .is_set = true };
	struct intent set = {
		.op = INTENT_ATTRIBUTE,
		.attribute = { .mailbox = m->id, .is_of_mailbox = true, .changes = { .at = &floor, .count = 1 } }
	};
	struct intent_answer ignored = { 0 };

	return intent_run(turn, &set, a, &ignored);
}

static enum store_result do_expunge(struct store_turn *turn, const struct intent_salvage *in, struct arena *a,
                                    struct intent_answer *out)
{
	const struct salvage_item *item = in->item;
	const struct uid_range uid = { item->uid, item->uid };
	struct intent_expunge want = { .uids = &uid, .uid_count = 1 };
	struct intent_answer gone = { 0 };
	struct message msg;
	struct mailbox m;
	bool was_made;
	enum store_result result = find_target(turn, item, a, &m, &was_made);

	if (result == STORE_OK)
		result = was_made ? STORE_NO_MAILBOX : result_of_kv(index_message(turn->txn, m.id, item->uid, &msg));
	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX ? end(out, SALVAGE_MERGED) : result;
	if (!in->is_forced)
		return end(out, SALVAGE_IS_REMOVAL);
	if (dav_holds_resources(m.acl) && (result = raise_token_floor(turn, &m, a)) != STORE_OK)
		return result;
	out->mailbox = want.mailbox = m.id;
	out->salvage = SALVAGE_MERGED;
	result = intent_run(turn, &(struct intent){ .op = INTENT_EXPUNGE, .expunge = want }, a, &gone);
	out->uids = gone.uids;
	out->uid_count = gone.uid_count;
	return result;
}

/* The mailbox may have received mail since the other history removed it, so it is kept for `roost undelete`. */
static enum store_result keep_as_deleted(struct store_turn *turn, const struct mailbox *m, struct arena *a,
                                         struct intent_answer *out)
{
	struct intent aside = { .op = INTENT_SET_ASIDE, .set_aside = { &m->name, 1, false } };
	struct intent_answer ignored = { 0 };

	out->mailbox = m->id;
	out->salvage = SALVAGE_MERGED;
	if (names_is_deleted(m->name, NULL, NULL))
		return STORE_OK;
	out->gone_name = m->name;
	return intent_run(turn, &aside, a, &ignored);
}

static enum store_result do_rename(struct store_turn *turn, const struct intent_salvage *in, struct arena *a,
                                   struct intent_answer *out)
{
	const struct salvage_item *item = in->item;
	struct intent_answer renamed = { 0 };
	struct rename_pair pair = { .to = item->name };
	const struct intent_rename want = { .pairs = &pair, .count = 1 };
	const bool is_deletion = names_is_deleted(item->name, NULL, NULL); /* of a mailbox that is kept */
	struct mailbox m, other;
	bool was_made;
	enum store_result result = find_target(turn, item, a, &m, &was_made);

	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX ? end(out, SALVAGE_NO_MAILBOX) : result;
	if (bytes_equal(m.name, item->name))
		return end(out, SALVAGE_MERGED);
	if (!bytes_equal(m.name, item->from) && !in->is_forced)
		return end(out, SALVAGE_CHANGED);
	if (is_deletion && !in->is_forced)
		return end(out, SALVAGE_IS_REMOVAL);
	if (is_deletion) /* as of now: under the name of an old deletion or of a move it would be purged */
		return keep_as_deleted(turn, &m, a, out);
	result = find_mailbox(turn, item->name, &other);
	if (result != STORE_NO_MAILBOX)
		return result == STORE_OK ? end(out, SALVAGE_NAME_TAKEN) : result;
	if (!in->has_name)
		return end(out, SALVAGE_NEEDS_NAME);
	pair.from = m.name;
	result = intent_run(turn, &(struct intent){ .op = INTENT_RENAME, .rename = want }, a, &renamed);
	if (is_refusal(result))
		return end(out, SALVAGE_REFUSED);
	out->mailbox = m.id;
	out->gone_name = m.name;
	out->new_name = item->name;
	out->new_acl = m.acl;
	out->salvage = SALVAGE_MERGED;
	return result;
}

static enum store_result do_acl(struct store_turn *turn, const struct intent_salvage *in, struct arena *a,
                                struct intent_answer *out)
{
	const struct salvage_item *item = in->item;
	struct intent_answer set = { 0 };
	struct intent_set_acl want = { .new_acl = item->acl };
	struct mailbox m;
	bool was_made;
	enum store_result result = find_target(turn, item, a, &m, &was_made);

	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX ? end(out, SALVAGE_NO_MAILBOX) : result;
	if (bytes_equal(m.acl, item->acl))
		return end(out, SALVAGE_MERGED);
	if (!bytes_equal(m.acl, item->from) && !in->is_forced)
		return end(out, SALVAGE_CHANGED);
	want.name = m.name;
	want.old_acl = m.acl;
	result = intent_run(turn, &(struct intent){ .op = INTENT_SET_ACL, .set_acl = want }, a, &set);
	if (is_refusal(result))
		return end(out, SALVAGE_REFUSED);
	out->mailbox = m.id;
	out->new_name = m.name;
	out->new_acl = item->acl;
	out->salvage = SALVAGE_MERGED;
	return result;
}

static enum store_result do_delete(struct store_turn *turn, const struct intent_salvage *in, struct arena *a,
                                   struct intent_answer *out)
{
	struct intent_answer gone = { 0 };
	struct intent_delete want = { 0 };
	struct mailbox m;
	bool was_made;
	enum store_result result = find_target(turn, in->item, a, &m, &was_made);

	if (result != STORE_OK || was_made)
		return result == STORE_OK || result == STORE_NO_MAILBOX ? end(out, SALVAGE_MERGED) : result;
	if (!in->is_forced)
		return end(out, SALVAGE_IS_REMOVAL);
	if (turn->expunge_delay > 0 && store_format_level(turn->store) >= STORE_LEVEL_SET_ASIDE)
		return keep_as_deleted(turn, &m, a, out);
	want.name = out->gone_name = m.name;
	out->mailbox = m.id;
	out->salvage = SALVAGE_MERGED;
	result = intent_run(turn, &(struct intent){ .op = INTENT_DELETE, .delete = want }, a, &gone);
	return result == STORE_OK && gone.is_partial ? STORE_NO_SPACE : result;
}

static enum store_result do_subscribe(struct store_turn *turn, const struct intent_salvage *in, struct arena *a,
                                      struct intent_answer *out)
{
	struct intent subscribe = { .op = in->item->is_on ? INTENT_SUBSCRIBE : INTENT_UNSUBSCRIBE,
		                    .subscribe = { in->item->user, in->item->name } };
	struct intent_answer ignored = { 0 };
	enum store_result result = intent_run(turn, &subscribe, a, &ignored);

	if (is_refusal(result))
		return end(out, SALVAGE_REFUSED);
	out->salvage = SALVAGE_MERGED;
	return result;
}

/* Limits as the item has them; none where there is no root. False: malformed. */
static bool read_limits(struct bytes text, struct quota_limits *l_r, bool *is_root_r)
{
	struct cursor c = cursor_of(text);

	*l_r = (struct quota_limits){ 0 };
	*is_root_r = text.n > 0;
	return text.n == 0 || (quota_limits_read(&c, l_r) && cursor_at_end(&c));
}

static enum store_result do_quota(struct store_turn *turn, const struct intent_salvage *in, struct arena *a,
                                  struct intent_answer *out)
{
	struct intent_set_quota want = { .name = in->item->name };
	struct intent_answer ignored = { 0 };
	struct quota_limits before;
	struct quota q = { 0 };
	bool was_root, is_wanted;
	enum kv_result r = index_quota(turn->txn, in->item->name, &q);
	enum store_result result;

	if (r == KV_FAILED)
		return STORE_FAILED;
	if (!read_limits(in->item->from, &before, &was_root) || !read_limits(in->item->acl, &want.limits, &is_wanted) ||
	    !is_wanted)
		return end(out, SALVAGE_REFUSED);
	if (r == KV_OK && quota_limits_equal(&q.limits, &want.limits))
		return end(out, SALVAGE_MERGED);
	if ((was_root != (r == KV_OK) || (was_root && !quota_limits_equal(&q.limits, &before))) && !in->is_forced)
		return end(out, SALVAGE_CHANGED);
	result = intent_run(turn, &(struct intent){ .op = INTENT_SET_QUOTA, .set_quota = want }, a, &ignored);
	if (result == STORE_NO_MAILBOX)
		return end(out, SALVAGE_NO_MAILBOX);
	if (result == STORE_BAD)
		return end(out, SALVAGE_REFUSED);
	out->salvage = SALVAGE_MERGED;
	return result;
}

/* The message here that an attribute's item is about. NO_MAILBOX: it is not here. */
static enum store_result find_message_of(struct store_turn *turn, const struct salvage_item *item,
                                         const struct mailbox *m, bool was_made, uint32_t *uid_r)
{
	uint64_t uid = item->uid;
	struct message msg;
	enum store_result result = STORE_OK;

	if (item->op_id.n > 0)
		result = find_mark(turn, item->op_id, &uid);
	else if (was_made)
		result = STORE_NO_MAILBOX;
	if (result == STORE_OK && uid > UINT32_MAX)
		result = STORE_NO_MAILBOX;
	*uid_r = (uint32_t)uid;
	return result == STORE_OK ? result_of_kv(index_message(turn->txn, m->id, *uid_r, &msg)) : result;
}

/* An item of SALVAGE_SEEN. */
static enum store_result set_seen(struct store_turn *turn, const struct salvage_item *item, mailbox_id_t mailbox,
                                  uint32_t uid, struct arena *a, struct intent_answer *out)
{
	const struct uid_range uids = { uid, uid };
	const struct intent_store want = { .mailbox = mailbox,
		                           .uids = &uids,
		                           .uid_count = 1,
		                           .how = item->is_on ? INTENT_FLAGS_ADD : INTENT_FLAGS_TAKE,
		                           .flags = IMAP_FLAG_SEEN,
		                           .reader = item->user };
	struct intent_answer stored = { 0 };

	out->mailbox = mailbox;
	out->salvage = SALVAGE_MERGED;
	return intent_run(turn, &(struct intent){ .op = INTENT_STORE, .store = want }, a, &stored);
}

static enum store_result set_attribute(struct store_turn *turn, const struct intent_salvage *in, mailbox_id_t mailbox,
                                       uint32_t uid, struct bytes name, struct arena *a, struct intent_answer *out)
{
	const struct salvage_item *item = in->item;
	const struct attribute of = { .uid = uid, .user = item->user, .name = item->from };
	const struct attribute_change change = {
		.user = item->user, .name = item->from, .value = item->body, .is_set = item->is_on
	};
	const struct uid_range uids = { uid, uid };
	struct intent_attribute want = { .name = name, .changes = { .at = &change, .count = 1 } };
	struct intent_answer set = { 0 };
	struct bytes now;
	enum kv_result r = index_attribute(turn->txn, mailbox, &of, &now);
	enum store_result result;

	if (r == KV_FAILED)
		return STORE_FAILED;
	if (item->is_on ? r == KV_OK && bytes_equal(now, item->body) : r == KV_NOT_FOUND)
		return end(out, SALVAGE_MERGED);
	if ((r == KV_OK ? salvage_value_hash(now) : 0) != item->modseq && !in->is_forced)
		return end(out, SALVAGE_CHANGED);
	if (uid > 0) {
		want.mailbox = mailbox;
		want.uids = &uids;
		want.uid_count = 1;
	}
	result = intent_run(turn, &(struct intent){ .op = INTENT_ATTRIBUTE, .attribute = want }, a, &set);
	out->mailbox = mailbox;
	if (result == STORE_LIMIT || result == STORE_BAD || result == STORE_CONFLICT)
		return end(out, SALVAGE_REFUSED);
	out->salvage = SALVAGE_MERGED;
	return result;
}

static enum store_result do_attribute(struct store_turn *turn, const struct intent_salvage *in, struct arena *a,
                                      struct intent_answer *out)
{
	const struct salvage_item *item = in->item;
	struct mailbox m = { 0 };
	bool was_made = false;
	uint32_t uid = 0;
	enum store_result result = STORE_OK;

	if (item->mailbox != 0)
		result = find_target(turn, item, a, &m, &was_made);
	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX ? end(out, SALVAGE_NO_MAILBOX) : result;
	if (item->uid > 0)
		result = find_message_of(turn, item, &m, was_made, &uid);
	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX ? end(out, SALVAGE_NO_MESSAGE) : result;
	if (uid > 0 && bytes_equal_str(item->from, SALVAGE_SEEN))
		return set_seen(turn, item, m.id, uid, a, out);
	return set_attribute(turn, in, m.id, uid, m.name, a, out);
}

static enum store_result do_item(struct store_turn *turn, const struct intent_salvage *in, struct arena *a,
                                 struct intent_answer *out)
{
	switch (in->item->kind) {
	case SALVAGE_MAILBOX:
		return do_mailbox(turn, in, a, out);
	case SALVAGE_RENAME:
		return do_rename(turn, in, a, out);
	case SALVAGE_ACL:
		return do_acl(turn, in, a, out);
	case SALVAGE_MESSAGE:
		return do_message(turn, in, a, out);
	case SALVAGE_FLAGS:
		return do_flags(turn, in, a, out);
	case SALVAGE_SUBSCRIBE:
		return do_subscribe(turn, in, a, out);
	case SALVAGE_EXPUNGE:
		return do_expunge(turn, in, a, out);
	case SALVAGE_DELETE:
		return do_delete(turn, in, a, out);
	case SALVAGE_ATTRIBUTE:
		return do_attribute(turn, in, a, out);
	case SALVAGE_QUOTA:
		return do_quota(turn, in, a, out);
	}
	return STORE_BAD;
}

static enum store_result run_salvage(struct store_turn *turn, struct intent *intent, struct arena *a,
                                     struct intent_answer *out)
{
	const struct intent_salvage *in = &intent->salvage;
	const struct salvage_item *item = in->item;
	bool has_mark = item->kind == SALVAGE_MAILBOX || item->kind == SALVAGE_MESSAGE; /* of its own */
	size_t before = turn->count;
	uint8_t key[SALVAGED_KEY_MAX];
	uint64_t ignored;
	enum store_result result = STORE_NO_MAILBOX;

	if (item->kind != SALVAGE_MAILBOX)
		result = find_mark(turn, salvage_item_key(item, key), &ignored);
	if (result == STORE_OK)
		return end(out, SALVAGE_MERGED);
	if (result == STORE_NO_MAILBOX)
		result = do_item(turn, in, a, out);
	if (result == STORE_OK && out->salvage == SALVAGE_MERGED && turn->count > before && !has_mark)
		result = mark(turn, salvage_item_key(item, key), 0);
	return result;
}

static uint64_t cost_of_salvage(const struct intent *in)
{
	const struct salvage_item *item = in->salvage.item;

	return item->body.n + item->body.n / ENTRY_BLOCK * 8 + item->structure.n + item->acl.n + 4096 + KEYWORDS_COST +
	       keywords_cost_of_names(item->keywords, item->keyword_count);
}

static void effects_of_salvage(const struct intent *in, const struct intent_answer *answer,
                               const struct effect_sink *to)
{
	const struct salvage_item *item = in->salvage.item;
	struct intent_effect effect = { .mailbox = answer->mailbox, .is_salvaged = true };

	if (item->kind == SALVAGE_MESSAGE && answer->new_uid_count > 0) {
		effect.kind = EFFECT_ADDED;
		effect.name = item->name;
		effect.body = item->body;
		effect.uid = answer->new_uids[0].first;
	} else if (item->kind == SALVAGE_EXPUNGE && answer->uid_count > 0) {
		effect.kind = EFFECT_EXPUNGED;
	} else if (answer->gone_name.n > 0) {
		effect.kind = answer->new_name.n > 0 ? EFFECT_RENAMED : EFFECT_DELETED;
		effect.target = item->name;
	} else {
		return;
	}
	effect_report(to, effect);
}

const struct intent_row intent_salvage = { INTENT_GROWS, cost_of_salvage,    run_salvage, ROUTE_NAMED,
	                                   NULL,         effects_of_salvage, NULL };
