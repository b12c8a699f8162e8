/* compact_extend.c - gives the summaries of mail that an earlier release has stored the extension of mime_kept.h.
 *
 * Only summaries change. They are local to a member, so nothing is journaled, and packs of messages and backups stay as
 * they are. New summaries are extended when they are made. Those that an earlier release has made, also during a
 * downgrade, are in the packs from PACKS_EXTENDED on, and one pass over their extents extends them. An interrupted pass
 * begins again, and reads no message twice.
 *
 * BUGS: a message that is archived or damaged at that time gets no extension. */
#include <sys/param.h>

#include "body_backend.h"
#include "body_suspect.h"
#include "compact_private.h"
#include "index.h"
#include "log.h"
#include "mime.h"
#include "mime_kept.h"
#include "store_message.h"

#define EXTENDING_STEP_ITEMS 20000       /* that are examined */
#define EXTENDING_STEP_BYTES (16u << 20) /* that are read; the step ends with the extent that exceeds this */
#define EXTENDING_READ_MAX (128u << 10)  /* the bytes of a message that reading its header costs at most */

/* The archive is never read. */
static bool read_local_header(struct message_lookup *l, const struct body_handle *h, struct body_range range,
                              struct buffer *to)
{
	const struct packed_request request = { h->home, h->id, h->hash, range.off, (size_t)range.len, to };
	enum pack_result packed;

	l->messages.may_wait = true;
	packed = store_read_packed(&l->messages, &request, NULL, NULL);
	if (packed == PACK_OK || packed == PACK_STUB)
		return packed == PACK_OK;
	return body_read_journal(h, range, true, to, NULL);
}

bool summary_extend(struct message_lookup *l, mailbox_id_t mailbox, const struct message *m, struct summary *s,
                    struct buffer *structure)
{
	const struct body_handle h = { .id = s->body,
		                       .size = m->size,
		                       .hash = s->hash,
		                       .home = s->home,
		                       .mailbox = mailbox,
		                       .uid = m->uid,
		                       .store = l->store };
	struct buffer header = { 0 };
	struct body_range range;
	struct body_scope scope;
	bool is_extended = false;

	if (!mime_blob_lacks_extension(s->structure))
		return false;
	if (!mime_blob_section(s->structure, NULL, 0, MIME_HEADER, &range.off, &range.len))
		return false;
	range = body_clamp(&h, range);
	/* The next read invalidates a structure that L has lent. */
	buffer_clear(structure);
	buffer_add(structure, s->structure);
	if (range.len == 0 || read_local_header(l, &h, range, &header)) {
		if (body_enter(&scope, &h, WAITS_NEVER))
			is_extended = mime_blob_extend(structure, buffer_bytes(&header));
		body_leave(&scope);
	}
	s->structure = buffer_bytes(structure);
	buffer_fini(&header);
	return is_extended;
}

/* ---- the pass ---- */

struct extending_step {
	struct pack_job job;
	struct message_lookup lookup;
	mailbox_id_t mailbox;
	struct buffer structure;
	uint64_t examined, extended, bytes_read;
};

/* The first pack of summaries that may lack extensions. */
static uint64_t first_unextended_pack(struct kv_txn *catalog)
{
	return MAX(catalog_number(catalog, PACKS_EXTENDED), PACK_FIRST_SUMMARY);
}

void extending_note_job(struct pack_job *j)
{
	if (first_unextended_pack(j->t) == j->pack)
		catalog_put_number(j->t, PACKS_EXTENDED, j->pack + 1);
}

bool extending_is_due(struct store *s, struct compaction *c, const struct store_compact_options *o)
{
	if (c->extending.is_complete || o->is_urgent || o->erase_to != 0)
		return false;
	c->extending.is_complete = MAX(packs_number(s->packs, PACKS_EXTENDED), PACK_FIRST_SUMMARY) >=
	                           packs_number(s->packs, packs_counter(true));
	return !c->extending.is_complete;
}

static bool find_stored_summary(struct extending_step *st, uint64_t uid, struct message *m_r, struct summary *s_r)
{
	if (index_message(st->lookup.t, st->mailbox, (uint32_t)uid, m_r) != KV_OK)
		return false;
	return lookup_stored_summary(&st->lookup, st->mailbox, m_r, true, s_r) == PACK_OK;
}

