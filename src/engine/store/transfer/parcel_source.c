/* parcel_source.c - reads a tree of mailboxes as parcels: first the list of its mailboxes if that has changed, then one
 * mailbox after the other (parcel_mailbox.c), at last what clients' commands were answered. */
#include "parcel_source_private.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "index.h"
#include "index_attribute.h"
#include "index_grants.h"
#include "index_operation.h"
#include "index_quota.h"
#include "names.h"
#include "quota.h"
#include "store_view.h"
#include "order.h"

struct parcel_source *parcel_source_new(const struct parcel_tree *tree, struct bytes position, bool is_frozen,
                                        struct fault *why)
{
	struct parcel_source *p = must_calloc(1, sizeof(*p));

	p->is_frozen = is_frozen;
	p->tree = (struct parcel_tree){ arena_copy(&p->arena, tree->root), arena_copy(&p->arena, tree->user),
		                        arena_copy(&p->arena, tree->source), tree->target_level, tree->target_archive };
	if (parcel_read_position(position, &p->arena, &p->at))
		return p;
	parcel_source_free(&p);
	(void)fault_set(why, FAULT_CLIENT, "a position that is malformed");
	return NULL;
}

void parcel_source_free(struct parcel_source **p)
{
	if (*p == NULL)
		return;
	arena_fini(&(*p)->arena);
	buffer_fini(&(*p)->gaps);
	number_set_fini(&(*p)->accepted);
	free(*p);
	*p = NULL;
}

void parcel_list_write(struct buffer *to, const struct parcel_list *l)
{
	buffer_add_u32le(to, l->count);
	buffer_add(to, buffer_bytes(&l->b));
}

void parcel_list_add_row(struct parcel_list *to, const struct index_row *row)
{
	buffer_add_bytes32(&to->b, row->key);
	buffer_add_bytes32(&to->b, row->value);
	to->count++;
}

void parcel_list_rows(struct index_scan *scan, struct parcel_list *to)
{
	struct index_row row;

	while (index_next_row(scan, &row))
		parcel_list_add_row(to, &row);
	index_scan_close(scan);
}

void parcel_source_write(struct parcel_source *p, struct parcel_head *h, struct bytes data, struct buffer *to)
{
	h->serial = p->at.serial + 1;
	h->previous = p->at.last;
	h->root = p->tree.root;
	p->at.last = parcel_write_head(to, h, data);
	p->at.serial++;
}

/* ---- the list of mailboxes ---- */

/* False: the index is damaged. */
static bool list_limits(struct kv_txn *t, struct bytes root, struct parcel_list *to)
{
	struct index_scan scan;
	struct quota q;

	index_scan_quotas(t, root, &scan);
	while (index_next_quota(&scan, &q)) {
		if (!names_is_in_tree(q.root, root))
			continue;
		buffer_add_bytes32(&to->b, q.root);
		quota_limits_write(&to->b, &q.limits);
		to->count++;
	}
	return index_scan_end(&scan);
}

struct numbers {
	mailbox_id_t *at;
	size_t count, cap;
};

static void list_numbers(struct kv_txn *t, struct bytes root, struct numbers *n)
{
	struct index_names names;

	for (index_names_begin(t, root, root, NULL, &names); names.has_name; index_names_advance(&names)) {
		if (names.id == 0 || !names_is_in_tree(names.name, root))
			continue;
		n->at = must_grow(n->at, n->count, &n->cap, sizeof(*n->at));
		n->at[n->count++] = names.id;
	}
}

static enum kv_result add_names(struct parcel_source *p, struct kv_txn *t, const struct numbers *n, struct buffer *to)
{
	buffer_add_u32le(to, (uint32_t)n->count);
	for (size_t i = 0; i < n->count; i++) {
		struct buffer id = { 0 };
		struct mailbox m;

		if (index_mailbox(t, n->at[i], &m) != KV_OK)
			return KV_FAILED;
		mailbox_object_id(&m, p->tree.source, &id);
		buffer_add_u64le(to, m.id);
		buffer_add_u32le(to, m.uidvalidity);
		buffer_add_bytes32(to, m.name);
		buffer_add_bytes32(to, buffer_bytes(&id));
		buffer_fini(&id);
	}
	return KV_OK;
}

static void add_user(const struct parcel_source *p, struct kv_txn *t, struct buffer *to)
{
	struct index_scan scan;
	struct parcel_list subscriptions = { 0 }, attributes = { 0 };
	const struct bytes user = p->tree.user;

	if (user.n > 0) {
		index_scan_subscriptions(t, user, BYTES_NONE, &scan);
		parcel_list_rows(&scan, &subscriptions);
		index_scan_user_attributes(t, 0, &(struct attribute){ .user = user }, &scan);
		parcel_list_rows(&scan, &attributes);
	}
	buffer_add_bytes32(to, user);
	parcel_list_write(to, &subscriptions);
	parcel_list_write(to, &attributes);
	buffer_fini(&subscriptions.b);
	buffer_fini(&attributes.b);
}

/* The places of these mailboxes, in their order; false: the target lacks one. */
static bool order_places(struct parcel_source *p, const struct numbers *n)
{
	struct parcel_place *places = arena_array(&p->arena, n->count, sizeof(*places));
	bool has_all = true;
	size_t old = 0;

	for (size_t i = 0; i < n->count; i++) {
		while (old < p->at.count && p->at.places[old].id < n->at[i])
			old++;
		if (old < p->at.count && p->at.places[old].id == n->at[i]) {
			places[i] = p->at.places[old];
			continue;
		}
		places[i] = (struct parcel_place){ .id = n->at[i], .next_uid = 1 };
		has_all = false;
	}
	p->at.places = places;
	p->at.count = n->count;
	return has_all;
}

