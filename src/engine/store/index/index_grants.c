/* index_grants.c - the keys follow each change of a mailbox's name or ACL, in its transaction. */
#include "index_grants.h"

#include "cursor.h"
#include "grants.h"
#include "index_mentions.h"
#include "index_listed.h"
#include "index_tables.h"

/* Versions that keep fewer keys have other marks, so each version rebuilds the keys that another has kept. This mark
 * precedes all keys, so a rebuild removes it first. */
#define MARK_KEY GRANTS_MARK "\x01"
#define BATCH_RECORDS 10000

/* Does one step with the record KEY, VALUE. KV_NOT_FOUND: it is behind the last that counts. */
typedef enum kv_result step_fn(struct kv_txn *t, size_t table, struct bytes key, struct bytes value);

bool index_grants_own(size_t table, struct bytes key)
{
	return table == T_META && bytes_starts(key, BYTES_LIT(GRANTS_MARK));
}

/* No user sees a mailbox that is deleted or on its way here. */
static enum kv_result write_keys(struct kv_txn *t, mailbox_id_t id, struct bytes record, bool is_added)
{
	struct buffer copy = { 0 }; /* a change may move what T has lent */
	struct bytes name, acl;
	enum kv_result r;

	if (!index_decode_rights(record, &name, &acl) || names_is_deleted(name, NULL, NULL) || names_is_moving(name))
		return KV_OK;
	buffer_add(&copy, name);
	buffer_add(&copy, acl);
	name = bytes_sub(buffer_bytes(&copy), 0, name.n);
	acl = bytes_from(buffer_bytes(&copy), name.n);
	r = index_listed_count(t, id, record, is_added);
	if (r == KV_OK)
		r = is_added ? grants_add(t, T_META, name, acl) : grants_remove(t, T_META, name, acl);
	if (r == KV_OK)
		r = index_usage_count_mailbox(t, id, name, is_added);
	buffer_fini(&copy);
	return r;
}

bool index_have_same_rights(struct bytes a, struct bytes b)
{
	struct bytes a_name, a_acl, b_name, b_acl;

	return index_decode_rights(a, &a_name, &a_acl) && index_decode_rights(b, &b_name, &b_acl) &&
	       bytes_equal(a_name, b_name) && bytes_equal(a_acl, b_acl);
}

enum kv_result index_grants_change(struct kv_txn *t, struct bytes key, struct bytes record)
{
	struct bytes before;
	enum kv_result r = kv_get(t, T_MAILBOX, key, &before);

	if (r == KV_OK && index_have_same_rights(before, record))
		return KV_OK;
	if (r == KV_OK)
		r = write_keys(t, key_read_u64(key, 0), before, false);
	return r == KV_OK || r == KV_NOT_FOUND ? write_keys(t, key_read_u64(key, 0), record, true) : r;
}

enum kv_result index_grants_advance(struct kv_txn *t, lsn_t lsn)
{
	lsn_t kept;
	enum kv_result r = index_meta(t, MARK_KEY, &kept);

	return r == KV_OK && kept + 1 == lsn ? index_put_meta(t, MARK_KEY, lsn) : r;
}

bool index_grants_are_complete(struct kv_txn *t)
{
	lsn_t kept, applied;

	return index_meta(t, MARK_KEY, &kept) == KV_OK && index_meta(t, "applied", &applied) == KV_OK &&
	       kept == applied;
}

static enum kv_result remove_key(struct kv_txn *t, size_t table, struct bytes key, struct bytes value)
{
	(void)value;
	return index_grants_own(table, key) ? kv_del(t, table, key) : KV_NOT_FOUND;
}

static enum kv_result add_keys(struct kv_txn *t, size_t table, struct bytes key, struct bytes value)
{
	enum kv_result r = index_mentions_change(t, table, key, NULL, &value);

	if (r != KV_OK)
		return r;
	if (table != T_MAILBOX)
		return index_usage_count_record(t, table, key, value.n, true);
	r = kv_get(t, table, key, &value); /* a change may move what T has lent */
	return r == KV_OK ? write_keys(t, key_read_u64(key, 0), value, true) : r;
}

/* Makes KEY the smallest key behind itself. False: there is none. */
static bool advance_key(struct buffer *key)
{
	if (key->n < KV_KEY_MAX) {
		buffer_add_u8(key, '\0');
		return true;
	}
	while (key->n > 0 && ++key->p[key->n - 1] == 0)
		key->n--;
	return key->n > 0;
}

/* Up to BATCH_RECORDS steps from the key AT on, which is left behind the last. KV_NOT_FOUND: these were all. */
static enum kv_result run_batch(struct kv_txn *t, size_t table, struct buffer *at, step_fn *step)
{
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < BATCH_RECORDS; i++) {
		struct bytes key, value;
		struct kv_cursor *c = kv_seek(t, table, buffer_bytes(at), &key, &value);

		if (c == NULL)
			return KV_NOT_FOUND;
		buffer_clear(at);
		buffer_add(at, key);
		kv_cursor_end(&c);
		r = step(t, table, buffer_bytes(at), value);
		if (r == KV_OK && !advance_key(at))
			return KV_NOT_FOUND;
	}
	return r;
}

