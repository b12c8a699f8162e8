/* kv_verify.h - finds the damage that LMDB does not notice: changed keys and values.
 *
 * A store uses one of two methods:
 *
 * - Checksums. Each record has its own, and every access verifies what it returns. Earlier releases refuse such a file.
 * - A sum over all records, which only kv_verify() compares. Earlier releases can still read and write the file. */
#ifndef ROOST_KV_VERIFY_H
#define ROOST_KV_VERIFY_H

#include "buffer.h"
#include "kv.h"

/* A larger file would delay the start too much if it were verified first. */
#define KV_VERIFIED_AT_START (64u << 20)

/* Open a store with checksums for writing, without syncs. A damaged file is set aside, and the store is then empty. A
 * file without checksums is converted; if there is no room for that, it is used as it is. NULL with WHY. */
struct kv *kv_open_with_checksums(const char *dir, size_t map_size, const char *const *tables, size_t table_count,
                                  struct fault *why);
bool kv_has_checksums(const struct kv *kv);
/* Whether the file in DIR was created on a machine with another page size. It works, but without prefetching. */
bool kv_has_foreign_pages(const char *dir);

/* A cursor that does not begin at the start of TABLE verifies only keys and the lengths of values, so that it can stop
 * at a large record without reading it. Call this before the first transaction. */
void kv_defer_values(struct kv *kv, size_t table);
/* Verify the value at which C stands, if that was deferred. False: it is damaged, and the transaction has failed. */
bool kv_verify_deferred(struct kv_cursor *c);

struct kv_sum {
	size_t table; /* with KEY, which is lent, the place of the sum */
	struct bytes key;
	uint64_t max_bytes; /* a larger file is not verified when it is opened */
};
/* Verify the file, and keep its sum from now on. Call this before the first transaction. If an earlier release has
 * written the file last, its content is accepted and summed again. False with WHY: it is damaged. */
bool kv_keep_sum(struct kv *kv, const struct kv_sum *place, struct fault *why);

/* The sum as it is stored, which identifies the content. False: there is no valid one. */
bool kv_stored_sum(struct kv *kv, uint64_t *sum_r);
/* Read all records in one snapshot. False with WHY: the file is damaged. */
bool kv_verify(struct kv *kv, struct fault *why);
/* The same for a copy that is in use. Damage ends the process, and the next start recreates the file. */
void kv_verify_copy(struct kv *kv);

/* Zero-initialize, and free KEY. */
struct kv_position {
	size_t table;
	struct buffer key;
};
/* Read about MAX_BYTES of a store with checksums from AT on, and advance AT. Damage has the same effect as in any other
 * access. Returns the number of bytes, which is 0 at the end. */
uint64_t kv_verify_part(struct kv *kv, struct kv_position *at, uint64_t max_bytes);

/* Close a copy that is damaged as WHY describes, and rename its file, so that the next opening finds none. */
void kv_set_aside(struct kv **kv, const struct fault *why);

#endif
