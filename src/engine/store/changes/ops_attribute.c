/* ops_attribute.c - intents about attributes: what is so already is left out, so that a modseq means a change. */
#include "ops_attribute.h"

#include <string.h>

#include "arena_grow.h"
#include "index.h"
#include "index_attribute.h"
#include "index_grants.h"
#include "intent_row.h"
#include "map.h"
#include "ops_limit.h"
#include "ops_mailbox.h"
#include "ops_message.h"
#include "store_records.h"

/* A longer entry would hold the writer and the followers for too long. */
#define ROWS_BYTES_MAX (16u << 20)
/* Of an INBOX that is renamed, with those of its messages: intent_cost() reserves more. */
#define RENAMED_BYTES_MAX (4u << 20)

static enum store_result refuse_rows(struct store_turn *turn)
{
	return limit_reached(turn, "too many bytes of metadata or annotations in one command", NULL, ROWS_BYTES_MAX);
}

static enum store_result refuse_count(struct store_turn *turn, bool is_of_message, size_t max)
{
	return is_of_message ? limit_reached(turn, "too many annotations", LIMIT_ANNOTATION_ENTRIES, max)
	                     : limit_reached(turn, "too many metadata entries", LIMIT_METADATA_ENTRIES, max);
}

static enum store_result check_change(struct store_turn *turn, const struct attribute_change *c)
{
	if (c->name.n == 0 || c->name.n > ATTRIBUTE_NAME_MAX || bytes_find(c->name, '\0') < c->name.n ||
	    c->user.n > MAILBOX_NAME_MAX || bytes_find(c->user, '\0') < c->user.n)
		return STORE_BAD;
	if (c->user.n + c->name.n > ATTRIBUTE_USER_AND_NAME_MAX)
		return limit_reached(turn, "the names of entry and user are too long", NULL,
		                     ATTRIBUTE_USER_AND_NAME_MAX);
	if (c->is_set && c->value.n > ATTRIBUTE_VALUE_MAX)
		return limit_reached(turn, "the value is too long", NULL, ATTRIBUTE_VALUE_MAX);
	return STORE_OK;
}

uint64_t attributes_cost(const struct attribute_changes *c)
{
	uint64_t cost = 0;

	for (size_t i = 0; i < c->count; i++)
		cost += 17 + c->at[i].user.n + c->at[i].name.n + c->at[i].value.n;
	return cost;
}

enum store_result attributes_check_size(struct store_turn *turn, const struct attribute_changes *c)
{
	const size_t max = c->most == 0 ? ATTRIBUTES_MOST : c->most;

	/* IMAP gives a new mailbox one attribute at most, so the limit is named as that of a message. */
	if (c->count > max)
		return refuse_count(turn, true, max);
	return attributes_cost(c) <= ROWS_BYTES_MAX ? STORE_OK : refuse_rows(turn);
}

/* The first word of *rest, which is moved behind it; empty at the end. */
static struct bytes take_word(struct bytes *rest)
{
	struct bytes word;

	*rest = bytes_trim(*rest);
	word = bytes_sub(*rest, 0, bytes_find(*rest, ' '));
	*rest = bytes_from(*rest, word.n);
	return word;
}

static bool have_a_word_in_common(struct bytes a, struct bytes b)
{
	for (struct bytes x = take_word(&a); x.n > 0; x = take_word(&a)) {
		struct bytes rest = b;

		for (struct bytes y = take_word(&rest); y.n > 0; y = take_word(&rest)) {
			if (bytes_equal_nocase(x, y))
				return true;
		}
	}
	return false;
}

/* Whether mailbox ID, unless it is EXCEPT, has a word of C's value. */
static bool has_word(struct store_turn *turn, mailbox_id_t id, mailbox_id_t except, const struct attribute_change *c)
{
	const struct attribute of = { .user = c->user, .name = c->name };
	struct bytes has;

	return id != 0 && id != except && index_attribute(turn->txn, id, &of, &has) == KV_OK &&
	       have_a_word_in_common(has, c->value);
}

static enum store_result check_words(struct store_turn *turn, mailbox_id_t except, const struct attribute_change *c,
                                     struct arena *a, struct intent_answer *out)
{
	struct bytes root = c->words_unique_below;
	struct buffer below = { 0 };
	struct index_names names;
	mailbox_id_t id;

