/* column_fill.c - a draft for each column that lacks messages: what those are compared by is read, in the order of
 * UIDs, for all drafts at once (column_read.c); then a draft is sorted and merged with the column that was there
 * (column_merge.c).
 *
 * A column with a message whose header could not be read is used for this query only. A damaged structure is repaired
 * once, and otherwise fails the query. */
#include "column_fill.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "column_fill_private.h"
#include "mail_user.h"
#include "message_reader.h"

/* It outlives a query that is cancelled. */
struct column_repair {
	struct column_fill *fill; /* NULL: it is gone */
};

static void free_draft(struct column_draft *d)
{
	column_release(&d->before);
	column_release(&d->rows);
	free(d->items);
	free(d->other);
	free(d);
}

void column_fill_fini(struct column_fill *f)
{
	body_read_cancel(&f->reader);
	if (f->repair != NULL)
		f->repair->fill = NULL;
	for (size_t k = 0; k < COLUMN_KINDS; k++) {
		column_release(&f->columns[k]);
		if (f->drafts[k] != NULL)
			free_draft(f->drafts[k]);
	}
	free(f->gone.at);
}

static bool has_all(const struct column_fill *f, const struct column *c)
{
	size_t at = 0;

	for (size_t i = 0; i < f->count; i++) {
		if (!column_seek(c, &at, f->scope->uids[f->positions[i]]))
			return false;
	}
	return true;
}

void column_fill_rows(const struct column_fill *f, const struct column *c, uint32_t *rows_r)
{
	size_t at = 0;

	for (size_t i = 0; i < f->count; i++) {
		(void)column_seek(c, &at, f->scope->uids[f->positions[i]]);
		rows_r[i] = (uint32_t)at;
	}
}

/* The columns that lack UID. */
static unsigned lacking(struct column_fill *f, uint32_t uid)
{
	unsigned kinds = 0;

	for (unsigned k = 0; k < COLUMN_KINDS; k++) {
		struct column_draft *d = f->drafts[k];

		if (d != NULL && (d->before == NULL || !column_seek(d->before, &d->before_at, uid)))
			kinds |= 1u << k;
	}
	return kinds;
}

/* References are in the header, unless the index has the kept fields. False: the read is pending, or the archive is
 * unavailable. */
static bool read_header(struct column_fill *f, struct column_source *m)
{
	struct body_handle body;
	struct body_range range;
	enum body_result result;
	struct fault why;

	if (m->has_kept || !mime_blob_section(m->blob, NULL, 0, MIME_HEADER, &range.off, &range.len) || range.len == 0)
		return true;
	result = body_of(m->view, &m->msg, &body, &why);
	if (result == BODY_OK)
		result = body_read(&f->reader, &body, range, &m->header, &why);
	m->is_partial = m->is_partial || result != BODY_OK;
	if (result == BODY_UNAVAILABLE) {
		m->result = BODY_FAILED;
		m->why = why;
	}
	return result != BODY_PENDING && result != BODY_UNAVAILABLE;
}

/* client_told_fn. The next read shows whether the repair has worked. */
static void column_repair_ended(struct client *c, bool is_repaired, void *arg)
{
	struct column_fill *f = ((struct column_repair *)arg)->fill;

	(void)is_repaired;
	free(arg);
	if (f == NULL)
		return;
	f->repair = NULL;
	if (c != NULL)
		f->reader.done(f->reader.arg);
}

static void request_column_repair(struct column_fill *f, lsn_t body)
{
	f->repaired = body;
	f->repair = must_alloc(sizeof(*f->repair));
	f->repair->fill = f;
	client_repair(f->user->client, body, column_repair_ended, f->repair);
}

static bool is_source_unreadable(const struct column_source *m)
{
	return m->result == BODY_DAMAGED || m->result == BODY_FAILED;
}

/* False: a read is pending or has failed, and no row was added. */
static bool read_one(struct column_fill *f, struct message_reader *reader, struct column_source *m, uint32_t uid,
                     unsigned kinds)
{
	bool is_ready;

	m->envelope = (struct envelope){ 0 };
	m->blob = m->kept = BYTES_NONE;
	m->sent = INT64_MIN;
	m->has_kept = m->is_partial = false;
	m->result = BODY_OK;
	buffer_clear(&m->header);
	if (!message_reader_get(reader, uid, &m->msg)) {
		m->msg = (struct message){ .uid = uid };
		m->is_partial = true;
		number_list_add(&f->gone, uid);
	} else {
		column_read_source(m, kinds);
	}
	if (m->result == BODY_DAMAGED && f->repaired != m->msg.body)
		request_column_repair(f, m->msg.body);
	is_ready = !is_source_unreadable(m) && ((kinds & 1u << COLUMN_IDS) == 0 || read_header(f, m));
	for (unsigned k = 0; is_ready && k < COLUMN_KINDS; k++) {
		if ((kinds & 1u << k) == 0)
			continue;
		column_read_row(m, f->drafts[k], uid);
		f->drafts[k]->is_partial = f->drafts[k]->is_partial || m->is_partial;
	}
	arena_fini(&m->arena);
	return is_ready;
}

