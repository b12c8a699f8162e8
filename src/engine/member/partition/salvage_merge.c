/* salvage_merge.c - the master's side of salvage: one item of a divergent tail that another member (or this one, before
 * it was master) acknowledged alone becomes an intent, with the directory where names are made or go.
 *
 * First it is tried without the directory. Where a name is needed it is reserved, and tried again. What of a change of
 * the mailbox list the directory is not told here, as it is away, the comparison tells it when it is back. */
#include "salvage_merge.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "log.h"
#include "mailbox_list.h"
#include "member_private.h"
#include "names.h"

/* Bytes of items that may be under way; a member sends far less at once. */
#define MERGES_BYTES (2ull << 30)

struct salvage_merges {
	struct list all; /* struct merge: others' items, and our own */
	uint64_t bytes;
};

struct merge {
	struct list all;
	struct member_partition *partition;
	uint8_t *bytes; /* of item and body: a copy */
	uint64_t size;
	struct arena arena;
	struct salvage_item item;
	struct intent intent;
	struct member_request request;
	struct member_directory_request directory;
	bool is_named; /* marked as busy */
	salvage_merged_fn *merged;
	size_t peer;
	uint8_t id[SALVAGE_ITEM_ID];
};

static void free_merge(struct merge *merge)
{
	struct member_partition *p = merge->partition;
	struct salvage_merges *merges = p->merges;
	struct writer *w = p->writer;

	list_remove(&merge->all);
	merges->bytes -= merge->size;
	if (merge->is_named)
		member_name_end(w->member, merge->item.name);
	arena_fini(&merge->arena);
	free(merge->bytes);
	free(merge);
}

static void finish_merge(struct merge *merge, enum salvage_outcome outcome)
{
	struct member_partition *p = merge->partition;
	struct writer *w = p->writer;
	lsn_t lsn = 0;
	epoch_t epoch = 0;

	/* Also what had been done before is there once all that is applied here is there. Only a master has done
	 * anything: what ends otherwise may end while a snapshot is put in place. */
	if (outcome == SALVAGE_MERGED) {
		lsn = merge->request.answer.lsn != 0 ? merge->request.answer.lsn : store_applied_lsn(p->store);
		epoch = store_epoch_at(p->store, lsn);
	}
	if (!w->is_closed)
		merge->merged(p, merge->peer, bytes_make(merge->id, SALVAGE_ITEM_ID), outcome, lsn, epoch);
	free_merge(merge);
}

static void merge_committed(void *arg);

static void submit_merge(struct merge *merge)
{
	struct member_partition *p = merge->partition;
	struct writer *w = p->writer;
	enum salvage_outcome outcome;

	/* What came now might be missing at the other server, and go with the copy here. */
	if (mailbox_list_is_moving(w->member, merge->item.name)) {
		finish_merge(merge, SALVAGE_RETRY);
		return;
	}
	if (w->o->events->divert_salvage != NULL &&
	    w->o->events->divert_salvage(w->o->arg, w->number, &merge->item, merge->intent.salvage.is_forced,
	                                 &outcome)) {
		finish_merge(merge, outcome);
		return;
	}
	merge->request = (struct member_request){
		.intent = &merge->intent, .arena = &merge->arena, .done = merge_committed, .arg = merge
	};
	writer_submit(w, &merge->request);
}

static void name_reserved(void *arg)
{
	struct merge *merge = arg;

	if (merge->directory.outcome == MUPDATE_OUTCOME_OK) {
		merge->intent.salvage.has_name = true;
		submit_merge(merge);
	} else {
		finish_merge(merge,
		             merge->directory.outcome == MUPDATE_OUTCOME_NO ? SALVAGE_NAME_TAKEN : SALVAGE_RETRY);
	}
}

static void reserve_name(struct merge *merge)
{
	struct member_partition *p = merge->partition;
	struct writer *w = p->writer;

	/* The comparison with the directory leaves the name alone meanwhile. */
	merge->is_named = true;
	member_name_begin(w->member, merge->item.name);
	merge->directory = (struct member_directory_request){ .verb = MEMBER_RESERVE,
		                                              .name = merge->item.name,
		                                              .partition = w->number,
		                                              .done = name_reserved,
		                                              .arg = merge };
	member_directory(w->member, &merge->directory);
}

static void compare_lists(struct writer *w, const void *data)
{
	(void)data;
	mailbox_list_compare(w->member);
}

static void merge_committed(void *arg)
{
	struct merge *merge = arg;
	struct member_partition *p = merge->partition;
	struct writer *w = p->writer;
	const struct intent_answer *a = &merge->request.answer;
	enum salvage_outcome outcome = a->result == STORE_OK ? a->salvage : SALVAGE_RETRY;

	if (outcome == SALVAGE_NEEDS_NAME && !merge->intent.salvage.has_name && !w->is_closed) {
		reserve_name(merge);
		return;
	}
	if (outcome == SALVAGE_MERGED && a->new_name.n > 0 && !names_is_deleted(a->new_name, NULL, NULL))
		mailbox_list_changed(w, a->new_name);
	if (outcome == SALVAGE_MERGED && a->gone_name.n > 0)
		mailbox_list_changed(w, a->gone_name);
	if (outcome != SALVAGE_MERGED && merge->intent.salvage.has_name && merge->is_named) {
		/* Reserved for nothing; or a client was quicker, whose mailbox it is now. */
		merge->is_named = false;
		member_name_end(w->member, merge->item.name);
		writer_report(w, compare_lists, NULL, 0);
	}
	finish_merge(merge, outcome);
}

void salvage_merge(struct member_partition *p, struct bytes item, struct bytes body, bool is_forced, size_t peer,
                   struct bytes id, salvage_merged_fn *merged)
{
	struct salvage_merges *merges = p->merges;
	struct merge *merge = must_calloc(1, sizeof(*merge));
	struct fault why;

	assert(id.n == SALVAGE_ITEM_ID);
	merge->partition = p;
	merge->size = item.n + body.n;
	merge->bytes = must_alloc(merge->size + 1);
	if (item.n > 0)
		memcpy(merge->bytes, item.p, item.n);
	if (body.n > 0)
		memcpy(merge->bytes + item.n, body.p, body.n);
	memcpy(merge->id, id.p, id.n);
	merge->peer = peer;
	merge->merged = merged;
	list_push(&merges->all, &merge->all);
	merges->bytes += merge->size;
	if (merges->bytes > MERGES_BYTES && merges->bytes > merge->size) {
		finish_merge(merge, SALVAGE_RETRY);
		return;
	}
	if (!salvage_item_read(bytes_make(merge->bytes, item.n), &merge->arena, &merge->item, &why)) {
		log_event(LOG_ERROR, "driver.salvage.broken", LOG_FAULT(&why));
		finish_merge(merge, SALVAGE_REFUSED);
		return;
	}
	merge->item.body = bytes_make(merge->bytes + item.n, body.n);
	merge->intent.op = INTENT_SALVAGE;
	merge->intent.salvage = (struct intent_salvage){ .item = &merge->item, .is_forced = is_forced };
	submit_merge(merge);
}

void salvage_merges_open(struct member_partition *p)
{
	p->merges = must_calloc(1, sizeof(*p->merges));
	list_init(&p->merges->all);
}

void salvage_merges_free(struct member_partition *p)
{
	struct salvage_merges *merges = p->merges;

	while (!list_is_empty(&merges->all)) {
		struct merge *merge = LIST_OBJECT(merges->all.next, struct merge, all);

		merge->is_named = false; /* nobody compares any more */
		free_merge(merge);
	}
	free(merges);
	p->merges = NULL;
}
