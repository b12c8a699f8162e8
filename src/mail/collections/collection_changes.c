/* collection_changes.c - walks the modseqs of a mailbox, and finds names in the index and in tombstones. */
#include "arena_grow.h"
#include "collection_bin.h"
#include "collection_private.h"

struct change_walk {
	const struct open_index *open;
	struct arena *arena;
	struct collection_changes *result;
	size_t changed_cap, removed_cap;
	struct map removed;
};

static void walk_changes_after(struct store_view *v, mailbox_id_t mailbox, struct sync_position at,
                               struct view_changes *it_r)
{
	if (at.uid == 0)
		store_view_changes(v, mailbox, at.modseq, it_r);
	else
		store_view_changes_from(v, mailbox, at.modseq, at.uid + 1, it_r);
}

/* A name that is in use again is reported as changed instead. */
static bool is_new_removal(const struct change_walk *w, struct bytes name)
{
	return name.n > 0 && map_get(&w->open->index->by_name, name) == NULL && map_get(&w->removed, name) == NULL;
}

static void report_removal(struct change_walk *w, struct bytes name)
{
	struct collection_changes *to = w->result;

	(void)map_put(&w->removed, name, w);
	to->removed = arena_grow(w->arena, to->removed, to->removed_count, &w->removed_cap, sizeof(*to->removed));
	to->removed[to->removed_count++] = arena_copy(w->arena, name);
}

static void report_resource(struct change_walk *w, const struct resource *r)
{
	struct resource_list *to = &w->result->changed;

	to->at = arena_grow(w->arena, to->at, to->count, &w->changed_cap, sizeof(*to->at));
	to->at[to->count++] = resource_copy(r, w->arena);
}

/* False: CHANGE has to be reported, but there is no room for it. */
static bool report_change(struct change_walk *w, const struct view_change *change, modseq_t base, size_t max)
{
	const struct indexed_resource *x = map_get_u64(&w->open->index->by_number, change->uid);
	const bool has_room = w->result->changed.count + w->result->removed_count < max;
	struct bytes name;

	if (x != NULL && !x->is_hidden) {
		if (has_room)
			report_resource(w, &x->r);
		return has_room;
	}
	if (!change->is_gone || change->modseq <= base)
		return true;
	name = tombstone_name(w->open->view, w->open->mailbox.id, change->uid);
	if (!is_new_removal(w, name))
		return true;
	if (has_room)
		report_removal(w, name);
	return has_room;
}

/* A restored resource can hide one with the same UID and another name, whose own modseq does not change. */
static void report_hidden(struct change_walk *w)
{
	LIST_EACH(at, &w->open->index->hidden)
	{
		const struct resource *r = &LIST_OBJECT(at, struct indexed_resource, in_index)->r;

		if (is_new_removal(w, r->name))
			report_removal(w, r->name);
	}
}

static bool collect_changes(struct change_walk *w, struct sync_position at, size_t max, struct mail_error *e)
{
	const struct mailbox *m = &w->open->mailbox;
	struct collection_changes *to = w->result;
	const bool is_first = at.modseq < at.base;
	struct view_changes it;
	struct view_change change;

	walk_changes_after(w->open->view, m->id, at, &it);
	while (!to->has_more && view_changes_next(&it, &change)) {
		to->has_more = !report_change(w, &change, at.base, max);
		if (!to->has_more)
			at = (struct sync_position){ change.modseq, change.uid, at.base };
	}
	view_changes_end(&it);
	if (!to->has_more && !is_first)
		report_hidden(w);
	if (!to->has_more)
		at = (struct sync_position){ .modseq = m->highestmodseq };
	to->token = sync_token_of(w->open->view, m, at, w->arena);
	map_fini(&w->removed);
	return mail_store_succeeded(it.result, e);
}

static bool read_position(struct store_view *v, const struct mailbox *m, struct bytes token, struct sync_position *at_r,
                          struct mail_error *e)
{
	*at_r = (struct sync_position){ .base = m->highestmodseq };
	return token.n == 0 || sync_token_read(v, m, token, at_r, e);
}

/* Check TOKEN, and set the result's token if nothing has changed. */
static bool check_for_changes(struct mail_task *t, const struct collection *c, struct bytes token,
                              struct collection_changes *changes, struct mail_error *e)
{
	struct mailbox m;
	struct store_view *v = collection_view(t, c, &m, e);
	struct sync_position at;
	bool ok;

	if (v == NULL)
		return false;
	ok = read_position(v, &m, token, &at, e);
	if (ok && at.uid == 0 && at.modseq == m.highestmodseq)
		changes->token = sync_token_of(v, &m, at, &t->arena);
	return collection_close_view(&v, e) && ok;
}

bool collection_changes(struct mail_task *t, const struct collection *c, struct bytes token, size_t max,
                        struct collection_changes *changes_r, struct mail_error *e)
{
	struct open_index open;
	struct change_walk w = { .open = &open, .arena = &t->arena, .result = changes_r };
	struct sync_position at;
	bool ok;

	*changes_r = (struct collection_changes){ 0 };
	max = max > 0 ? max : 1; /* a page of nothing would never advance */
	if (c->colleagues != NULL)
		return colleague_book_changes(c->colleagues, token, max, changes_r, &t->arena, e);
	if (!check_for_changes(t, c, token, changes_r, e))
		return false;
	if (changes_r->token.n > 0)
		return true;
	if (!resource_index_open(t, c, &open, e))
		return false;
	/* The floor may have been raised while the index was loading. */
	ok = read_position(open.view, &open.mailbox, token, &at, e) && collect_changes(&w, at, max, e);
	return resource_index_close(t, &open, e) && ok;
}

/* A message gets a new modseq when one of its attributes gets a new value. */
bool collection_touch(struct mail_task *t, const struct collection *c, const struct resource *r, struct mail_error *e)
{
	const struct attribute_change stamp = collection_own_attribute(COLLECTION_STAMP, c->ctag);
	const struct uid_range uid = { r->message.uid, r->message.uid };
	const struct intent in = {
		.op = INTENT_ATTRIBUTE,
		.attribute = { .mailbox = c->mailbox.id, .uids = &uid, .uid_count = 1, .changes = { &stamp, 1, 0 } },
	};

	bin_note_touch(t, c, &r->message);
	return collection_submit(t, &in, NULL, e);
}
