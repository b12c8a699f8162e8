/* parcel_target.c - what has arrived at the target, and whether it can settle. The parcels themselves are taken by
 * changes/ops_arrive.c. */

#include "index.h"
#include "index_archive.h"
#include "index_arriving.h"
#include "index_quota.h"
#include "names.h"
#include "number_set.h"
#include "parcel.h"
#include "parcel_form.h"
#include "quota.h"
#include "store_view.h"

static enum store_result damaged(struct bytes root, struct fault *why)
{
	(void)fault_set(why, FAULT_OPERATOR, "%.*s: the index is damaged", BYTES_FMT(root));
	return STORE_FAILED;
}

enum store_result parcel_position(struct store_view *v, const struct parcel_tree *tree, struct buffer *to,
                                  struct fault *why)
{
	struct kv_txn *t = store_view_txn(v);
	struct arriving_tree all;
	struct arriving row = { 0 };
	struct mailbox m;
	enum kv_result r = index_arriving_tree(t, tree->root, &all);

	if (r != KV_OK)
		return r == KV_NOT_FOUND ? STORE_OK : damaged(tree->root, why);
	parcel_write_position(to, all.serial, all.last, all.tree);
	while ((r = index_next_arriving(t, tree->root, row.source, &row)) == KV_OK) {
		if (index_mailbox(t, row.mailbox, &m) == KV_OK && names_is_moving(m.name))
			parcel_write_position_of(to, row.source, row.place);
	}
	return r == KV_NOT_FOUND ? STORE_OK : damaged(tree->root, why);
}

enum store_result parcel_arrived(struct store_view *v, struct bytes root, struct parcel_arrived *a_r, struct fault *why)
{
	struct kv_txn *t = store_view_txn(v);
	struct arriving row = { 0 };
	struct mailbox m;
	enum kv_result r;

	*a_r = (struct parcel_arrived){ 0 };
	while ((r = index_next_arriving(t, root, row.source, &row)) == KV_OK) {
		if (index_mailbox(t, row.mailbox, &m) != KV_OK || !names_is_moving(m.name))
			continue;
		a_r->mailboxes++;
		a_r->messages += m.exists;
		a_r->bytes += m.bytes;
	}
	return r == KV_NOT_FOUND ? STORE_OK : damaged(root, why);
}

struct borrowed_search {
	struct kv_txn *t;
	struct index_body_finder finder;
	struct archive_record latest;
	struct number_set *found;
};

/* False, also for the next: the index is damaged. */
static bool note_if_borrowed(struct borrowed_search *s, lsn_t body)
{
	struct index_body b;

	if (index_find_body(s->t, &s->finder, body, &b) != KV_OK)
		return false;
	if (b.object == 0 || b.object == s->latest.number)
		return true;
	if (index_archived(s->t, b.object, &s->latest) != KV_OK)
		return false;
	if (s->latest.lender.holder != 0)
		number_set_add(s->found, b.object);
	return true;
}

static bool find_borrowed_in(struct borrowed_search *s, mailbox_id_t mailbox)
{
	struct index_scan scan;
	struct message m;
	int64_t expunged;
	bool ok = true;

	index_scan_messages(s->t, mailbox, 0, &scan);
	while (ok && index_next_message(&scan, &m))
		ok = note_if_borrowed(s, m.body);
	ok = index_scan_end(&scan) && ok;
	index_scan_kept(s->t, mailbox, 0, &scan);
	while (ok && index_next_kept(&scan, &m, &expunged))
		ok = note_if_borrowed(s, m.body);
	return index_scan_end(&scan) && ok;
}

enum store_result parcel_borrowed(struct store_view *v, struct bytes root, struct number_set *to, struct fault *why)
{
	struct borrowed_search s = { .t = store_view_txn(v), .found = to };
	struct archive_totals totals;
	struct arriving row = { 0 };
	enum kv_result r = index_archive_totals(s.t, &totals);

	if (r == KV_OK && totals.borrowed == 0)
		return STORE_OK;
	while (r == KV_OK && (r = index_next_arriving(s.t, root, row.source, &row)) == KV_OK)
		r = find_borrowed_in(&s, row.mailbox) ? KV_OK : KV_FAILED;
	index_body_finder_end(&s.finder);
	return r == KV_NOT_FOUND ? STORE_OK : damaged(root, why);
}

/* Whether the tree brings limits for NAME along. */
static bool has_limits(struct bytes limits, struct bytes name)
{
	struct cursor c = cursor_of(limits);
	struct quota_limits ignored;
	struct bytes root;

	while (cursor_bytes32(&c, MAILBOX_NAME_MAX, &root) && quota_limits_read(&c, &ignored)) {
		if (names_is_in_tree(name, root))
			return true;
	}
	return false;
}

enum store_result parcel_check(struct store_view *v, struct bytes root, struct fault *why)
{
	struct kv_txn *t = store_view_txn(v);
	uint64_t more[QUOTA_RESOURCES] = { 0 };
	struct arriving_tree tree;
	struct arriving row = { 0 };
	struct quota above;
	struct mailbox m;
	mailbox_id_t ignored;
	enum kv_result r = index_arriving_tree(t, root, &tree);
	bool has_any = false;

	while (r == KV_OK && (r = index_next_arriving(t, root, row.source, &row)) == KV_OK) {
		if (index_mailbox(t, row.mailbox, &m) != KV_OK || !names_is_moving(m.name))
			continue;
		has_any = true;
		if (index_name(t, row.name, &ignored) == KV_OK) {
			(void)fault_set(why, FAULT_CLIENT, "there is a mailbox %.*s here already", BYTES_FMT(row.name));
			return STORE_EXISTS;
		}
		if (has_limits(tree.limits, row.name))
			continue;
		more[QUOTA_STORAGE] += m.bytes;
		more[QUOTA_MESSAGE] += m.exists;
		more[QUOTA_MAILBOX]++;
	}
	if (r != KV_NOT_FOUND)
		return damaged(root, why);
	if (!has_any) {
		(void)fault_set(why, FAULT_CLIENT, "nothing of %.*s has arrived", BYTES_FMT(root));
		return STORE_NO_MAILBOX;
	}
	if (index_quota_of(t, root, &above) == KV_OK && quota_is_exceeded_by(&above, more)) {
		(void)fault_set(why, FAULT_CLIENT, "%.*s does not fit into the quota of %.*s here", BYTES_FMT(root),
		                BYTES_FMT(above.root));
		return STORE_OVER_QUOTA;
	}
	return STORE_OK;
}

bool parcel_next_root(struct store_view *v, struct bytes after, struct buffer *root_r)
{
	return index_next_arriving_root(store_view_txn(v), after, root_r);
}