	if (index_name(turn->txn, root, &id) == KV_OK && has_word(turn, id, except, c)) {
		out->taken_by = arena_copy(a, root);
		return STORE_CONFLICT;
	}
	buffer_add(&below, root);
	buffer_add_u8(&below, '.');
	index_names_begin(turn->txn, buffer_bytes(&below), buffer_bytes(&below), NULL, &names);
	while (names.has_name && !has_word(turn, names.id, except, c))
		index_names_advance(&names);
	if (names.has_name)
		out->taken_by = arena_copy(a, names.name);
	index_names_end(&names);
	buffer_fini(&below);
	return out->taken_by.n > 0 ? STORE_CONFLICT : kv_has_failed(turn->txn) ? STORE_FAILED : STORE_OK;
}

enum store_result attributes_check(struct store_turn *turn, mailbox_id_t mailbox, const struct attribute_changes *in,
                                   struct arena *a, struct intent_answer *out)
{
	enum store_result result = STORE_OK;

	for (size_t i = 0; result == STORE_OK && i < in->count; i++) {
		const struct attribute_change *c = &in->at[i];

		out->at = i;
		result = check_change(turn, c);
		if (result == STORE_OK && c->words_unique_below.n > 0 && c->is_set && c->value.n > 0)
			result = check_words(turn, mailbox, c, a, out);
	}
	return result;
}

/* The rows of one entry. */
struct rows {
	struct store_turn *turn;
	const struct intent_attribute *in;
	struct arena *a;
	struct map last; /* user, NUL, name -> the last change of it */
	struct entry e;
	size_t cap;
	uint64_t bytes;
	struct metadata_growth growth;
	struct uid_list changed, refused;
	struct intent_answer *out;
	enum store_result result;
};

static struct bytes change_key(struct buffer *to, const struct attribute_change *c)
{
	buffer_clear(to);
	buffer_add(to, c->user);
	buffer_add_u8(to, '\0');
	buffer_add(to, c->name);
	return buffer_bytes(to);
}

static void note_last(struct rows *r)
{
	struct buffer key = { 0 };

	for (size_t i = 0; i < r->in->changes.count; i++)
		(void)map_put(&r->last, change_key(&key, &r->in->changes.at[i]),
		              (void *)(uintptr_t)&r->in->changes.at[i]);
	buffer_fini(&key);
}

static bool is_last(struct rows *r, const struct attribute_change *c)
{
	struct buffer key = { 0 };
	bool is = map_get(&r->last, change_key(&key, c)) == c;

	buffer_fini(&key);
	return is;
}

static bool add_row(struct rows *r, const struct attribute *of, bool is_set)
{
	r->bytes += 17 + of->user.n + of->name.n + of->value.n;
	if (r->bytes > ROWS_BYTES_MAX)
		return false;
	r->e.attributes = arena_grow(r->a, r->e.attributes, r->e.count, &r->cap, sizeof(*r->e.attributes));
	r->e.attributes[r->e.count++] = (struct entry_attribute){ *of, is_set };
	return true;
}

/* What the changes are for one mailbox or message. *added_r: attributes more (or less) that it has then, shared and the
 * user's. */
static enum store_result add_rows(struct rows *r, uint32_t uid, int64_t added_r[2],
                                  const struct attribute_change *newest_r[2])
{
	for (size_t i = 0; i < r->in->changes.count; i++) {
		const struct attribute_change *c = &r->in->changes.at[i];
		struct attribute of = { uid, c->user, c->name, BYTES_NONE };
		struct bytes was;
		enum kv_result found;

		r->out->at = i;
		if (!is_last(r, c))
			continue;
		found = index_attribute(r->turn->txn, r->e.mailbox, &of, &was);
		if (found == KV_FAILED)
			return STORE_FAILED;
		if (c->is_set ? found == KV_OK && (r->in->only_new || bytes_equal(was, c->value))
		              : found == KV_NOT_FOUND)
			continue;
		if (c->is_set) {
			of.value = c->value;
			limit_add_growth(&r->growth, c->user, (int64_t)index_usage_size(c->user, c->name, c->value));
		}
		if (found == KV_OK)
			limit_add_growth(&r->growth, c->user, -(int64_t)index_usage_size(c->user, c->name, was));
		if (found == KV_NOT_FOUND) {
			added_r[c->user.n > 0]++;
			newest_r[c->user.n > 0] = c;
		} else if (!c->is_set) {
			added_r[c->user.n > 0]--;
		}
		if (!add_row(r, &of, c->is_set))
			return refuse_rows(r->turn);
	}
	return STORE_OK;
}