static void take_cached(struct column_fill *f, uint64_t epoch)
{
	for (unsigned k = 0; k < COLUMN_KINDS; k++) {
		struct column *c;

		if ((f->kinds & 1u << k) == 0)
			continue;
		c = column_cache_get(&f->user->server->columns, (enum column_kind)k, f->mailbox, epoch);
		if (c != NULL && has_all(f, c)) {
			f->columns[k] = c;
			continue;
		}
		f->drafts[k] = must_calloc(1, sizeof(struct column_draft));
		f->drafts[k]->before = c;
		f->drafts[k]->rows = column_new((enum column_kind)k, f->mailbox, epoch);
	}
}

static bool has_drafts(const struct column_fill *f)
{
	for (unsigned k = 0; k < COLUMN_KINDS; k++) {
		if (f->drafts[k] != NULL)
			return true;
	}
	return false;
}

struct column *column_of_message(struct store_view *v, const struct message *msg, enum column_kind kind)
{
	struct column_source m = { .view = v, .msg = *msg };
	struct column_draft d = { .rows = column_new(kind, 0, 0) };

	column_read_source(&m, 1u << kind);
	column_read_row(&m, &d, msg->uid);
	arena_fini(&m.arena);
	buffer_fini(&m.text);
	return d.rows;
}

static void make_column(struct column_fill *f, enum column_kind kind)
{
	struct column_draft *d = f->drafts[kind];
	struct column *c = column_merge(f->scope, d);

	if (!d->is_partial)
		column_cache_put(&f->user->server->columns, c);
	f->columns[kind] = c;
	free_draft(d);
	f->drafts[kind] = NULL;
}

/* One column after the other; false: time is up. */
static bool make_columns(struct column_fill *f, uint64_t until)
{
	for (; f->making < COLUMN_KINDS; f->making++) {
		struct column_draft *d = f->drafts[f->making];

		if (d == NULL)
			continue;
		if (clock_mono_ns() > until || (f->making != COLUMN_IDS && !column_merge_sort(d, until)))
			return false;
		make_column(f, f->making);
	}
	return true;
}

enum query_state column_fill_step(struct column_fill *f, uint64_t until_ns, struct fault *why)
{
	const unsigned parts = column_prefetch_parts(f->kinds);
	struct column_source m = { .view = mail_view(f->user, why), .uses_summaries = parts == PREFETCH_SUMMARIES };
	struct message_reader reader = { .view = m.view, .mailbox = f->mailbox };

	if (m.view == NULL)
		return QUERY_FAILED;
	if (!f->has_begun) {
		f->has_begun = true;
		take_cached(f, store_view_epoch(m.view));
		if (!has_drafts(f))
			f->at = f->count;
		f->pass = (struct message_pass){ .mailbox = f->mailbox,
			                         .uids = f->scope->uids,
			                         .positions = f->positions,
			                         .count = f->count,
			                         .parts = parts };
	}
	for (size_t done = 0; f->at < f->count && f->repair == NULL; f->at++) {
		uint32_t uid = f->scope->uids[f->positions[f->at]];
		unsigned kinds = lacking(f, uid);

		if (kinds == 0)
			continue;
		if ((done == 0 || f->at >= f->pass.ready) &&
		    prefetcher_wait_for_pass(f->prefetcher, m.view, &f->pass, f->at))
			break;
		/* Header fields are kept beside a message unless they are large. */
		if ((++done % 16 == 0 || (m.blob.n > 0 && !m.has_kept)) && clock_mono_ns() > until_ns)
			break;
		if (!read_one(f, &reader, &m, uid, kinds))
			break;
	}
	message_reader_end(&reader);
	store_view_close(&m.view);
	buffer_fini(&m.text);
	buffer_fini(&m.header);
	if (f->repair != NULL || body_read_is_pending(&f->reader) || prefetcher_is_pending(f->prefetcher))
		return QUERY_WAITS;
	if (is_source_unreadable(&m)) {
		*why = m.why;
		return QUERY_FAILED;
	}
	return f->at < f->count || !make_columns(f, until_ns) ? QUERY_AGAIN : QUERY_DONE;
}