/* STEP for the records of TABLE from the key FROM on. A transaction keeps its pages in memory, so there are many. */
static bool run_batches(struct kv *kv, size_t table, struct bytes from, step_fn *step, struct fault *why)
{
	struct buffer at = { 0 };
	enum kv_result r = KV_OK;
	bool ok = true;

	buffer_add(&at, from);
	while (ok && r == KV_OK) {
		struct kv_txn *t = kv_write(kv, why);

		r = t == NULL ? KV_FAILED : run_batch(t, table, &at, step);
		ok = t != NULL && kv_commit(&t, why);
	}
	buffer_fini(&at);
	return ok && (r == KV_NOT_FOUND || fault_set(why, FAULT_OPERATOR, "the index cannot be written"));
}

static bool write_mark(struct kv *kv, struct fault *why)
{
	struct kv_txn *t = kv_write(kv, why);
	lsn_t applied;

	if (t == NULL)
		return false;
	if (index_meta(t, "applied", &applied) == KV_OK)
		(void)index_put_meta(t, MARK_KEY, applied); /* a failure shows at the commit */
	return kv_commit(&t, why);
}

bool index_grants_complete(struct kv *kv, struct fault *why)
{
	struct kv_txn *t = kv_read(kv, why);
	bool are_complete;

	if (t == NULL)
		return false;
	are_complete = index_grants_are_complete(t);
	kv_end(&t);
	return are_complete || (run_batches(kv, T_META, BYTES_LIT(GRANTS_MARK), remove_key, why) &&
	                        run_batches(kv, T_MAILBOX, BYTES_NONE, add_keys, why) &&
	                        run_batches(kv, T_ATTRIBUTE, BYTES_NONE, add_keys, why) &&
	                        run_batches(kv, T_SEEN, BYTES_NONE, add_keys, why) &&
	                        run_batches(kv, T_SUBSCRIPTION, BYTES_NONE, add_keys, why) && write_mark(kv, why));
}

void index_grants_add_groups(struct kv_txn *t, struct grants_scope *scope)
{
	grants_scope_add_groups(scope, t, T_META);
}

void index_names_end(struct index_names *w)
{
	w->has_name = false;
	kv_cursor_end(&w->cursor);
	grants_walk_close(&w->walk);
}

/* From a name that merely begins like the tree's root, move to the next name in the tree. False: there is none. */
static bool skip_into_tree(struct index_names *w, struct bytes *value_r)
{
	struct buffer below = { 0 };
	bool has;

	buffer_add(&below, w->prefix);
	buffer_add_u8(&below, '.');
	has = bytes_compare(w->name, buffer_bytes(&below)) >= 0 ||
	      kv_reseek(w->cursor, buffer_bytes(&below), &w->name, value_r);
	/* A domain may begin like that too, as in "user.al.org!news". */
	while (has && !names_is_below(w->name, w->prefix))
		has = bytes_starts(w->name, buffer_bytes(&below)) && kv_next(w->cursor, &w->name, value_r);
	buffer_fini(&below);
	return has;
}

static void accept_name(struct index_names *w, bool is_found, struct bytes value)
{
	struct cursor c;

	w->has_name = is_found && bytes_starts(w->name, w->prefix) &&
	              (!w->is_tree || names_is_in_tree(w->name, w->prefix) || skip_into_tree(w, &value));
	c = cursor_of(value);
	if (!w->has_name)
		index_names_end(w);
	else if (!cursor_u64le(&c, &w->id))
		w->id = 0;
}

void index_names_advance(struct index_names *w)
{
	struct bytes value = BYTES_NONE;
	const bool is_found = w->walk != NULL ? grants_walk_next(w->walk, &w->name, &value)
	                                      : kv_next(w->cursor, &w->name, &value);

	accept_name(w, is_found, value);
}

void index_names_begin_tree(struct kv_txn *t, struct bytes root, struct index_names *w_r)
{
	struct bytes value = BYTES_NONE;

	*w_r = (struct index_names){ .prefix = root, .is_tree = true };
	w_r->cursor = kv_seek(t, T_NAME, root, &w_r->name, &value);
	accept_name(w_r, w_r->cursor != NULL, value);
}

void index_names_begin(struct kv_txn *t, struct bytes prefix, struct bytes from, const struct grants_scope *scope,
                       struct index_names *w_r)
{
	struct bytes value = BYTES_NONE;

	*w_r = (struct index_names){ .prefix = prefix };
	if (scope != NULL && index_grants_are_complete(t)) {
		w_r->walk = grants_walk_open(t, T_NAME, T_META, scope, from);
		index_names_advance(w_r);
		return;
	}
	w_r->cursor = kv_seek(t, T_NAME, from, &w_r->name, &value);
	accept_name(w_r, w_r->cursor != NULL, value);
}