static enum store_result rows_of(struct rows *r, uint32_t uid)
{
	size_t most = r->in->changes.most == 0 ? ATTRIBUTES_MOST : r->in->changes.most;
	const struct attribute_change *newest[2] = { NULL, NULL };
	int64_t added[2] = { 0, 0 };
	enum store_result result = add_rows(r, uid, added, newest);

	for (size_t k = 0; result == STORE_OK && k < 2; k++) {
		size_t count;

		if (newest[k] == NULL || record_rules_of(newest[k]->user)->is_limited == RECORD_NO)
			continue;
		r->out->at = (size_t)(newest[k] - r->in->changes.at);
		if (index_count_attributes(r->turn->txn, r->e.mailbox, uid, newest[k]->user, most, &count) != KV_OK)
			result = STORE_FAILED;
		else if (added[k] > 0 && (uint64_t)added[k] > most - count)
			result = refuse_count(r->turn, uid != 0, most);
	}
	return result;
}

static bool each_message(void *arg, const struct message *m)
{
	struct rows *r = arg;
	size_t before = r->e.count;

	if (r->in->is_conditional && m->modseq > r->in->unchanged_since) {
		uid_list_add(&r->refused, m->uid);
		return true;
	}
	r->result = rows_of(r, m->uid);
	if (r->e.count > before)
		uid_list_add(&r->changed, m->uid);
	return r->result == STORE_OK;
}

static enum store_result find_object(struct store_turn *turn, const struct intent_attribute *in, struct mailbox *m_r)
{
	if (in->mailbox > 0)
		return result_of_kv(index_mailbox(turn->txn, in->mailbox, m_r));
	return in->name.n > 0 ? find_mailbox(turn, in->name, m_r) : STORE_OK;
}

static enum store_result run_attribute(struct store_turn *turn, struct intent *intent, struct arena *a,
                                       struct intent_answer *out)
{
	const struct intent_attribute *in = &intent->attribute;
	struct rows r = { .turn = turn,
		          .in = in,
		          .a = a,
		          .e = { .type = ENTRY_ATTRIBUTE },
		          .changed = { .a = a },
		          .refused = { .a = a },
		          .out = out,
		          .result = STORE_OK };
	const bool is_of_messages = in->mailbox > 0 && !in->is_of_mailbox;
	struct mailbox m = { 0 };
	enum store_result result = find_object(turn, in, &m);

	if (result == STORE_OK)
		result = attributes_check(turn, m.id, &in->changes, a, out);
	if (result != STORE_OK)
		return result;
	out->mailbox = r.e.mailbox = m.id;
	out->uidvalidity = m.uidvalidity;
	out->modseq = m.highestmodseq;
	note_last(&r);
	if (!is_of_messages)
		r.result = rows_of(&r, 0);
	else if (!index_each(turn->txn, m.id, in->uids, in->uid_count, false, each_message, &r))
		r.result = STORE_FAILED;
	map_fini(&r.last);
	if (r.result == STORE_OK)
		r.result = limit_check_growth(turn, m.name, &r.growth);
	if (r.result != STORE_OK)
		return r.result;
	out->new_uids = r.refused.at;
	out->new_uid_count = r.refused.count;
	out->uids = r.changed.at;
	out->uid_count = r.changed.count;
	out->message_count = r.changed.uids;
	if (r.e.count == 0)
		return STORE_OK;
	if (is_of_messages)
		r.e.modseq = out->modseq = m.highestmodseq + 1;
	return turn_entry(turn, &r.e);
}

static void add_given(struct entry *e, size_t *cap, struct arena *a, uint32_t at, const struct attribute *of)
{
	if (e->given_count == *cap) {
		size_t more = *cap == 0 ? 16 : *cap * 2;
		struct entry_given *given = arena_array(a, more, sizeof(*given));

		if (e->given_count > 0)
			memcpy(given, e->given, e->given_count * sizeof(*given));
		e->given = given;
		*cap = more;
	}
	e->given[e->given_count++] = (struct entry_given){ at, arena_copy(a, of->user), arena_copy(a, of->name),
		                                           arena_copy(a, of->value) };
}

