/* store_salvage.c - putting a suffix aside: the entries after the last that the serving master has, too, leave the
 * journal and the index, and what they came to stays in salvage/.
 *
 * Steps, each durable before the next: (1) the suffix is copied to a file; (2) the journal is cut and the index brought
 * back; (3) what the suffix came to, against the index as it was before it, is written as items; (4) the copy is
 * removed. A crash between (1) and (2) leaves a copy of what is in the journal, which is dropped; later ones are gone
 * on with at the next opening, before anything is followed: step 3 needs the index of that very LSN. */
#include "store_salvage.h"

#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "archive_read.h"
#include "file.h"
#include "imap_flags.h"
#include "index.h"
#include "index_attribute.h"
#include "index_quota.h"
#include "index_seen.h"
#include "log.h"
#include "salvage.h"
#include "salvage_accounts.h"
#include "salvage_archived.h"
#include "salvage_file.h"
#include "store_archived.h"
#include "store_core.h"
#include "store_fill.h"
#include "store_index.h"
#include "store_message.h"
#include "store_repair.h"
#include "store_transfer.h"

struct before {
	struct store *s;
	struct kv_txn *t;
	bool has_failed;
	size_t unavailable; /* copies of archived messages that could not be read */
	struct fault archive_fault;
	struct arena arena; /* the packed messages that items refer to */
};

static bool before_mailbox(void *arg, mailbox_id_t id, struct mailbox *m_r)
{
	struct before *b = arg;
	enum kv_result r = index_mailbox(b->t, id, m_r);

	b->has_failed = b->has_failed || r == KV_FAILED;
	return r == KV_OK;
}

static bool before_message(void *arg, mailbox_id_t mailbox, uint32_t uid, struct message *m_r)
{
	struct before *b = arg;
	enum kv_result r = index_message(b->t, mailbox, uid, m_r);

	b->has_failed = b->has_failed || r == KV_FAILED;
	return r == KV_OK;
}

/* An entry of the journal stays in its mapping. A packed one is copied. */
static bool find_entry(struct before *b, lsn_t lsn, struct entry *e_r)
{
	struct buffer raw = { 0 };
	struct entry_header h;
	struct bytes head, body;

	if (store_prefers_packs(b->s, lsn) || !journal_find(&b->s->journal, lsn, &head, &body, NULL)) {
		if (store_entry_read(b->s, lsn, &raw, NULL) != STORE_OK) {
			buffer_fini(&raw);
			return false;
		}
		arena_on_free(&b->arena, free, raw.p);
		(void)entry_header_read(buffer_bytes(&raw), &h);
		head = bytes_sub(buffer_bytes(&raw), 0, h.head_size);
		body = bytes_from(buffer_bytes(&raw), h.head_size);
	}
	return entry_read(head, body, false, &b->arena, e_r, NULL) && e_r->type == ENTRY_APPEND;
}

/* This runs on the writer's loop, so it must not wait for another member's object, which that loop would fetch. */
static bool read_own_archive(struct before *b, const struct body_location *l, struct buffer *to)
{
	const struct archive_read r = { l->record.object, l->body, .size = l->body.size };

	if (b->s->archive == NULL)
		return fault_set(&b->archive_fault, FAULT_TRANSIENT,
		                 "the message is archived, and archive_url is not set");
	return archive_read(b->s->archive, &r, true, to, &b->archive_fault);
}

/* Give the stub E its message. If the archive fails, E stays a stub and gets a reference as its body. The archive is
 * then not asked again, because the member must start without it. */
static bool complete_stub(struct before *b, const struct index_body *record, struct entry *e)
{
	struct buffer message = { 0 };
	struct body_location l;

	if (!store_locate_body(b->s, e->lsn, true, &b->arena, &l)) {
		l = (struct body_location){ .body = { e->lsn, record->hash, record->size, BYTES_NONE } };
		(void)fault_set(&b->archive_fault, FAULT_OPERATOR, "only the failed master had archived the message");
	} else if (l.copy != 0) {
		return find_entry(b, l.copy, e);
	} else if (b->unavailable == 0 && read_own_archive(b, &l, &message)) {
		e->append.stub.size = 0;
	}
	arena_on_free(&b->arena, free, message.p);
	e->body = e->append.stub.size == 0 ? buffer_bytes(&message) : salvage_archived_reference(&l, &b->arena);
	return true;
}

