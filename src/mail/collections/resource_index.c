/* resource_index.c - the resources of one collection in memory, which follow the changes of its mailbox.
 *
 * A restore or a salvage can add a second message with the same name or UID. The older one is then hidden, and the next
 * change of the collection removes it. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "arena_grow.h"
#include "collection_private.h"
#include "imap_flags.h"
#include "view_others.h"

#define INDEX_SLOT_BYTES 64 /* of a key in a map, beside the key itself */
#define INDEX_MAX_ROUNDS 100

/* The messages that have arrived since the index was last used. */
struct arrivals {
	struct arena arena;
	struct resource *at; /* one without an ETag has to be parsed */
	size_t count, cap, unparsed;
};

static size_t size_of_indexed(const struct resource *r)
{
	return sizeof(struct indexed_resource) + 3 * INDEX_SLOT_BYTES + 2 * (r->name.n + r->facts.uid.n) +
	       r->schedule_tag.n;
}

static struct bytes keep_indexed_text(uint8_t **to, struct bytes text)
{
	const struct bytes kept = bytes_make(*to, text.n);

	if (text.n > 0)
		memcpy(*to, text.p, text.n);
	*to += text.n;
	return kept;
}

static struct indexed_resource *new_indexed(const struct resource *r)
{
	struct indexed_resource *x = must_calloc(1, sizeof(*x) + r->name.n + r->facts.uid.n + r->schedule_tag.n);
	uint8_t *text = x->text;

	x->r = *r;
	x->r.name = keep_indexed_text(&text, r->name);
	x->r.facts.uid = keep_indexed_text(&text, r->facts.uid);
	x->r.schedule_tag = keep_indexed_text(&text, r->schedule_tag);
	return x;
}

static void unlist_indexed(struct resource_index *index, struct indexed_resource *x)
{
	list_remove(&x->in_index);
	if (x->is_hidden)
		return;
	(void)map_take(&index->by_name, x->r.name);
	if (map_get(&index->by_uid, x->r.facts.uid) == x)
		(void)map_take(&index->by_uid, x->r.facts.uid);
}

static void hide_indexed(struct resource_index *index, struct indexed_resource *x)
{
	if (x == NULL)
		return;
	unlist_indexed(index, x);
	x->is_hidden = true;
	list_push(&index->hidden, &x->in_index);
}

/* Dates have only seconds, and an undeleted message has a new UID. */
static bool is_newer_version(const struct indexed_resource *x, const struct indexed_resource *than)
{
	if (than == NULL)
		return true;
	if (x->r.message.internaldate != than->r.message.internaldate)
		return x->r.message.internaldate > than->r.message.internaldate;
	return x->was_parsed != than->was_parsed ? than->was_parsed : x->r.message.uid > than->r.message.uid;
}

static void add_indexed(struct resource_index *index, const struct resource *r, bool was_parsed)
{
	struct indexed_resource *x = new_indexed(r), *same_name = map_get(&index->by_name, r->name);
	struct indexed_resource *same_uid = index->has_unique_uids ? map_get(&index->by_uid, r->facts.uid) : NULL;

	index->size += size_of_indexed(r);
	(void)map_put_u64(&index->by_number, r->message.uid, x);
	x->was_parsed = was_parsed;
	x->is_hidden = !is_newer_version(x, same_name) || !is_newer_version(x, same_uid);
	list_push(x->is_hidden ? &index->hidden : &index->visible, &x->in_index);
	if (x->is_hidden)
		return;
	hide_indexed(index, same_name);
	hide_indexed(index, same_uid);
	(void)map_put(&index->by_name, r->name, x);
	if (r->facts.uid.n > 0)
		(void)map_put(&index->by_uid, r->facts.uid, x);
}

static void remove_indexed(struct resource_index *index, uint32_t uid)
{
	struct indexed_resource *x = map_take_u64(&index->by_number, uid);

	if (x == NULL)
		return;
	unlist_indexed(index, x);
	index->size -= size_of_indexed(&x->r);
	free(x);
}

void resource_index_clear(struct resource_index *index)
{
	map_fini_with(&index->by_number, free);
	map_fini(&index->by_name);
	map_fini(&index->by_uid);
	*index = (struct resource_index){ 0 };
	list_init(&index->visible);
	list_init(&index->hidden);
}

/* ---- following the mailbox ---- */

static void note_message(struct resource_index *index, struct store_view *v, const struct message *m,
                         struct arrivals *arrivals)
{
	struct resource r = { .message = *m };

	remove_indexed(index, m->uid); /* an import may have changed its flags or annotations */
	if ((m->flags & IMAP_FLAG_DELETED) != 0)
		return;
	if (!resource_record_read(collection_value(v, m->mailbox, m->uid, COLLECTION_USER, BYTES_LIT(DAV_FACTS)), &r)) {
		r = (struct resource){ .message = *m };
		arrivals->unparsed++;
	}
	arrivals->at = arena_grow(&arrivals->arena, arrivals->at, arrivals->count, &arrivals->cap,
	                          sizeof(*arrivals->at));
	arrivals->at[arrivals->count++] = resource_copy(&r, &arrivals->arena);
}