/* Whether attribute OF goes along with a copy that IN makes; IN may be NULL: all do. */
static bool goes_along(const struct intent_copy *in, const struct attribute *of)
{
	return in == NULL || (of->user.n == 0 ? !in->leaves_shared : bytes_equal(of->user, in->user));
}

enum store_result attributes_gather(struct store_turn *turn, const struct intent_copy *in, mailbox_id_t from,
                                    uint64_t most, struct arena *a, struct entry *e)
{
	struct index_scan scan;
	struct attribute of;
	uint64_t bytes = 0;
	size_t cap = 0;

	index_scan_mailbox_attributes(turn->txn, from, 1, &scan);
	/* Both are in the order of the sources' UIDs. */
	for (size_t i = 0; bytes <= most && i < e->count && index_next_attribute(&scan, &of);) {
		while (i < e->count && e->copy.copies[i].source < of.uid)
			i++;
		if (i == e->count || e->copy.copies[i].source > of.uid || !goes_along(in, &of))
			continue;
		bytes += 17 + index_usage_size(of.user, of.name, of.value);
		add_given(e, &cap, a, (uint32_t)i, &of);
	}
	index_scan_close(&scan);
	if (kv_has_failed(turn->txn))
		return STORE_FAILED;
	return bytes > most ? limit_reached(turn, "the messages have too many bytes of annotations for one command",
	                                    NULL, most)
	                    : STORE_OK;
}

enum store_result attributes_gather_own(struct store_turn *turn, mailbox_id_t from, struct arena *a, struct entry *e)
{
	struct index_scan scan;
	struct attribute of;
	uint64_t bytes = 0;
	size_t cap = 0;

	index_scan_mailbox_attributes(turn->txn, from, 0, &scan);
	while (bytes <= RENAMED_BYTES_MAX && index_next_attribute(&scan, &of)) {
		if (record_rules_of(of.user)->follows_renamed_inbox == RECORD_NO)
			continue;
		bytes += 17 + index_usage_size(of.user, of.name, of.value);
		if (of.uid == 0)
			add_given(e, &cap, a, 0, &of);
	}
	index_scan_close(&scan);
	if (kv_has_failed(turn->txn))
		return STORE_FAILED;
	return bytes > RENAMED_BYTES_MAX ? limit_reached(turn, "the INBOX has too many bytes of metadata to be renamed",
	                                                 NULL, RENAMED_BYTES_MAX)
	                                 : STORE_OK;
}

enum store_result attributes_check_new(struct store_turn *turn, const struct attribute_changes *in, struct arena *a)
{
	struct intent_answer ignored = { 0 };
	const enum store_result result = attributes_check_size(turn, in);

	return result == STORE_OK ? attributes_check(turn, 0, in, a, &ignored) : result;
}

void attributes_add_new(struct entry *e, uint32_t at, const struct attribute_changes *in)
{
	const struct intent_attribute as = { .changes = *in };
	struct rows r = { .in = &as };

	note_last(&r);
	for (size_t i = 0; i < in->count; i++) {
		const struct attribute_change *c = &in->at[i];

		if (c->is_set && is_last(&r, c))
			e->given[e->given_count++] = (struct entry_given){ at, c->user, c->name, c->value };
	}
	map_fini(&r.last);
}

static uint64_t cost_of_attribute(const struct intent *in)
{
	const struct intent_attribute *t = &in->attribute;

	return ((t->mailbox == 0 || t->is_of_mailbox) + intent_count_uids(t->uids, t->uid_count)) *
	       attributes_cost(&t->changes);
}

static void subjects_of_attribute(struct intent *in, const struct subject_sink *to)
{
	subject_name(to, SUBJECT_NAME, in->attribute.name);
	if (in->attribute.mailbox != 0)
		subject_id(to, &in->attribute.mailbox);
}

const struct intent_row intent_attribute = {
	INTENT_GROWS, cost_of_attribute, run_attribute, ROUTE_BY_SUBJECTS, subjects_of_attribute, NULL, NULL
};