static enum parcel_next read_list(struct parcel_source *p, struct kv_txn *t, struct buffer *parcel)
{
	struct parcel_head h = { .kind = PARCEL_TREE };
	struct numbers numbers = { 0 };
	struct parcel_list limits = { 0 };
	struct buffer data = { 0 };
	enum parcel_next next = PARCEL_END;
	const bool has_limits = list_limits(t, p->tree.root, &limits);
	uint64_t hash;

	list_numbers(t, p->tree.root, &numbers);
	order_sort(numbers.at, numbers.count, sizeof(*numbers.at), order_u64);
	parcel_list_write(&data, &limits);
	if (!has_limits || add_names(p, t, &numbers, &data) != KV_OK || kv_has_failed(t)) {
		next = PARCEL_FAILED;
	} else {
		add_user(p, t, &data);
		hash = entry_hash(buffer_bytes(&data));
		p->has_list = true;
		if (!order_places(p, &numbers) || hash != p->at.tree) {
			h.records = (uint32_t)numbers.count;
			parcel_source_write(p, &h, buffer_bytes(&data), parcel);
			p->at.tree = hash;
			next = PARCEL_READ;
		}
	}
	free(numbers.at);
	buffer_fini(&limits.b);
	buffer_fini(&data);
	return next;
}

/* ---- answers ---- */

/* Twice as long as frontends send a command again. */
#define ANSWERS_KEPT_S 60

struct answer_filter {
	const struct parcel_source *source;
	struct kv_txn *txn;
};

/* A mailbox that was removed permanently has left no name, so it may have been in any tree. An answer that is sent
 * needlessly expires at the target. */
static bool may_be_deleted_from(struct kv_txn *t, mailbox_id_t mailbox, struct bytes root)
{
	struct mailbox m;
	struct bytes name;

	return index_mailbox(t, mailbox, &m) != KV_OK ||
	       (names_is_deleted(m.name, &name, NULL) && names_is_in_tree(name, root));
}

static mailbox_id_t mailbox_of_tree(void *arg, mailbox_id_t mailbox)
{
	static_assert(offsetof(struct parcel_place, id) == 0, "for order_rank_u64()");
	const struct answer_filter *f = arg;
	const struct parcel_source *p = f->source;
	const size_t i = order_rank_u64(p->at.places, p->at.count, sizeof(*p->at.places), mailbox);

	if (i < p->at.count && p->at.places[i].id == mailbox)
		return mailbox;
	return may_be_deleted_from(f->txn, mailbox, p->tree.root) ? mailbox : 0;
}

static enum parcel_next read_answers(struct parcel_source *p, struct kv_txn *t, struct buffer *parcel)
{
	const struct bytes last = bytes_make(p->answered, SESSION_ID_SIZE);
	const int64_t since = clock_wall_s() - ANSWERS_KEPT_S;
	struct parcel_head h = { .kind = PARCEL_ANSWERS };
	struct answer_filter filter = { p, t };
	struct parcel_list answers = { 0 };
	struct buffer data = { 0 };
	struct index_scan scan;
	struct index_row row;
	bool has;

	index_scan_operations(t, p->is_answering ? last : BYTES_NONE, &scan);
	while ((has = index_next_row(&scan, &row)) && answers.b.n < PARCEL_SIZE) {
		if (row.key.n != SESSION_ID_SIZE || (p->is_answering && bytes_equal(row.key, last)) ||
		    !operation_is_about(row.value, since, mailbox_of_tree, &filter))
			continue;
		buffer_add_bytes32(&answers.b, row.key);
		buffer_add_bytes32(&answers.b, row.value);
		answers.count++;
		memcpy(p->answered, row.key.p, SESSION_ID_SIZE);
		p->is_answering = true;
	}
	index_scan_close(&scan);
	p->has_answered = !has;
	if (answers.count > 0) {
		h.records = answers.count;
		parcel_list_write(&data, &answers);
		parcel_source_write(p, &h, buffer_bytes(&data), parcel);
	}
	buffer_fini(&answers.b);
	buffer_fini(&data);
	return answers.count > 0 ? PARCEL_READ : PARCEL_END;
}

/* Deleted mailboxes are read in one pass, so no later list tells the target that one was purged or restored. */
static bool check_deleted_remain(const struct parcel_source *p, struct kv_txn *t, struct fault *why)
{
	struct mailbox m;

	if (!bytes_starts(p->tree.root, BYTES_LIT("DELETED.")))
		return true;
	for (size_t i = 0; i < p->at.count; i++) {
		if (index_mailbox(t, p->at.places[i].id, &m) != KV_OK || !names_is_in_tree(m.name, p->tree.root))
			return fault_set(why, FAULT_TRANSIENT,
			                 "a deleted mailbox was restored or removed during the copy");
	}
	return true;
}

enum parcel_next parcel_source_next(struct parcel_source *p, struct store_view *v, struct buffer *parcel,
                                    struct fault *why)
{
	enum parcel_next next = p->has_list ? PARCEL_END : read_list(p, store_view_txn(v), parcel);

	if (next == PARCEL_FAILED)
		(void)fault_set(why, FAULT_OPERATOR, "%.*s: the index is damaged", BYTES_FMT(p->tree.root));
	p->damage.body = 0;
	while (next == PARCEL_END && p->next < p->at.count)
		next = parcel_read_mailbox(p, v, parcel, why);
	if (next == PARCEL_END && !check_deleted_remain(p, store_view_txn(v), why))
		return PARCEL_FAILED;
	if (next == PARCEL_END && p->is_frozen && !p->has_answered)
		next = read_answers(p, store_view_txn(v), parcel);
	return next == PARCEL_FAILED && p->damage.body != 0 ? PARCEL_DAMAGED : next;
}