/* pack_load_fn. The old summary stays if its message cannot be read, because it may be the only intact structure. */
static bool load_extended_summary(void *arg, uint64_t uid, struct pack_item *item)
{
	struct extending_step *st = arg;
	struct summary summary;
	struct message m;

	if (atomic_load(&st->lookup.store->transfer->is_stopping) || !find_stored_summary(st, uid, &m, &summary))
		return false;
	st->bytes_read += MIN(m.size, EXTENDING_READ_MAX);
	if (!summary_extend(&st->lookup, st->mailbox, &m, &summary, &st->structure))
		return false;
	summary_write(&item->bytes, st->mailbox, &summary);
	st->extended++;
	return true;
}

/* A damaged extent is left alone. Reading it has reported it, so it will be made again. */
static void extend_extent(struct extending_step *st, const struct extent *e)
{
	struct pack_changes changes = {
		.stream = PACK_SUMMARIES, .owner = e->owner, .load = load_extended_summary, .arg = st
	};
	struct buffer list = { 0 };
	struct fault why;

	st->mailbox = e->owner;
	for (size_t i = 0; i < e->item_count; i++) {
		const struct pack_change change = { .key = e->items[i].key };
		struct summary summary;
		struct message m;

		if (find_stored_summary(st, change.key, &m, &summary) && mime_blob_lacks_extension(summary.structure))
			buffer_add(&list, bytes_make(&change, sizeof(change)));
	}
	st->examined += e->item_count;
	changes.at = (const void *)list.p;
	changes.count = list.n / sizeof(*changes.at);
	(void)pack_job_apply(&st->job, &changes, &why);
	buffer_fini(&list);
}

/* Continue at *AT, and advance it. False: no extent is left. */
static bool extend_some_extents(struct extending_step *st, struct pack_key *at)
{
	const uint64_t first_pack = first_unextended_pack(st->job.t);

	at->stream = PACK_SUMMARIES;
	while (!st->job.is_failed && st->examined < EXTENDING_STEP_ITEMS && st->bytes_read < EXTENDING_STEP_BYTES) {
		struct bytes description;
		struct pack_key end;
		struct extent e;

		if (!catalog_seek(st->job.t, *at, &end, &description) || end.owner >= SORT_KEYS_OWNER)
			return false;
		if (extent_read(description, &e) && e.pack >= first_pack)
			extend_extent(st, &e);
		extent_fini(&e);
		st->examined++;
		if (!catalog_step_over(at, end))
			return false;
	}
	return true;
}

/* Do one step's work in ST's job. False: the index cannot be read. */
static bool fill_extending_job(struct store *s, struct compaction *c, struct extending_step *st, struct pack_key *at,
                               bool *has_more_r)
{
	struct journal_pin pin;
	struct kv_txn *t;

	journal_pin(&s->journal, &pin);
	if ((t = compact_snapshot(s, c)) == NULL) {
		journal_unpin(&s->journal, &pin);
		return false;
	}
	message_lookup_init(&st->lookup, s, t);
	st->lookup.summaries.bypasses_cache = true;
	st->lookup.messages.bypasses_cache = true;
	(void)index_meta(t, INDEX_RENEWAL, &st->job.o.tag);
	*has_more_r = extend_some_extents(st, at);
	buffer_fini(&st->structure);
	message_lookup_fini(&st->lookup);
	kv_end(&t);
	journal_unpin(&s->journal, &pin);
	return true;
}

bool extending_step(struct store *s, struct compaction *c)
{
	struct extending_step st = { 0 };
	struct pack_key at = c->extending.at;
	bool has_more, is_committed, ok;

	if (!compact_job_begin(s, c, &st.job, true))
		return false;
	ok = fill_extending_job(s, c, &st, &at, &has_more);
	if (!ok || atomic_load(&s->transfer->is_stopping)) {
		pack_job_cancel(&st.job);
		return ok;
	}
	if (!has_more)
		catalog_put_number(st.job.t, PACKS_EXTENDED, st.job.pack);
	ok = compact_job_commit(s, c, &st.job, &is_committed);
	if (!ok || !is_committed)
		return ok;
	c->extending.at = at;
	c->extending.messages += st.extended;
	if (!has_more) {
		c->jobs_since_reclaim = RECLAIM_AFTER_JOBS; /* for the superseded extents */
		log_event(LOG_INFO, "store.summaries.extended", LOG_STR("dir", s->dir),
		          LOG_U64("messages", c->extending.messages));
	}
	(void)segments_pace(s, c, st.bytes_read);
	return true;
}
