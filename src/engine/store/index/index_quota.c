/* index_quota.c - quota roots in the index: their limits, and what their mailboxes come to together.
 *
 * What a root's counters are at any LSN is the sum over the mailboxes whose nearest root it is. They are kept up as the
 * mailboxes' records change (index_put_mailbox()), so that neither asking for them nor checking a limit walks anything.
 * Only where a root is made, and where one moves with its mailbox, the names below it are walked, once.
 *
 * A root's counters cover its own partition. The few mailboxes that it has on others are added up on each request. */
#include "index_quota.h"

#include <string.h>

#include "index_attribute.h"
#include "index_tables.h"
#include "index_usage.h"
#include "quota.h"
#include "store_records.h"

/* Up to this many bytes of annotations under a root are read, to count their values alone. Beyond it, their names count
 * too, because the counters include those. */
#define ANNOTATIONS_READ_MAX (1024 * 1024)

/* What is added up for each mailbox. */
enum summed { SUM_MESSAGES, SUM_ANNOTATIONS, SUM_ANNOTATION_VALUES };

/* ROOT is borrowed by q_r. */
enum kv_result index_quota(struct kv_txn *t, struct bytes root, struct quota *q_r)
{
	struct bytes value;
	enum kv_result r = kv_get(t, T_QUOTA, root, &value);
	struct cursor c;

	if (r != KV_OK)
		return r;
	c = cursor_of(value);
	q_r->root = root;
	for (unsigned i = 0; i < QUOTA_RESOURCES; i++) {
		if (!cursor_u64le(&c, &q_r->used[i]))
			return KV_FAILED;
	}
	return quota_limits_read(&c, &q_r->limits) ? KV_OK : KV_FAILED;
}

enum kv_result index_quota_of(struct kv_txn *t, struct bytes mailbox, struct quota *q_r)
{
	enum kv_result r;

	if (!index_has_quotas(t))
		return KV_NOT_FOUND;
	do {
		r = index_quota(t, mailbox, q_r);
	} while (r == KV_NOT_FOUND && quota_above(&mailbox));
	return r;
}

static enum kv_result put_root(struct kv_txn *t, const struct quota *q)
{
	struct buffer b = { 0 };
	enum kv_result r;

	for (unsigned i = 0; i < QUOTA_RESOURCES; i++)
		buffer_add_u64le(&b, q->used[i]);
	quota_limits_write(&b, &q->limits);
	r = index_put_counted(t, T_QUOTA, q->root, buffer_bytes(&b));
	buffer_fini(&b);
	return r;
}

/* Counts are modulo 2^64, so that a difference can be added. */
static enum kv_result charge(struct kv_txn *t, struct bytes mailbox, const uint64_t by[QUOTA_RESOURCES])
{
	struct quota q;
	enum kv_result r = index_quota_of(t, mailbox, &q);

	if (r != KV_OK)
		return r == KV_NOT_FOUND ? KV_OK : r;
	for (unsigned i = 0; i < QUOTA_RESOURCES; i++)
		q.used[i] += by[i];
	return put_root(t, &q);
}

enum kv_result index_recount(struct kv_txn *t, mailbox_id_t id, const struct mailbox *m)
{
	uint8_t name[MAILBOX_NAME_MAX];
	struct mailbox old = { 0 };
	uint64_t by[QUOTA_RESOURCES] = { 0 };
	enum kv_result r;

	if (!index_has_quotas(t))
		return KV_OK;
	r = index_mailbox(t, id, &old);
	if (r == KV_FAILED)
		return r;
	if (r == KV_OK && m != NULL && bytes_equal(old.name, m->name)) {
		by[QUOTA_STORAGE] = m->bytes - old.bytes;
		by[QUOTA_MESSAGE] = (uint64_t)m->exists - old.exists;
		return by[QUOTA_STORAGE] == 0 && by[QUOTA_MESSAGE] == 0 ? KV_OK : charge(t, m->name, by);
	}
	if (r == KV_OK) {
		/* The page that lends it changes. */
		memcpy(name, old.name.p, old.name.n);
		by[QUOTA_STORAGE] = 0 - old.bytes;
		by[QUOTA_MESSAGE] = (uint64_t)0 - old.exists;
		by[QUOTA_MAILBOX] = (uint64_t)0 - 1;
		r = charge(t, bytes_make(name, old.name.n), by);
		if (r != KV_OK)
			return r;
	}
	if (m == NULL)
		return KV_OK;
	by[QUOTA_STORAGE] = m->bytes;
	by[QUOTA_MESSAGE] = m->exists;
	by[QUOTA_MAILBOX] = 1;
	return charge(t, m->name, by);
}