/* A filling member reads the message when it has arrived, as it would one that the archive cannot provide now. */
static bool refer_to_old_mail(struct before *b, lsn_t body, const struct index_body *record, struct salvage_item *item)
{
	const struct body_location l = { .body = { body, record->hash, record->size, BYTES_NONE } };

	if (store_check_filled(b->s->dir, &b->archive_fault))
		return false;
	item->body = salvage_archived_reference(&l, &b->arena);
	item->structure = record->structure;
	item->is_archived = true;
	b->unavailable++;
	return true;
}

static bool before_body(void *arg, lsn_t body, struct salvage_item *item)
{
	struct before *b = arg;
	struct index_body record;
	struct entry e;

	if (index_body(b->t, body, &record) != KV_OK)
		return false;
	if (!find_entry(b, body, &e))
		return refer_to_old_mail(b, body, &record, item);
	if (e.append.stub.size > 0 && !complete_stub(b, &record, &e))
		return false;
	item->body = e.body;
	item->structure = record.structure.n > 0 ? record.structure : e.append.structure;
	item->full_size = e.append.compressed.size;
	item->is_archived = e.append.stub.size > 0;
	b->unavailable += item->is_archived;
	return item->is_archived || index_body_is(&record, e.body);
}

static bool before_is_subscribed(void *arg, struct bytes user, struct bytes name)
{
	struct before *b = arg;

	return index_subscription(b->t, user, name) == KV_OK;
}

static enum kv_result before_seen(struct kv_txn *t, mailbox_id_t mailbox, const struct attribute *of)
{
	struct message msg;
	enum kv_result r = index_seen(t, mailbox, of->user, of->uid, &msg);

	return r == KV_OK && (msg.flags & IMAP_FLAG_SEEN) == 0 ? KV_NOT_FOUND : r;
}

static bool before_attribute(void *arg, mailbox_id_t mailbox, const struct attribute *of, struct bytes *value_r)
{
	struct before *b = arg;
	enum kv_result r;

	*value_r = BYTES_NONE;
	if (bytes_equal_str(of->name, SALVAGE_SEEN))
		r = before_seen(b->t, mailbox, of);
	else
		r = index_attribute(b->t, mailbox, of, value_r);
	b->has_failed = b->has_failed || r == KV_FAILED;
	return r == KV_OK;
}

static bool before_limits(void *arg, struct bytes root, struct quota_limits *limits_r)
{
	struct before *b = arg;
	struct quota q;
	enum kv_result r = index_quota(b->t, root, &q);

	b->has_failed = b->has_failed || r == KV_FAILED;
	if (r == KV_OK)
		*limits_r = q.limits;
	return r == KV_OK;
}

/* Play the suffix on the index as it is now, and write what it came to. */
static bool write_items(struct store *s, const struct salvage_tail *x, struct before *b, struct fault *why)
{
	const struct salvage_before before = {
		before_mailbox, before_message, before_body, before_is_subscribed, before_attribute, before_limits, b
	};
	struct salvage *net = salvage_new(&before);
	const struct salvage_item *items;
	size_t at = 0, count = 0;
	bool is_over = false, ok = true;

	while (ok && !is_over) {
		struct arena a = { 0 };
		struct entry e;

		ok = salvage_tail_next(x, &at, &a, &e, &is_over, why) ? salvage_add(net, &e, why) : is_over;
		arena_fini(&a);
	}
	ok = ok && salvage_items(net, &items, &count, why);
	if (ok && b->has_failed)
		ok = fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it", s->dir);
	if (ok && count > 0) {
		struct salvage_item *owned = salvage_accounts_add(b->t, items, count);

		ok = salvage_items_write(s->salvage_dir, x->name, x->last, owned, count, why);
		free(owned);
	}
	if (ok)
		log_event(LOG_WARNING, "store.suffix.saved", LOG_STR("dir", s->salvage_dir),
		          LOG_U64("epoch", x->name.epoch), LOG_U64("from", x->name.first), LOG_U64("to", x->last),
		          LOG_U64("items", count));
	if (ok && b->unavailable > 0)
		log_event(LOG_WARNING, "store.suffix.delayed", LOG_U64("messages", b->unavailable),
		          LOG_FAULT(&b->archive_fault));
	salvage_free(&net);
	return ok;
}

