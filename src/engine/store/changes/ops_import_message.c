/* ops_import_message.c - imported messages become ordinary entries, with the UIDs and modseqs of their source. */
#include "ops_body.h"
#include "ops_import.h"

#include "arena_grow.h"
#include "clock.h"
#include "index.h"
#include "index_attribute.h"
#include "ops_attribute.h"
#include "ops_keywords.h"
#include "ops_mailbox.h"
#include "ops_message.h"

#define NOT_IMPORTED "is mail that came here in another way"

enum store_result import_conflict(struct importing *w, uint32_t uid, const char *why)
{
	w->out->taken_by = bytes_of(uid == 0 ? why : arena_printf(w->a, "UID %u %s", uid, why));
	return STORE_CONFLICT;
}

static bool note_first_uid(void *arg, const struct message *m)
{
	*(uint32_t *)arg = m->uid;
	return false;
}

enum store_result import_check_own(struct importing *w, uint32_t last)
{
	const struct uid_range others = { w->last_uid + 1, last };
	uint32_t found = 0;

	if (w->is_live && others.first <= last && others.first < w->m.uidnext &&
	    !index_each(w->turn->txn, w->m.id, &others, 1, false, note_first_uid, &found))
		return STORE_FAILED;
	return found == 0 ? STORE_OK : import_conflict(w, found, NOT_IMPORTED);
}

/* Clients of a live mailbox would miss a change below the modseq that they know. */
static modseq_t imported_modseq(const struct importing *w, modseq_t modseq)
{
	return w->is_live && modseq <= w->m.highestmodseq ? w->m.highestmodseq + 1 : modseq;
}

static void add_left_out_keyword(struct buffer *rest, struct bytes name)
{
	buffer_add_u8(rest, ' ');
	buffer_add(rest, name);
}

/* Keywords that are invalid or exceed a limit are joined in *REST_R. */
static enum store_result import_keywords(struct importing *w, const struct import_message *p, uint64_t *value_r,
                                         struct bytes *rest_r)
{
	struct arena a = { 0 };
	struct keyword_set set = { 0 };
	struct buffer rest = { 0 };
	struct keyword_edit *ed;
	enum store_result result;

	*value_r = 0;
	*rest_r = BYTES_NONE;
	if (p->keyword_count == 0)
		return STORE_OK;
	ed = keyword_edit_begin(w->turn, w->m.id, &a);
	for (size_t i = 0; i < p->keyword_count; i++) {
		if (keyword_edit_try(ed, p->keywords[i], !p->is_expunged, &set) != STORE_OK)
			add_left_out_keyword(&rest, p->keywords[i]);
	}
	*value_r = keyword_edit_value(ed, &set);
	result = keyword_edit_finish(ed);
	arena_fini(&a);
	if (result == STORE_LIMIT) {
		*value_r = 0;
		buffer_clear(&rest);
		for (size_t i = 0; i < p->keyword_count; i++)
			add_left_out_keyword(&rest, p->keywords[i]);
		result = STORE_OK;
	}
	*rest_r = arena_copy(w->a, bytes_sub(buffer_bytes(&rest), 1, ATTRIBUTE_VALUE_MAX));
	w->out->at += rest.n > 0;
	buffer_fini(&rest);
	return result;
}

static int64_t not_after_now(int64_t time)
{
	const int64_t now = clock_wall_s();

	return time > now ? now : time;
}

static enum store_result import_new(struct importing *w, const struct import_message *p)
{
	struct entry_delivery d = {
		w->m.id, p->of.uid, imported_modseq(w, p->of.modseq), p->of.internaldate, (uint8_t)p->of.flags, 0
	};
	struct entry e = { .type = ENTRY_APPEND,
		           .body = p->body,
		           .append.structure = p->structure,
		           .count = 1,
		           .append.deliveries = &d };
	struct bytes rest;
	enum store_result result = import_keywords(w, p, &d.keywords, &rest);

	if (result != STORE_OK)
		return result;
	e.time = not_after_now(p->of.savedate);
	e.given = arena_array(w->a, p->attributes.count + 1, sizeof(*e.given));
	attributes_add_new(&e, 0, &p->attributes);
	if (rest.n > 0)
		e.given[e.given_count++] = (struct entry_given){ .name = BYTES_LIT(IMPORT_KEYWORDS), .value = rest };
	result = turn_message(w->turn, &e);
	w->out->message_count += result == STORE_OK;
	return result;
}

static void add_imported_value(struct importing *w, struct entry *e, size_t *cap, struct attribute of, bool is_set)
{
	e->attributes = arena_grow(w->a, e->attributes, e->count, cap, sizeof(*e->attributes));
	e->attributes[e->count++] = (struct entry_attribute){ of, is_set };
}

static void remove_old_values(struct importing *w, struct entry *e, size_t *cap, uint32_t uid)
{
	struct index_scan scan;
	struct attribute of;

	index_scan_attributes(w->turn->txn, w->m.id, uid, &scan);
	while (index_next_attribute(&scan, &of)) {
		if (!bytes_equal_str(of.name, IMPORT_OWN_UIDL))
			add_imported_value(w, e, cap,
			                   (struct attribute){ uid, arena_copy(w->a, of.user),
			                                       arena_copy(w->a, of.name), BYTES_NONE },
			                   false);
	}
	index_scan_close(&scan);
}