/* The nearest root of MAILBOX in any partition, with the counters of *HOLDER_R alone. If several partitions have that
 * root, the one with the mailbox of its name is chosen, because SETQUOTA changes that one. */
static enum kv_result nearest_root(const struct index_set *set, struct bytes mailbox, struct quota *q_r,
                                   struct kv_txn **holder_r)
{
	*holder_r = NULL;
	for (size_t i = 0; i < set->count; i++) {
		struct quota q;
		mailbox_id_t id;
		const enum kv_result r = index_quota_of(set->at[i], mailbox, &q);

		if (r == KV_FAILED)
			return r;
		if (r == KV_OK && (*holder_r == NULL || q.root.n > q_r->root.n ||
		                   (q.root.n == q_r->root.n && index_name(set->at[i], q.root, &id) == KV_OK))) {
			*q_r = q;
			*holder_r = set->at[i];
		}
	}
	return *holder_r == NULL ? KV_NOT_FOUND : KV_OK;
}

/* Add the mailbox NAME of T, unless SET has a root for it that is longer than ROOT_LENGTH. */
static enum kv_result add_mailbox(const struct index_set *set, struct kv_txn *t, struct bytes name, mailbox_id_t id,
                                  size_t root_length, enum summed what, uint64_t sum[QUOTA_ALL_RESOURCES])
{
	struct mailbox m;
	struct quota near;
	struct kv_txn *holder;
	enum kv_result r = nearest_root(set, name, &near, &holder);

	if (r == KV_FAILED || (r == KV_OK && near.root.n > root_length))
		return r;
	if (what != SUM_MESSAGES) {
		const uint64_t charged = index_usage_of_mailbox(t, id);

		sum[QUOTA_ANNOTATIONS] += what == SUM_ANNOTATIONS ? charged : index_annotation_bytes(t, id, charged);
		return KV_OK;
	}
	r = index_mailbox(t, id, &m);
	if (r != KV_OK)
		return KV_FAILED;
	sum[QUOTA_STORAGE] += m.bytes;
	sum[QUOTA_MESSAGE] += m.exists;
	sum[QUOTA_MAILBOX]++;
	return KV_OK;
}

/* Walks the names below a root: those of a domain that begins like it are not. */
struct below {
	struct buffer prefix;
	struct kv_cursor *cursor;
	bool is_started;
};

static bool below_next(struct kv_txn *t, struct below *w, struct bytes root, struct bytes *name_r, struct bytes *id_r)
{
	bool has;

	do {
		if (w->is_started) {
			has = w->cursor != NULL && kv_next(w->cursor, name_r, id_r);
		} else {
			w->is_started = true;
			buffer_add(&w->prefix, root);
			buffer_add_u8(&w->prefix, '.');
			w->cursor = kv_seek(t, T_NAME, buffer_bytes(&w->prefix), name_r, id_r);
			has = w->cursor != NULL;
		}
		if (!has || !bytes_starts(*name_r, buffer_bytes(&w->prefix)))
			return false;
	} while (bytes_find(bytes_from(*name_r, w->prefix.n), '!') < name_r->n - w->prefix.n);
	return true;
}

static void below_end(struct below *w)
{
	kv_cursor_end(&w->cursor);
	buffer_fini(&w->prefix);
}