/* Steps 3 and 4. The journal ends before the suffix. */
static bool finish_saving(struct store *s, struct salvage_name name, struct fault *why)
{
	struct before b = { .s = s };
	struct salvage_tail x;
	bool ok;

	while (store_applied_lsn(s) < s->journal.last) {
		if (store_apply_to(s, s->journal.last, SIZE_MAX, NULL, why) != STORE_OK)
			return false;
	}
	if (!salvage_tail_open(s->salvage_dir, name, &x, why))
		return false;
	b.t = kv_read(s->kv, why);
	ok = b.t != NULL && write_items(s, &x, &b, why);
	arena_fini(&b.arena);
	kv_end(&b.t);
	salvage_tail_close(&x);
	return ok && salvage_tail_remove(s->salvage_dir, name, why);
}

bool store_salvage_resume(struct store *s, struct fault *why)
{
	size_t count;
	struct salvage_name *names = salvage_names(s->salvage_dir, ".suffix", &count, why);
	bool ok = names != NULL;

	for (size_t i = 0; ok && i < count; i++) {
		lsn_t first = names[i].first, last = s->journal.last;
		struct salvage_tail x;
		lsn_t x_last;

		ok = salvage_tail_open(s->salvage_dir, names[i], &x, why);
		if (!ok)
			break;
		x_last = x.last;
		salvage_tail_close(&x);
		if (last >= x_last && journal_epoch_at(&s->journal, first) == names[i].epoch)
			ok = salvage_tail_remove(s->salvage_dir, names[i],
			                         why); /* the journal was not cut: there is nothing to salvage */
		else if (last >= first && last < x_last && journal_epoch_at(&s->journal, first) == names[i].epoch)
			ok = store_roll_back(s, first - 1, why) == STORE_OK &&
			     finish_saving(s, names[i], why); /* it was in part */
		else if (last + 1 == first)
			ok = finish_saving(s, names[i], why);
		else
			log_event(LOG_ERROR, "store.suffix.stranded", LOG_STR("dir", s->salvage_dir),
			          LOG_U64("epoch", names[i].epoch), LOG_U64("from", names[i].first),
			          LOG_U64("last", last));
	}
	free(names);
	return ok;
}

static enum store_result save_after(struct store *s, lsn_t lsn, bool is_relic, struct fault *why)
{
	struct salvage_name name = { journal_epoch_at(&s->journal, lsn + 1), lsn + 1 };
	enum store_result result;
	size_t count;
	lsn_t dropped;

	if (s->is_failed) {
		*why = s->failure;
		return STORE_FAILED;
	}
	dropped = packs_number(s->packs, PACKS_DROPPED);
	dropped = dropped > journal_dropped(&s->journal) ? dropped : journal_dropped(&s->journal);
	/* The index as of LSN would name messages that are not there any more. */
	if (!is_relic && lsn < store_applied_lsn(s) && lsn < dropped) {
		(void)fault_set(
			why, FAULT_OPERATOR,
			"%s: cannot go back to entry %llu: what was expunged up to entry %llu is given back already; \"roost resync\" this member, "
			"then \"roost salvage take\" what that has set aside",
			s->dir, (unsigned long long)lsn, (unsigned long long)dropped);
		return STORE_CONFLICT;
	}
	if (lsn < s->journal.last) {
		/* What was appended and is not on the disk yet nobody was told of by this member. */
		if (lsn < s->journal.durable &&
		    !salvage_tail_write(s->salvage_dir, name, &s->journal, s->journal.durable, why))
			return STORE_NO_SPACE;
		result = store_roll_back(s, lsn, why);
		if (result != STORE_OK)
			return result;
	}
	{
		/* Also one that was cut before, and not finished. */
		struct salvage_name *names = salvage_names(s->salvage_dir, ".suffix", &count, why);
		bool ok = names != NULL;

		for (size_t i = 0; ok && i < count; i++)
			ok = names[i].first != lsn + 1 || finish_saving(s, names[i], why);
		free(names);
		if (!ok)
			return STORE_NO_SPACE;
	}
	return STORE_OK;
}

enum store_result store_save_after(struct store *s, lsn_t lsn, struct fault *why)
{
	return save_after(s, lsn, false, why);
}

enum store_result store_save_relic_after(struct store *s, lsn_t lsn, struct fault *why)
{
	return save_after(s, lsn, true, why);
}

const char *store_salvage_dir(const struct store *s)
{
	return s->salvage_dir;
}
