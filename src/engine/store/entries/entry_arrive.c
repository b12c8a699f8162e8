/* entry_arrive.c - ARRIVE: a parcel of a tree that comes from another server (transfer/parcel.h). The bodies of its
 * messages are the APPENDs before it, which deliver nothing; it says what becomes of them.
 *
 * What it says of a message, a mailbox or a user takes the place of what was there, so that the source tells what is,
 * not what has happened. */

#include "apply_private.h"
#include "entry_row.h"
#include "index_arriving.h"
#include "index_attribute.h"
#include "index_delivery.h"
#include "index_modseq.h"
#include "index_operation.h"
#include "index_seen.h"
#include "names.h"
#include "parcel_form.h"
#include "quota.h"
#include "suffix.h"

static void write_arrive(struct buffer *to, const struct entry *e)
{
	buffer_add_bytes32(to, e->arrive.root);
	buffer_add_u64le(to, e->mailbox);
	buffer_add_bytes32(to, e->arrive.partition);
	buffer_add_u32le(to, (uint32_t)e->count);
	for (size_t i = 0; i < e->count; i++)
		buffer_add_u64le(to, e->arrive.mailboxes[i]);
	buffer_add_bytes32(to, e->arrive.parcel);
}

static bool read_arrive(struct cursor *c, struct arena *a, const struct entry_header *h, struct entry *e)
{
	(void)h;
	if (!cursor_bytes32(c, MAILBOX_NAME_MAX, &e->arrive.root) || !cursor_u64le(c, &e->mailbox) ||
	    !cursor_bytes32(c, 255, &e->arrive.partition) || !entry_read_count(c, 8, e))
		return false;
	e->arrive.mailboxes = arena_array(a, e->count, sizeof(*e->arrive.mailboxes));
	for (size_t i = 0; i < e->count; i++) {
		if (!cursor_u64le(c, &e->arrive.mailboxes[i]))
			return false;
	}
	return cursor_bytes32(c, ENTRY_HEAD_MAX, &e->arrive.parcel);
}

static bool read_parcel(const struct entry *e, struct arena *a, struct parcel_head *h)
{
	struct cursor c = cursor_of(e->arrive.parcel);
	struct fault ignored;

	return parcel_read_head(&c, a, h, &ignored) && cursor_at_end(&c) && bytes_equal(h->root, e->arrive.root);
}

static bool check_arrive(const struct entry *e)
{
	struct arena a = { 0 };
	struct parcel_head h;
	bool ok = entry_is_name(e->arrive.root);

	if (ok && e->arrive.parcel.n == 0)
		ok = e->mailbox == 0 && e->count == 0;
	else if (ok)
		ok = read_parcel(e, &a, &h) && e->lsn > h.body_count && e->count == h.name_count &&
		     (e->mailbox > 0) == (h.kind == PARCEL_MAILBOX);
	for (size_t i = 0; ok && i < e->count; i++)
		ok = e->arrive.mailboxes[i] > 0;
	arena_fini(&a);
	return ok;
}

static uint64_t count_records(struct kv_txn *t, const struct entry *e)
{
	(void)t;
	return e->count + parcel_records(e->arrive.parcel);
}

/* ---- a mailbox ---- */

/* What the parcel changes, one message after the other. */
struct arrival {
	struct kv_txn *t;
	const struct entry *e;
	const struct parcel_head *h;
	struct mailbox *m;
	struct store_changes *changes;
	uint32_t *gone; /* UIDs that were there, for those who have read them */
	size_t gone_count;
};

/* Message UID as it is here: there, or KEPT. */
static enum kv_result find_old(const struct arrival *w, uint32_t uid, struct message *old_r, bool *is_kept_r)
{
	const enum kv_result r = index_message(w->t, w->m->id, uid, old_r);
	int64_t time;

	*is_kept_r = r == KV_NOT_FOUND;
	return *is_kept_r ? index_kept(w->t, w->m->id, uid, old_r, &time) : r;
}

static enum kv_result remove_old(struct arrival *w, const struct message *old, bool was_kept)
{
	enum kv_result r;

	if (was_kept)
		return index_drop(w->t, w->m->id, old->uid, &w->changes->freed);
	r = index_del_message(w->t, w->m->id, old->uid);
	apply_count(w->m, old, -1);
	return r == KV_OK ? index_ref_body(w->t, old->body, -1, &w->changes->freed) : r;
}

static enum kv_result add_new(struct arrival *w, const struct parcel_message *p, const struct message *msg)
{
	struct index_scan range;
	enum kv_result r;

