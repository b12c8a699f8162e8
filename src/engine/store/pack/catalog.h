/* catalog.h - the tables that locate items in packs (docs/internals/formats.md, "Catalog"). They are local to a member,
 * and can be rebuilt from the packs.
 *
 * A failed access makes the transaction fail (kv_has_failed()), so functions that write return nothing. */
#ifndef ROOST_STORE_PACK_CATALOG_H
#define ROOST_STORE_PACK_CATALOG_H

#include "extent.h"
#include "kv.h"

enum catalog_table {
	CATALOG_META,
	CATALOG_EXTENT,
	CATALOG_PACK,
	CATALOG_HOME,
	CATALOG_USE,
	CATALOG_GARBAGE,
	CATALOG_TABLES,
};

#define CATALOG_KEY_SIZE 17

/* NULL with WHY. A file that is damaged is set aside, and the catalog is then empty. */
struct kv *catalog_open(const char *dir, size_t map_size, bool is_reader, struct fault *why);

/* 0 if it is not set. */
uint64_t catalog_number(struct kv_txn *t, const char *name);
void catalog_put_number(struct kv_txn *t, const char *name, uint64_t value);

/* Whether catalog_seek() or catalog_home() would find their pages in memory. With MAY_WAIT they are loaded. */
bool catalog_load_extent(struct kv_txn *t, struct pack_key at, bool may_wait);
bool catalog_load_home(struct kv_txn *t, lsn_t body, bool may_wait);
/* Before the attachment of use number AT of E is looked up. If the one before it was looked up recently, the mailbox is
 * being read in order, and the pages for the next ones are loaded together. */
void catalog_load_uses(struct kv_txn *t, const struct extent *e, size_t at);

/* ---- extents ---- */

/* The key of the extent whose range ends at AT. */
struct bytes catalog_extent_key(uint8_t to[CATALOG_KEY_SIZE], struct pack_key at);
/* The description of the first extent of AT's stream that ends at or behind AT, which may have a later owner, and where
 * it ends. False: there is none. */
bool catalog_seek(struct kv_txn *t, struct pack_key at, struct pack_key *end_r, struct bytes *description_r);
/* Move AT behind END. False: no key follows. */
bool catalog_step_over(struct pack_key *at, struct pack_key end);
/* The first extent of AT's owner that ends at or behind AT, and the last that ends before it. The caller frees it.
 * KV_FAILED: its description is damaged. */
enum kv_result catalog_extent(struct kv_txn *t, struct pack_key at, struct extent *e_r);
enum kv_result catalog_extent_before(struct kv_txn *t, struct pack_key at, struct extent *e_r);
/* Where that last extent ends, without decoding it. False: there is none. */
bool catalog_end_before(struct kv_txn *t, struct pack_key at, struct pack_key *end_r);
/* Remove the first extent that ends at or behind AT, whose description is damaged. Only for summaries. Its pack is not
 * known, and counts it as current until the next function is called. */
void catalog_drop_description(struct kv_txn *t, struct pack_key at);
/* If descriptions were dropped, count the current bytes of all packs of summaries again. False: none were. */
bool catalog_recount_summaries(struct kv_txn *t);
/* Whether E, from a table of contents, has not been superseded or removed. */
bool catalog_is_current(struct kv_txn *t, const struct extent *e);
/* Add E in place of the extents that it overlaps, and count its references to attachments. */
void catalog_add_extent(struct kv_txn *t, const struct extent *e);
void catalog_remove_extent(struct kv_txn *t, const struct extent *e);

/* Whether any message refers to the attachment, or the message AT does. */
bool catalog_is_used(struct kv_txn *t, struct attachment_id id);
bool catalog_is_used_by(struct kv_txn *t, struct attachment_id id, struct pack_key at);
/* The first message from *AT on that refers to it. False: there is none. */
bool catalog_next_user(struct kv_txn *t, struct attachment_id id, struct pack_key *at);

/* ---- packs ---- */

/* Bytes of extents. */
struct catalog_pack {
	uint64_t id;
	uint64_t size;    /* all that were written */
	uint64_t present; /* those that have not been erased */
	uint64_t live;    /* those that are current */
};
/* The first pack from FROM on. False: there is none. */
bool catalog_next_pack(struct kv_txn *t, uint64_t from, struct catalog_pack *p_r);
void catalog_put_pack(struct kv_txn *t, const struct catalog_pack *p);
void catalog_remove_pack(struct kv_txn *t, uint64_t id);

/* ---- bodies ---- */

/* The owner of the extent that has a body, or that will have it. */
struct catalog_home {
	uint64_t owner;
	bool is_packed;
	uint32_t structure_hash; /* of the packed structure; 0: it is not known */
	bool is_released;        /* it is archived, and is packed as a stub. Once set, this stays */
};
bool catalog_home(struct kv_txn *t, lsn_t body, struct catalog_home *h_r);
/* If the body is packed under another owner, that copy becomes garbage. */
void catalog_put_home(struct kv_txn *t, lsn_t body, const struct catalog_home *h);
/* The first body from FROM on that has a home; 0: there is none. */
lsn_t catalog_next_home(struct kv_txn *t, lsn_t from);
/* Forget a body that nothing refers to. If it is packed, it becomes garbage. */
void catalog_discard(struct kv_txn *t, lsn_t body);

/* The first packed message from *AT on that is garbage. False: there is none. */
bool catalog_next_garbage(struct kv_txn *t, struct pack_key *at);
void catalog_add_garbage(struct kv_txn *t, uint64_t owner, lsn_t body);
size_t catalog_count_garbage(struct kv_txn *t);
bool catalog_is_garbage(struct kv_txn *t, struct pack_key at);
void catalog_forget_garbage(struct kv_txn *t, struct pack_key at);

#endif
