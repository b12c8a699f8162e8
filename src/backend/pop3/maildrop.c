/* maildrop.c - sixteen bytes for each message; the messages themselves stay in the store. */
#include "maildrop.h"

#include <stdlib.h>

#include "alloc.h"
#include "mime_line_ends.h"

/* The limits of counting bare LFs, which reads messages on the session's loop. */
#define MEASURED_MESSAGES_MAX 1000
#define MEASURED_BYTES_MAX (16u << 20)
#define SMALL_MESSAGE (64u << 10)

enum store_result pop3_drop_open(struct store_view *v, const struct mailbox *m, size_t limit, struct pop3_drop *drop_r,
                                 struct fault *why)
{
	size_t skip = m->exists > limit ? m->exists - limit : 0;
	size_t wanted = m->exists - skip;
	struct view_messages it;
	struct message msg;

	*drop_r = (struct pop3_drop){ .mailbox = m->id, .uidvalidity = m->uidvalidity, .modseq = m->highestmodseq };
	drop_r->items = must_calloc(wanted + 1, sizeof(*drop_r->items));
	store_view_messages(v, m->id, 1, &it);
	while (drop_r->count < wanted && view_messages_next(&it, &msg)) {
		if (skip > 0) {
			skip--;
			continue;
		}
		drop_r->items[drop_r->count++] = (struct pop3_item){ .uid = msg.uid, .size = msg.size };
		drop_r->bytes += msg.size;
	}
	view_messages_end(&it);
	if (it.result == STORE_OK)
		return STORE_OK;
	(void)fault_set(why, FAULT_OPERATOR, "the messages of a mailbox cannot be read");
	pop3_drop_fini(drop_r);
	return it.result;
}

struct pop3_ticket pop3_drop_ticket(const struct pop3_drop *drop)
{
	struct pop3_ticket t = { .uidvalidity = drop->uidvalidity,
		                 .last_uid = drop->count > 0 ? drop->items[drop->count - 1].uid : 0,
		                 .modseq = drop->modseq,
		                 .count = drop->count,
		                 .bytes = drop->bytes };

	for (size_t i = 0; i < drop->count; i++)
		t.hash = pop3_ticket_hash(t.hash, drop->items[i].uid);
	return t;
}

void pop3_drop_fini(struct pop3_drop *drop)
{
	free(drop->items);
	*drop = (struct pop3_drop){ 0 };
}

static bool has_bare_lf_in_header(struct store_view *v, lsn_t body)
{
	struct bytes structure, header;
	struct fault why;
	int64_t sent;

	return store_view_structure(v, body, &structure, &why) == STORE_OK &&
	       mime_blob_header(structure, &header, &sent) && mime_count_bare_lf(header) > 0;
}

/* Read ITEM if it has at most ALWAYS bytes, or at most LIMIT bytes and a bare LF in its header. Returns the bytes read.
 */
static size_t measure_item(struct store_view *v, struct pop3_drop *drop, struct pop3_item *item, size_t always,
                           size_t limit)
{
	struct buffer body = { 0 };
	struct message msg;
	struct fault why;

	if (item->is_measured || item->size > limit ||
	    store_view_message(v, drop->mailbox, item->uid, &msg, &why) != STORE_OK ||
	    (item->size > always && !has_bare_lf_in_header(v, msg.body)))
		return 0;
	item->is_measured = store_view_body(v, msg.body, 0, SIZE_MAX, &body, &why) == STORE_OK;
	item->added = (uint32_t)mime_count_bare_lf(buffer_bytes(&body));
	drop->added += item->added;
	drop->deleted_bytes += item->is_deleted ? item->added : 0;
	buffer_fini(&body);
	return item->size;
}

void pop3_item_measure(struct store_view *v, struct pop3_drop *drop, struct pop3_item *item)
{
	(void)measure_item(v, drop, item, SMALL_MESSAGE, MEASURED_BYTES_MAX);
}

void pop3_drop_measure(struct store_view *v, struct pop3_drop *drop)
{
	size_t left = MEASURED_BYTES_MAX;

	for (size_t i = 1; !drop->is_measured && i <= drop->count && i <= MEASURED_MESSAGES_MAX; i++)
		left -= measure_item(v, drop, &drop->items[drop->count - i], 0, left);
	drop->is_measured = true;
}

struct pop3_item *pop3_drop_item(const struct pop3_drop *drop, uint32_t number)
{
	struct pop3_item *item = number >= 1 && number <= drop->count ? &drop->items[number - 1] : NULL;

	return item != NULL && !item->is_deleted ? item : NULL;
}

void pop3_drop_delete(struct pop3_drop *drop, struct pop3_item *item)
{
	item->is_deleted = true;
	drop->deleted++;
	drop->deleted_bytes += (uint64_t)item->size + item->added;
}

void pop3_drop_reset(struct pop3_drop *drop)
{
	for (size_t i = 0; i < drop->count; i++)
		drop->items[i].is_deleted = false;
	drop->deleted = 0;
	drop->deleted_bytes = 0;
}

struct uid_range *pop3_drop_ranges(const struct pop3_drop *drop, struct arena *a, size_t *count_r)
{
	struct uid_range *ranges = arena_array(a, drop->deleted, sizeof(*ranges));
	size_t n = 0;
	bool goes_on = false; /* the message before was one of them: what lies between is gone already */

	for (size_t i = 0; i < drop->count; i++) {
		if (drop->items[i].is_deleted && goes_on)
			ranges[n - 1].last = drop->items[i].uid;
		else if (drop->items[i].is_deleted)
			ranges[n++] = (struct uid_range){ drop->items[i].uid, drop->items[i].uid };
		goes_on = drop->items[i].is_deleted;
	}
	*count_r = n;
	return ranges;
}