/* In a live mailbox annotations that the source does not name may be a user's, and stay. */
static enum store_result import_change(struct importing *w, const struct import_message *p, const struct message *old)
{
	struct entry_flag f = { old->uid, (uint8_t)p->of.flags, 0 };
	struct entry values = { .type = ENTRY_ATTRIBUTE,
		                .mailbox = w->m.id,
		                .modseq = imported_modseq(w, p->of.modseq) };
	struct entry flags = {
		.type = ENTRY_FLAGS, .mailbox = w->m.id, .modseq = values.modseq, .count = 1, .flags.changes = &f
	};
	struct bytes rest;
	size_t cap = 0;
	enum store_result result = import_keywords(w, p, &f.keywords, &rest);

	if (!w->is_live)
		remove_old_values(w, &values, &cap, f.uid);
	for (size_t i = 0; i < p->attributes.count; i++) {
		const struct attribute_change *c = &p->attributes.at[i];

		add_imported_value(w, &values, &cap, (struct attribute){ f.uid, c->user, c->name, c->value },
		                   c->is_set);
	}
	if (rest.n > 0)
		add_imported_value(w, &values, &cap,
		                   (struct attribute){ f.uid, BYTES_NONE, BYTES_LIT(IMPORT_KEYWORDS), rest }, true);
	if (result == STORE_OK && (f.flags != old->flags || f.keywords != old->keywords || p->of.modseq > old->modseq))
		result = turn_entry(w->turn, &flags);
	return result == STORE_OK && values.count > 0 ? turn_entry(w->turn, &values) : result;
}

static enum store_result import_expunge(struct importing *w, uint32_t uid, modseq_t modseq, int64_t time)
{
	struct entry e = { .type = ENTRY_RETAIN,
		           .mailbox = w->m.id,
		           .modseq = imported_modseq(w, modseq),
		           .count = 1,
		           .expunge.uids = &uid };

	e.expunge.kept_at = (uint64_t)not_after_now(time > 0 ? time : INT64_MAX);
	return turn_entry(w->turn, &e);
}

/* Above last_uid only its bytes prove that a message is of a batch that was cut short. */
static bool is_imported_as(struct importing *w, const struct import_message *p, const struct message *old)
{
	struct index_body b;

	if (p->has_body)
		return index_body(w->turn->txn, old->body, &b) == KV_OK && b.hash == entry_hash(p->body);
	return (old->uid <= w->last_uid || !w->is_live) && (p->is_expunged || old->size == p->of.size);
}

static enum store_result import_absent(struct importing *w, const struct import_message *p)
{
	const uint32_t uid = p->of.uid;
	enum store_result result;

	if (uid < w->m.uidnext) {
		const bool was_expunged_here = w->is_live && uid <= w->last_uid;

		return p->is_expunged || was_expunged_here ? STORE_OK : import_conflict(w, uid, "is used up here");
	}
	if (!p->has_body && !p->is_expunged)
		return import_conflict(w, uid, "is new, but its message was not sent");
	if (!p->has_body) {
		const modseq_t modseq = imported_modseq(w, p->of.modseq);

		w->numbers.import.gone[w->numbers.count++] = (struct entry_gone){ uid, modseq };
		w->numbers.modseq = modseq > w->numbers.modseq ? modseq : w->numbers.modseq;
		return STORE_OK;
	}
	result = import_new(w, p);
	return result == STORE_OK && p->is_expunged ? import_expunge(w, uid, p->of.modseq, p->changed) : result;
}

static enum store_result import_message(struct importing *w, const struct import_message *p)
{
	struct message old;
	enum store_result result = attributes_check_new(w->turn, &p->attributes, w->a);

	if (p->body.n > ENTRY_BODY_MAX || p->structure.n > STRUCTURE_MAX)
		return STORE_LIMIT;
	if (result == STORE_OK)
		result = result_of_kv(index_message(w->turn->txn, w->m.id, p->of.uid, &old));
	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX ? import_absent(w, p) : result;
	if (!is_imported_as(w, p, &old))
		return import_conflict(w, old.uid, old.uid > w->last_uid ? NOT_IMPORTED : "is another message here");
	return p->is_expunged ? import_expunge(w, old.uid, p->of.modseq, 0) : import_change(w, p, &old);
}

/* The source has nothing to say of the UIDs in GAP, which may be empty. */
static enum store_result import_gap(struct importing *w, struct uid_range gap)
{
	enum store_result result = import_check_own(w, gap.last);

	while (result == STORE_OK && w->in->is_complete_list && gap.first <= gap.last) {
		uint32_t uid = 0;

		if (!index_each(w->turn->txn, w->m.id, &gap, 1, false, note_first_uid, &uid))
			return STORE_FAILED;
		if (uid == 0)
			break;
		result = import_expunge(w, uid, w->in->highestmodseq, 0);
		gap.first = uid + 1;
	}
	if (result == STORE_OK && gap.last > w->last_uid)
		w->last_uid = gap.last;
	return result;
}

enum store_result import_messages(struct importing *w)
{
	uint32_t after = w->in->after;

	for (size_t i = 0; i < w->in->count; i++) {
		const struct import_message *p = &w->in->messages[i];
		enum store_result result;

		if (p->of.uid <= after || p->of.uid > w->in->last_uid || p->of.modseq == 0 ||
		    p->of.modseq > IMPORT_MODSEQ_MAX)
			return STORE_BAD;
		result = import_gap(w, (struct uid_range){ after + 1, p->of.uid - 1 });
		if (result == STORE_OK)
			result = import_message(w, p);
		if (result != STORE_OK)
			return result;
		after = p->of.uid;
		w->last_uid = after > w->last_uid ? after : w->last_uid;
	}
	return import_gap(w, (struct uid_range){ after + 1, w->in->last_uid });
}