	if (p->is_kept)
		return index_keep(w->t, w->m->id, msg, p->expunged);
	r = index_put_message(w->t, w->m->id, msg);
	apply_count(w->m, msg, 1);
	if (r != KV_OK || p->attributes.count == 0)
		return r;
	index_scan_attributes(w->t, w->m->id, msg->uid, &range);
	return index_replace_rows(&range, p->attributes.at, p->attributes.count);
}

static enum kv_result put_message(struct arrival *w, const struct parcel_message *p)
{
	struct message msg = p->of, old;
	bool was_kept;
	enum kv_result r = find_old(w, msg.uid, &old, &was_kept), r2;

	if (r == KV_FAILED)
		return r;
	/* It was let go of here before it was there. */
	if (r == KV_NOT_FOUND && p->body == 0)
		return p->is_kept ? KV_OK : KV_FAILED;
	msg.body = p->body == 0 ? old.body : w->e->lsn - w->h->body_count + p->body - 1;
	r2 = index_ref_body(w->t, msg.body, 1, &w->changes->freed);
	if (r2 == KV_OK && r == KV_OK)
		r2 = remove_old(w, &old, was_kept);
	if (r == KV_OK && !was_kept && p->is_kept)
		w->gone[w->gone_count++] = msg.uid;
	return r2 == KV_OK ? add_new(w, p, &msg) : r2;
}

/* What is kept of it was told as a message. */
static enum kv_result put_gone(struct arrival *w, const struct parcel_gone *g)
{
	struct message old;
	enum kv_result r = index_message(w->t, w->m->id, g->uid, &old);

	if (r == KV_OK) {
		r = remove_old(w, &old, false);
		w->gone[w->gone_count++] = g->uid;
	}
	return r == KV_OK || r == KV_NOT_FOUND ? index_put_gone(w->t, w->m->id, g->modseq, &g->uid, 1) : r;
}

static enum kv_result put_delivered(struct arrival *w, const struct parcel_delivered *d)
{
	const struct index_delivery here = { d->id, d->uid, w->e->lsn, d->time };
	uint32_t uid;
	const enum kv_result r = index_delivered(w->t, w->m->id, d->id, &uid);

	return r == KV_NOT_FOUND ? index_put_delivery(w->t, w->m->id, &here) : r;
}

/* Of expunged messages only those in the list are kept. */
static enum kv_result let_go(struct arrival *w)
{
	struct message m = { .uid = 0 };
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK;) {
		struct index_scan scan;
		int64_t time;
		bool has;

		index_scan_kept(w->t, w->m->id, m.uid + 1, &scan);
		has = index_next_kept(&scan, &m, &time);
		if (!index_scan_end(&scan))
			return KV_FAILED;
		if (!has)
			break;
		while (i < w->h->kept_count && w->h->kept[i] < m.uid)
			i++;
		if (i == w->h->kept_count || w->h->kept[i] != m.uid)
			r = index_drop(w->t, w->m->id, m.uid, &w->changes->freed);
	}
	return r;
}

static enum kv_result put_rest(struct arrival *w)
{
	struct index_scan range;
	enum kv_result r = KV_OK;

	if (w->h->has_rest) {
		index_scan_attributes(w->t, w->m->id, 0, &range);
		r = index_replace_rows(&range, w->h->attributes.at, w->h->attributes.count);
		index_scan_seen(w->t, w->m->id, &range);
		if (r == KV_OK)
			r = index_replace_rows(&range, w->h->readers.at, w->h->readers.count);
	}
	return r == KV_OK && w->h->has_kept ? let_go(w) : r;
}

static uint32_t next_gone(const void *arg, size_t at)
{
	const struct arrival *w = arg;

	return at < w->gone_count ? w->gone[at] : 0;
}

static enum kv_result put_messages(struct arrival *w)
{
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < w->h->message_count; i++)
		r = put_message(w, &w->h->messages[i]);
	for (size_t i = 0; r == KV_OK && i < w->h->gone_count; i++)
		r = put_gone(w, &w->h->gone[i]);
	for (size_t i = 0; r == KV_OK && i < w->h->delivered_count; i++)
		r = put_delivered(w, &w->h->delivered[i]);
	if (r == KV_OK && w->gone_count > 0)
		r = index_expunge_seen(w->t, w->m->id, next_gone, w);
	return r;
}