static enum store_result note_all_messages(struct resource_index *index, struct store_view *v, mailbox_id_t mailbox,
                                           struct arrivals *arrivals)
{
	struct view_messages it;
	struct message m;

	store_view_messages(v, mailbox, 1, &it);
	while (view_messages_next(&it, &m))
		note_message(index, v, &m, arrivals);
	view_messages_end(&it);
	return it.result;
}

/* Arrivals are added after all removals, so a new version does not meet the one that it has replaced. */
static enum store_result note_changed_messages(struct resource_index *index, struct store_view *v, mailbox_id_t mailbox,
                                               struct arrivals *arrivals)
{
	struct view_changes it;
	struct view_change change;
	struct message m;

	store_view_changes(v, mailbox, index->modseq, &it);
	while (view_changes_next(&it, &change)) {
		if (!change.is_gone && store_view_message(v, mailbox, change.uid, &m, NULL) == STORE_OK)
			note_message(index, v, &m, arrivals);
		else
			remove_indexed(index, change.uid);
	}
	view_changes_end(&it);
	return it.result;
}

/* A job, and a message that has been expunged meanwhile, stay without an ETag. */
static bool parse_arrival(struct mail_task *t, enum mailbox_type type, struct resource *r, struct arena *a,
                          struct mail_error *e)
{
	const struct message m = r->message;
	struct stored_resource stored;
	struct arena scratch = { 0 };
	const bool is_read = resource_read_stored(t, &m, &stored, &scratch, e);

	if (is_read && resource_message_read(stored, type, r, a))
		r->message = m;
	arena_fini(&scratch);
	return is_read || e->code == MAIL_EXPUNGED;
}

static bool add_arrivals(struct resource_index *index, struct mail_task *t, enum mailbox_type type,
                         struct arrivals *arrivals, struct mail_error *e)
{
	for (size_t i = 0; i < arrivals->count; i++) {
		struct resource *r = &arrivals->at[i];
		const bool is_parsed = r->etag[0] == '\0';

		if (is_parsed && !parse_arrival(t, type, r, &arrivals->arena, e))
			return false;
		if (r->name.n == 0)
			r->name = bytes_of(arena_printf(&arrivals->arena, "unnamed-%u.%s", r->message.uid,
			                                type == MAILBOX_CALENDAR ? "ics" : "vcf"));
		if (r->etag[0] != '\0')
			add_indexed(index, r, is_parsed);
	}
	return true;
}

static void check_index_history(struct resource_index *index, struct store_view *v, const struct collection *c,
                                const struct mailbox *m)
{
	const epoch_t epoch = store_view_epoch(view_numbered(v, partition_of(m->id)));
	const bool has_unique_uids = c->role == COLLECTION_PLAIN;
	/* An import or a salvage may have removed the version that hides another. */
	const bool may_reveal = index->modseq != m->highestmodseq && !list_is_empty(&index->hidden);

	if (index->epoch != epoch || index->uidvalidity != m->uidvalidity || index->modseq > m->highestmodseq ||
	    index->has_unique_uids != has_unique_uids || may_reveal)
		resource_index_clear(index);
	index->epoch = epoch;
	index->uidvalidity = m->uidvalidity;
	index->has_unique_uids = has_unique_uids;
}

/* Apply the changes in *V. It is closed if messages have to be read, or after a failure. */
static bool follow_one_view(struct resource_index *index, struct mail_task *t, const struct collection *c,
                            const struct mailbox *m, struct store_view **v, struct mail_error *e)
{
	struct arrivals arrivals = { 0 };
	const enum store_result result = index->modseq == 0 ? note_all_messages(index, *v, m->id, &arrivals)
	                                                    : note_changed_messages(index, *v, m->id, &arrivals);
	bool ok = mail_store_succeeded(store_view_has_failed(*v) ? STORE_FAILED : result, e);

	if (!ok || arrivals.unparsed > 0)
		store_view_close(v);
	ok = ok && add_arrivals(index, t, c->type, &arrivals, e);
	arena_fini(&arrivals.arena);
	index->modseq = m->highestmodseq;
	if (!ok)
		resource_index_clear(index);
	return ok;
}

struct store_view *resource_index_follow(struct resource_index *index, struct mail_task *t, const struct collection *c,
                                         struct mailbox *m_r, struct mail_error *e)
{
	for (unsigned round = 0; round < INDEX_MAX_ROUNDS; round++) {
		struct store_view *v = collection_view(t, c, m_r, e);

		if (v == NULL)
			return NULL;
		check_index_history(index, v, c, m_r);
		if (index->modseq != m_r->highestmodseq && !follow_one_view(index, t, c, m_r, &v, e))
			return NULL;
		if (v != NULL)
			return v;
	}
	(void)mail_fail(e, MAIL_IN_USE, "the collection is being imported or restored, try again");
	return NULL;
}