static enum kv_result sum_below(const struct index_set *set, struct kv_txn *t, struct bytes root, enum summed what,
                                uint64_t sum[QUOTA_ALL_RESOURCES])
{
	struct below w = { 0 };
	struct bytes name, value;
	mailbox_id_t id;
	enum kv_result r = index_name(t, root, &id);

	if (r == KV_OK)
		r = add_mailbox(set, t, root, id, root.n, what, sum);
	if (r == KV_FAILED)
		return r;
	r = KV_OK;
	while (r == KV_OK && below_next(t, &w, root, &name, &value)) {
		struct cursor c = cursor_of(value);

		r = cursor_u64le(&c, &id) ? add_mailbox(set, t, name, id, root.n, what, sum) : KV_FAILED;
	}
	below_end(&w);
	return r == KV_OK && kv_has_failed(t) ? KV_FAILED : r;
}

/* Whether a partition other than HOLDER has a root below ROOT. HOLDER's counters do not allow for it. */
static bool has_root_elsewhere(const struct index_set *set, const struct kv_txn *holder, struct bytes root)
{
	struct buffer prefix = { 0 };
	bool has = false;

	buffer_add(&prefix, root);
	buffer_add_u8(&prefix, '.');
	for (size_t i = 0; !has && i < set->count; i++) {
		struct bytes key, value;
		struct kv_cursor *c = set->at[i] == holder
		                              ? NULL
		                              : kv_seek(set->at[i], T_QUOTA, buffer_bytes(&prefix), &key, &value);

		has = c != NULL && bytes_starts(key, buffer_bytes(&prefix));
		kv_cursor_end(&c);
	}
	buffer_fini(&prefix);
	return has;
}

enum kv_result index_quota_in_use(const struct index_set *set, struct bytes mailbox, struct quota *q_r)
{
	struct kv_txn *holder;
	enum kv_result r = nearest_root(set, mailbox, q_r, &holder);
	const bool recounts = r == KV_OK && set->count > 1 && has_root_elsewhere(set, holder, q_r->root);

	if (recounts)
		memset(q_r->used, 0, sizeof(q_r->used));
	for (size_t i = 0; r == KV_OK && i < set->count; i++) {
		struct kv_txn *t = set->at[i];
		mailbox_id_t inbox;

		if (t != holder || recounts)
			r = sum_below(set, t, q_r->root, SUM_MESSAGES, q_r->used);
		if (index_name(t, q_r->root, &inbox) == KV_OK)
			q_r->used[QUOTA_STORAGE] += index_script_usage(t, inbox).bytes;
		if (kv_has_failed(t))
			r = KV_FAILED;
	}
	return r;
}

static enum kv_result sum_annotations(const struct index_set *set, enum summed what, struct quota *q)
{
	enum kv_result r = KV_OK;

	q->used[QUOTA_ANNOTATIONS] = 0;
	for (size_t i = 0; r == KV_OK && i < set->count; i++)
		r = sum_below(set, set->at[i], q->root, what, q->used);
	return r;
}

/* The usage includes the names. */
static enum kv_result add_annotation_bound(const struct index_set *set, struct quota *q)
{
	const struct attribute of = { .user = BYTES_LIT(QUOTA_USER), .name = BYTES_LIT(QUOTA_ANNOTATIONS_NAME) };
	enum kv_result r = KV_NOT_FOUND;
	struct bytes limit;

	for (size_t i = 0; r == KV_NOT_FOUND && i < set->count; i++) {
		mailbox_id_t id;

		if ((r = index_name(set->at[i], q->root, &id)) == KV_OK)
			r = index_attribute(set->at[i], id, &of, &limit);
	}
	if (r != KV_OK || !bytes_to_u64(limit, INT64_MAX, &q->limits.limit[QUOTA_ANNOTATIONS]))
		return r == KV_FAILED ? r : KV_OK;
	q->limits.is_limited[QUOTA_ANNOTATIONS] = true;
	return sum_annotations(set, SUM_ANNOTATIONS, q);
}

enum kv_result index_annotation_bound(const struct index_set *set, struct bytes mailbox, struct quota *q_r)
{
	struct kv_txn *holder;
	const enum kv_result r = nearest_root(set, mailbox, q_r, &holder);

