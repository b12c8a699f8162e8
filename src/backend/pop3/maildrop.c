/* maildrop.c - sixteen bytes for each message; the messages themselves stay in the store. */
#include "maildrop.h"

#include <stdlib.h>

#include "alloc.h"
#include "mime_line_ends.h"

/* The limits of counting bare LFs, for which a command waits. */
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

static bool has_bare_lf_in_header(struct store_view *v, const struct message *m)
{
	struct bytes structure, header;
	struct fault why;
	int64_t sent;

	return store_view_summary(v, m, &structure, &why) == STORE_OK && mime_blob_header(structure, &header, &sent) &&
	       mime_count_bare_lf(header) > 0;
}

/* Begin to read ITEM if it has at most ALWAYS bytes, or at most LIMIT bytes and a bare LF in its header. */
static void begin_item(struct pop3_measuring *m, struct store_view *v, const struct pop3_drop *drop,
                       const struct pop3_item *item, size_t always, uint64_t limit)
{
	struct message msg;
	struct fault why;

	if (item->is_measured || item->size > limit ||
	    store_view_message(v, drop->mailbox, item->uid, &msg, &why) != STORE_OK ||
	    (item->size > always && !has_bare_lf_in_header(v, &msg)) || body_of(v, &msg, &m->body, &why) != BODY_OK)
		return;
	m->body.access = m->access;
	m->off = m->added = 0;
	m->is_after_cr = false;
	m->bytes_read += item->size;
}

/* Read the rest of m->body, if there is one. False: a read is pending. */
static bool finish_item(struct pop3_measuring *m, struct body_reader *reader, struct pop3_drop *drop,
                        struct pop3_item *item)
{
	enum body_result result = BODY_OK;
	struct buffer piece = { 0 };
	struct fault why;

	if (m->body.id == 0)
		return true;
	while (m->off < m->body.size && (result = body_read(reader, &m->body, (struct body_range){ m->off, BODY_BLOCK },
	                                                    &piece, &why)) == BODY_OK) {
		m->added += (uint32_t)mime_count_bare_lf(buffer_bytes(&piece)) - (m->is_after_cr && piece.p[0] == '\n');
		m->is_after_cr = piece.p[piece.n - 1] == '\r';
		m->off += piece.n;
		buffer_clear(&piece);
	}
	buffer_fini(&piece);
	if (result == BODY_PENDING)
		return false;
	m->body.id = 0;
	item->is_measured = result == BODY_OK;
	item->added = item->is_measured ? m->added : 0;
	drop->added += item->added;
	drop->deleted_bytes += item->is_deleted ? item->added : 0;
	return true;
}

bool pop3_item_measure(struct pop3_measuring *m, struct body_reader *reader, struct store_view *v,
                       struct pop3_drop *drop, struct pop3_item *item)
{
	if (m->body.id == 0)
		begin_item(m, v, drop, item, SMALL_MESSAGE, MEASURED_BYTES_MAX);
	return finish_item(m, reader, drop, item);
}

bool pop3_drop_measure(struct pop3_measuring *m, struct body_reader *reader, struct store_view *v,
                       struct pop3_drop *drop)
{
	for (; !drop->is_measured && m->items_done < drop->count && m->items_done < MEASURED_MESSAGES_MAX;
	     m->items_done++) {
		struct pop3_item *item = &drop->items[drop->count - 1 - m->items_done];

		if (m->body.id == 0)
			begin_item(m, v, drop, item, 0, MEASURED_BYTES_MAX - m->bytes_read);
		if (!finish_item(m, reader, drop, item))
			return false;
	}
	drop->is_measured = true;
	return true;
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