/* The record is the source's, but for what belongs to this server, and the sums over what is here. */
static enum kv_result apply_mailbox(struct kv_txn *t, const struct entry *e, const struct parcel_head *h,
                                    struct arena *a, struct store_changes *changes)
{
	struct mailbox here, m;
	struct arrival w = { .t = t, .e = e, .h = h, .m = &here, .changes = changes };
	struct arriving row;
	enum kv_result r = apply_read_mailbox(t, e->mailbox, a, &here);

	changes_note_remains(changes, e->arrive.parcel);
	w.gone = arena_array(a, h->message_count + h->gone_count, sizeof(*w.gone));
	if (r == KV_OK)
		r = put_messages(&w);
	if (r == KV_OK)
		r = put_rest(&w);
	if (r == KV_OK && !index_read_mailbox(h->record, &m))
		r = KV_FAILED;
	if (r != KV_OK)
		return r;
	m.id = here.id;
	m.name = here.name;
	m.partition = here.partition;
	m.object_id = here.object_id;
	m.exists = here.exists;
	m.unseen = here.unseen;
	m.deleted = here.deleted;
	m.bytes = here.bytes;
	m.digest = here.digest;
	r = index_put_mailbox(t, &m);
	if (r == KV_OK)
		r = index_arriving(t, e->arrive.root, h->source, &row);
	if (r != KV_OK)
		return r;
	row.name = arena_copy(a, row.name);
	row.place = h->position;
	return index_put_arriving(t, e->arrive.root, &row);
}

/* ---- the tree ---- */

static enum kv_result make_mailbox(struct kv_txn *t, const struct entry *e, mailbox_id_t id,
                                   const struct parcel_name *n)
{
	struct buffer name = { 0 };
	struct mailbox m = { .id = id,
		             .partition = e->arrive.partition,
		             .uidvalidity = n->uidvalidity,
		             .uidnext = 1,
		             .highestmodseq = 1,
		             .object_id = n->object_id };
	uint64_t last, validity;
	enum kv_result r;

	names_add_moving(n->name, id, &name);
	m.name = buffer_bytes(&name);
	r = index_put_mailbox(t, &m);
	if (r == KV_OK)
		r = index_put_name(t, m.name, id);
	if (r == KV_OK)
		r = index_meta(t, "mailbox", &last);
	if (r == KV_OK && id > last)
		r = index_put_meta(t, "mailbox", id);
	if (r == KV_OK)
		r = index_meta(t, "uidvalidity", &validity);
	if (r == KV_OK && n->uidvalidity > validity && n->uidvalidity < UIDVALIDITY_LAST)
		r = index_put_meta(t, "uidvalidity", n->uidvalidity);
	buffer_fini(&name);
	return r;
}

static enum kv_result put_name(struct kv_txn *t, const struct entry *e, mailbox_id_t id, const struct parcel_name *n,
                               struct arena *a)
{
	struct arriving row = { .place = BYTES_NONE };
	struct mailbox m;
	enum kv_result r = index_mailbox(t, id, &m);

	if (r == KV_NOT_FOUND) {
		r = make_mailbox(t, e, id, n);
	} else if (r == KV_OK) {
		r = index_arriving(t, e->arrive.root, n->id, &row);
		row.place = r == KV_OK ? arena_copy(a, row.place) : BYTES_NONE;
		r = r == KV_NOT_FOUND ? KV_OK : r;
	}
	row.source = n->id;
	row.mailbox = id;
	row.name = n->name;
	return r == KV_OK ? index_put_arriving(t, e->arrive.root, &row) : r;
}

/* Mailboxes that the source has no more were deleted before. */
static enum kv_result forget_others(struct kv_txn *t, const struct entry *e, const struct parcel_head *h)
{
	struct arriving row = { 0 };
	enum kv_result r;
	size_t i = 0;

	while ((r = index_next_arriving(t, e->arrive.root, row.source, &row)) == KV_OK) {
		while (i < h->name_count && h->names[i].id < row.source)
			i++;
		if (i < h->name_count && h->names[i].id == row.source)
			continue;
		r = index_del_arriving(t, e->arrive.root, row.source);
		if (r != KV_OK)
			return r;
	}
	return r == KV_NOT_FOUND ? KV_OK : r;
}

static enum kv_result put_user(struct kv_txn *t, const struct parcel_head *h)
{
	struct index_scan range;

	if (h->user.n == 0)
		return KV_OK;
	index_scan_subscriptions(t, h->user, BYTES_NONE, &range);
	/* His attributes of the server are the murder's (`metadata_server`), and stay where they are. */
	return index_replace_rows(&range, h->subscriptions.at, h->subscriptions.count);
}

