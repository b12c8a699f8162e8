/* indexer_list.c - lists the next messages of a mailbox, and gets the index of each.
 *
 * A copied or moved message takes its index from the block of another copy. A complete block has to be decoded for
 * that, so it is done for a run of such messages, and for archived ones. Other messages are read. */
#include <stdlib.h>

#include "alloc.h"
#include "indexer_private.h"
#include "store_fill.h"

/* Reading a message costs about as much as decoding a block of the message's size and this many bytes. */
#define READ_COST_BYTES 4096
/* So much is worth a block of its own. */
#define MIN_COPIED_BYTES (256u << 10)

struct listed_message {
	uint32_t uid;
	struct body_handle body; /* empty if it was not found */
	struct fulltext_place copy;
};

struct message_list {
	struct listed_message of[FULLTEXT_ADD_MAX];
	size_t count;
	struct entry_set indexes;

	struct fulltext_place source_place;
	struct entry_set source; /* the entries of that block */
	struct entry_copier copier;
};

struct message_list *message_list_new(void)
{
	struct message_list *l = must_calloc(1, sizeof(*l));

	l->copier = (struct entry_copier){ .from = &l->source, .to = &l->indexes };
	return l;
}

static void drop_source(struct message_list *l)
{
	entry_copier_fini(&l->copier);
	entry_set_fini(&l->source);
	l->source_place = (struct fulltext_place){ 0 };
}

void message_list_forget(struct message_list *l)
{
	drop_source(l);
	entry_set_fini(&l->indexes);
}

void message_list_free(struct message_list *l)
{
	message_list_forget(l);
	free(l);
}

bool message_list_fill(struct indexer *ix, struct store_view *v, struct list_request *request)
{
	struct message_list *l = ix->list;
	struct view_messages it;
	struct message msg;
	struct fault ignored;
	bool ok = true;

	l->count = 0;
	request->is_over = false;
	store_view_messages(v, request->mailbox, request->from, &it);
	while (ok && l->count < FULLTEXT_ADD_MAX && *request->mail_bytes < BATCH_MAIL_BYTES) {
		struct listed_message *m = &l->of[l->count];

		request->is_over = !view_messages_next(&it, &msg);
		if (request->is_over)
			break;
		m->uid = msg.uid;
		(void)body_of(v, &msg, &m->body, &ignored);
		m->body.access = BODY_LOCAL_ONLY;
		ok = fulltext_locate(ix->text, m->body.id, &m->copy);
		if (m->copy.mailbox == 0)
			*request->mail_bytes += msg.size;
		l->count++;
	}
	request->count = l->count;
	ok = ok && it.result == STORE_OK;
	view_messages_end(&it);
	return ok;
}

static bool is_same_block(const struct fulltext_place *a, const struct fulltext_place *b)
{
	return a->mailbox == b->mailbox && a->next == b->next && a->size == b->size;
}

/* Whether the block of M's copy is loaded, or cheaper than reading the messages from M on that it has. */
static bool is_copy_cheaper(const struct message_list *l, const struct listed_message *m)
{
	uint64_t cost = 0;

	if (is_same_block(&m->copy, &l->source_place))
		return true;
	for (const struct listed_message *o = m; o < l->of + l->count && is_same_block(&o->copy, &m->copy); o++)
		cost += o->body.size + READ_COST_BYTES;
	return cost >= m->copy.size;
}

static int compare_entry_uid(const void *uid, const void *entry)
{
	const uint32_t a = *(const uint32_t *)uid, b = ((const struct filter_entry *)entry)->uid;

	return (a > b) - (a < b);
}

/* Set *COPY_R to an entry for the list's set. False: the index has no copy of M. */
static bool get_from_copy(struct indexer *ix, const struct listed_message *m, struct filter_entry *copy_r)
{
	struct message_list *l = ix->list;
	const struct filter_entry *e;

	if (m->copy.mailbox == 0)
		return false;
	if (!is_same_block(&m->copy, &l->source_place)) {
		drop_source(l);
		if (!fulltext_load(ix->text, &m->copy, &l->source) || l->source.count == 0)
			return false;
		l->source_place = m->copy;
	}
	e = bsearch(&m->copy.uid, l->source.entries, l->source.count, sizeof(*e), compare_entry_uid);
	if (e == NULL || e->body != m->body.id)
		return false;
	*copy_r = entry_copy_of(&l->copier, e);
	copy_r->uid = m->uid;
	return true;
}

/* False: the partition is unavailable. */
static bool add_listed(struct indexer *ix, const struct listed_message *m)
{
	struct entry_set *set = &ix->list->indexes;
	const struct filter_entry *read;
	struct filter_entry copy;

	if (is_copy_cheaper(ix->list, m) && get_from_copy(ix, m, &copy)) {
		*entry_set_extend(set, 1) = copy;
		return true;
	}
	read = text_index(ix, ix->reader, m->uid, &m->body, set);
	if (read == NULL)
		return false;
	if (entry_is_deferred(read) && get_from_copy(ix, m, &copy))
		set->entries[set->count - 1] = copy;
	return true;
}

/* Whether the indexes so far are written before that of M is made. */
static bool must_cut_list(struct indexer *ix, const struct listed_message *m)
{
	const struct message_list *l = ix->list;
	const size_t size = entry_set_size(&l->indexes);

	if (size >= MAX_SET_BYTES)
		return true;
	/* A set with the terms of only one block is made without lookups. */
	if (size >= MIN_COPIED_BYTES && m->copy.mailbox != 0 && !is_same_block(&m->copy, &m[-1].copy))
		return true;
	/* Conversions can be slow, and an erasure must not wait for them. */
	return tidy_must_erase(ix);
}

const struct entry_set *message_list_index(struct indexer *ix, bool *is_over)
{
	struct message_list *l = ix->list;

	entry_copier_fini(&l->copier);
	entry_set_fini(&l->indexes);
	for (size_t i = 0; i < l->count; i++) {
		if (atomic_load(&ix->is_ending) || store_is_filling(ix->store))
			return NULL;
		if (i > 0 && must_cut_list(ix, &l->of[i])) {
			*is_over = false;
			break;
		}
		if (!add_listed(ix, &l->of[i]))
			return NULL;
	}
	return &l->indexes;
}