	return r == KV_OK ? add_annotation_bound(set, q_r) : r;
}

enum kv_result index_annotation_quota(const struct index_set *set, struct quota *q)
{
	const enum kv_result r = add_annotation_bound(set, q);

	return r == KV_OK && q->limits.is_limited[QUOTA_ANNOTATIONS] &&
	                       q->used[QUOTA_ANNOTATIONS] <= ANNOTATIONS_READ_MAX
	               ? sum_annotations(set, SUM_ANNOTATION_VALUES, q)
	               : r;
}

enum kv_result index_set_quota(struct kv_txn *t, struct bytes root, const struct quota_limits *limits)
{
	struct quota q = { 0 }, above;
	enum kv_result r = index_quota(t, root, &q);

	if (r == KV_NOT_FOUND) {
		q = (struct quota){ .root = root };
		r = sum_below(&(struct index_set){ &t, 1 }, t, root, SUM_MESSAGES, q.used);
		if (r == KV_OK)
			r = index_quota_of(t, root, &above);
		if (r == KV_OK) {
			for (unsigned i = 0; i < QUOTA_RESOURCES; i++)
				above.used[i] -= q.used[i];
			r = put_root(t, &above);
		}
	}
	if (r == KV_FAILED || r == KV_FULL)
		return r;
	q.limits = *limits;
	return put_root(t, &q);
}

/* What it governs is the next root's above. */
static enum kv_result drop_root(struct kv_txn *t, const struct quota *q)
{
	enum kv_result r = index_del_counted(t, T_QUOTA, q->root);

	return r == KV_OK ? charge(t, q->root, q->used) : r;
}

enum kv_result index_move_quota(struct kv_txn *t, struct bytes from, struct bytes to)
{
	struct quota q, taken;
	enum kv_result r = index_quota(t, from, &q);

	if (r == KV_OK)
		r = drop_root(t, &q);
	if (r != KV_OK)
		return r == KV_NOT_FOUND ? KV_OK : r;
	r = index_quota(t, to, &taken);
	return r == KV_NOT_FOUND ? index_set_quota(t, to, &q.limits) : r;
}

bool index_has_below(struct kv_txn *t, struct bytes root)
{
	struct below w = { 0 };
	struct bytes name, value;
	mailbox_id_t id;
	bool has = index_name(t, root, &id) == KV_OK || below_next(t, &w, root, &name, &value);

	below_end(&w);
	return has;
}

enum kv_result index_tidy_quotas(struct kv_txn *t, struct bytes name)
{
	enum kv_result r = KV_OK;

	if (!index_has_quotas(t))
		return KV_OK;
	do {
		struct quota q;

		r = index_quota(t, name, &q);
		if (r == KV_OK && q.used[QUOTA_MAILBOX] == 0 && !index_has_below(t, name))
			r = kv_has_failed(t) ? KV_FAILED : drop_root(t, &q);
	} while ((r == KV_OK || r == KV_NOT_FOUND) && quota_above(&name));
	return r == KV_NOT_FOUND ? KV_OK : r;
}

bool index_has_quotas(struct kv_txn *t)
{
	return kv_count(t, T_QUOTA) > 0;
}

void index_scan_quotas(struct kv_txn *t, struct bytes prefix, struct index_scan *s_r)
{
	scan_begin(t, T_QUOTA, prefix, prefix.n, s_r);
}

bool index_next_quota(struct index_scan *s, struct quota *q_r)
{
	for (; scan_next(s); s->is_damaged = true) {
		if (index_quota(s->txn, s->key, q_r) == KV_OK)
			return true;
	}
	return false;
}

enum kv_result index_quota_root_from(struct kv_txn *t, struct bytes from, struct bytes *root_r)
{
	struct bytes value;

	return kv_get_from(t, T_QUOTA, from.n > 0 ? bytes_sub(from, 0, KV_KEY_MAX) : BYTES_LIT("\0"), root_r, &value);
}
