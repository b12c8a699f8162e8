/* index_file.c - what concerns all tables together. */
#include "index_file.h"

#include "checkpoint_file.h"
#include "index_tables.h"
#include "kv_verify.h"

#define LOAD_BYTES (8u << 20)

const char *const store_tables[T_COUNT] = { "meta",     "name",           "mailbox",   "message",  "modseq",
	                                    "body",     "subscription",   "op",        "op-order", "salvaged",
	                                    "expunged", "expunged-order", "attribute", "quota",    "operation",
	                                    "seen",     "arriving" };

struct kv *index_open(const char *dir, uint64_t map_size, bool is_reader, struct fault *why)
{
	struct kv *kv = is_reader ? kv_open(dir, map_size, store_tables, T_COUNT, false, true, why)
	                          : kv_open_with_checksums(dir, map_size, store_tables, T_COUNT, why);

	/* Scans often end at a piece of a ledger, which is large. scan_next() verifies the records that it returns. */
	if (kv != NULL)
		kv_defer_values(kv, T_ATTRIBUTE);
	return kv;
}

enum kv_result index_clear(struct kv_txn *t)
{
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < T_COUNT; i++)
		r = kv_clear(t, i);
	return r == KV_OK ? index_put_meta(t, "format", INDEX_FORMAT) : r;
}

struct load {
	struct kv *kv;
	struct kv_txn *t;
	size_t bytes;
};

static bool load_record(void *arg, size_t table, struct bytes key, struct bytes value, struct fault *why)
{
	struct load *l = arg;
	enum kv_result r;

	if (table >= T_COUNT)
		return fault_set(why, FAULT_OPERATOR, "has a table that this program does not know");
	/* The form is there already; how far the index goes is said when all of it is there. */
	if (table == T_META && (bytes_equal_str(key, "format") || bytes_equal_str(key, "applied")))
		return true;
	if (l->bytes > LOAD_BYTES) {
		l->bytes = 0;
		if (!kv_commit(&l->t, why) || (l->t = kv_write(l->kv, why)) == NULL)
			return false;
	}
	l->bytes += key.n + value.n;
	/* "meta" alone has something before. */
	r = table == T_META ? kv_put(l->t, table, key, value) : kv_put_last(l->t, table, key, value);
	return r == KV_OK || fault_set(why, FAULT_OPERATOR, "the index cannot be written: see the line before");
}

bool index_load(struct kv *kv, struct kv_txn **t, const char *dir, lsn_t lsn, struct fault *why)
{
	struct load l = { .kv = kv, .t = *t };
	struct checkpoint_reader r = { .record = load_record, .arg = &l };
	bool ok = checkpoint_file_read(dir, lsn, &r, why);

	if (ok && r.head.format != INDEX_FORMAT)
		ok = fault_set(why, FAULT_OPERATOR, "%s/%016llx.ckp: has records of form %u, this program reads %d",
		               dir, (unsigned long long)lsn, r.head.format, INDEX_FORMAT);
	checkpoint_reader_fini(&r);
	*t = l.t;
	return ok;
}

bool index_can_load(const char *dir, lsn_t lsn)
{
	struct checkpoint_reader r = { 0 };
	struct fault ignored;
	const bool can = checkpoint_file_read(dir, lsn, &r, &ignored) && r.head.format == INDEX_FORMAT &&
	                 r.table < T_COUNT;

	checkpoint_reader_fini(&r);
	return can;
}