static enum kv_result apply_tree(struct kv_txn *t, const struct entry *e, const struct parcel_head *h, struct arena *a)
{
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < h->name_count; i++)
		r = put_name(t, e, e->arrive.mailboxes[i], &h->names[i], a);
	if (r == KV_OK)
		r = forget_others(t, e, h);
	return r == KV_OK ? put_user(t, h) : r;
}

struct here {
	struct kv_txn *t;
	struct bytes root;
};

static mailbox_id_t mailbox_here(void *arg, mailbox_id_t mailbox)
{
	const struct here *h = arg;
	struct arriving row;

	return index_arriving(h->t, h->root, mailbox, &row) == KV_OK ? row.mailbox : 0;
}

static enum kv_result apply_answers(struct kv_txn *t, const struct parcel_head *h)
{
	struct here here = { t, h->root };
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < h->answers.count; i++)
		r = index_bring_operation(t, h->answers.at[i].key, h->answers.at[i].value, mailbox_here, &here);
	return r;
}

static enum kv_result apply_parcel(struct kv_txn *t, const struct entry *e, const struct parcel_head *h,
                                   struct arena *a, struct store_changes *changes)
{
	switch (h->kind) {
	case PARCEL_TREE:
		return apply_tree(t, e, h, a);
	case PARCEL_MAILBOX:
		return apply_mailbox(t, e, h, a, changes);
	case PARCEL_ANSWERS:
		return apply_answers(t, h);
	}
	return KV_FAILED;
}

/* The tree's own record: which parcel was the last; of a list also what it said. */
static enum kv_result note_parcel(struct kv_txn *t, const struct entry *e, const struct parcel_head *h)
{
	struct arriving_tree tree = { 0 };
	struct buffer limits = { 0 };
	enum kv_result r = index_arriving_tree(t, e->arrive.root, &tree);

	if (r == KV_OK || r == KV_NOT_FOUND) {
		buffer_add(&limits, tree.limits);
		r = KV_OK;
	}
	if (h->kind == PARCEL_TREE) {
		tree.tree = entry_hash(h->tree);
		buffer_clear(&limits);
		for (size_t i = 0; i < h->limit_count; i++) {
			buffer_add_bytes32(&limits, h->limits[i].root);
			quota_limits_write(&limits, &h->limits[i].limits);
		}
	}
	tree.serial = h->serial;
	tree.last = h->own;
	tree.limits = buffer_bytes(&limits);
	r = r == KV_OK ? index_put_arriving_tree(t, e->arrive.root, &tree) : r;
	buffer_fini(&limits);
	return r;
}

static enum kv_result apply_arrive(struct kv_txn *t, const struct entry *e, struct arena *a,
                                   struct store_changes *changes)
{
	struct parcel_head h;
	enum kv_result r;

	if (e->arrive.parcel.n == 0)
		return index_drop_arriving(t, e->arrive.root);
	if (!read_parcel(e, a, &h))
		return KV_FAILED;
	r = apply_parcel(t, e, &h, a, changes);
	return r == KV_OK ? note_parcel(t, e, &h) : r;
}

/* What has come is lost with the suffix: the source sends it again. Its mailboxes are known, since they may be deleted
 * or renamed behind it. */
static bool salvage_arrive(struct salvage *s, const struct entry *e, struct fault *why)
{
	struct parcel_head h;

	if (e->arrive.parcel.n == 0)
		return true;
	if (!read_parcel(e, &s->arena, &h) || h.name_count != e->count)
		return salvage_unfit(why, e, "its parcel is malformed");
	for (size_t i = 0; i < e->count; i++) {
		struct buffer name = { 0 };
		struct box *b;

		if (salvage_find_box(s, e->arrive.mailboxes[i]) != NULL)
			continue;
		names_add_moving(h.names[i].name, e->arrive.mailboxes[i], &name);
		b = arena_zalloc(&s->arena, sizeof(*b));
		b->id = e->arrive.mailboxes[i];
		b->made_epoch = b->name_epoch = e->epoch;
		b->made_lsn = b->name_lsn = e->lsn;
		b->name = arena_copy(&s->arena, buffer_bytes(&name));
		b->partition = arena_copy(&s->arena, e->arrive.partition);
		(void)map_put_u64(&s->mailboxes, b->id, b);
		buffer_fini(&name);
	}
	return true;
}

const struct entry_row entry_arrive = {
	.write = write_arrive,
	.read = read_arrive,
	.check = check_arrive,
	.apply = apply_arrive,
	.index_bytes = ENTRY_RECORD_BYTES,
	.count = count_records,
	.salvage = salvage_arrive,
};
