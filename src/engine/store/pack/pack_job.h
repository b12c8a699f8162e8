/* pack_job.h - changing the packs. A job writes at most one new pack, and then commits its changes of the catalog, so a
 * crash leaves all of it or nothing. Jobs block, and run one at a time; readers are never delayed.
 *
 * After an error the other functions do nothing, and pack_job_commit() reports it. */
#ifndef ROOST_STORE_PACK_PACK_JOB_H
#define ROOST_STORE_PACK_PACK_JOB_H

#include "map.h"
#include "pack_file.h"
#include "packs.h"

struct pack_job_options {
	bool is_summary;     /* it writes summaries; otherwise messages and attachments */
	int level;           /* of zstd; 0: blocks are not compressed */
	uint64_t merge_size; /* small extents are merged with new ones until the pack has so many bytes */
	uint64_t split_size; /* for pack_job_split(); 0: it does nothing */
	uint64_t tag;        /* of the items that it writes */
	const char *room;    /* see pack_writer_open(). If no pack is written, it is deleted for the catalog */
};

struct pack_job {
	struct packs *packs;
	struct pack_job_options o;
	struct kv_txn *t; /* of the catalog, for the caller too */
	uint64_t pack;
	struct pack_writer writer;
	uint64_t committed;            /* bytes, by pack_job_split() */
	struct map attachments;        /* those that are known to be intact, with a hash of their bytes */
	struct buffer decoded, blocks; /* reused for each attachment, because new memory costs a fault for each page */
	bool is_failed;
	struct fault why;
};

/* False with WHY; otherwise the job must be committed or cancelled. */
bool pack_job_begin(struct pack_job *j, struct packs *p, const struct pack_job_options *o, struct fault *why);
bool pack_job_commit(struct pack_job *j, struct fault *why);
void pack_job_cancel(struct pack_job *j);
/* If the pack has split_size bytes, commit it and continue with another. The job has only stored attachments so far,
 * which do no harm if the rest is cancelled. */
void pack_job_split(struct pack_job *j);
/* Bytes that were written so far. */
uint64_t pack_job_size(const struct pack_job *j);
/* Write E, whose blocks are STORED, in place of the extents that it overlaps. It gets its pack and offset. */
void pack_job_add(struct pack_job *j, struct extent *e, struct bytes stored);

/* ---- pack_merge.c ---- */

struct pack_change {
	uint64_t key;
	bool is_removal; /* otherwise the item is added or replaced */
};

struct pack_item {
	struct buffer bytes;
	struct buffer attachments; /* struct attachment_id each */
};
/* Fill ITEM, which is empty, with the new content of KEY. False: it is left as it is. */
typedef bool pack_load_fn(void *arg, uint64_t key, struct pack_item *item);

struct pack_changes {
	enum pack_stream stream;
	uint64_t owner;
	const struct pack_change *at; /* in ascending order */
	size_t count;
	pack_load_fn *load;
	void *arg;
};

/* Apply C by writing the extents that it touches again. Returns how many changes were applied, from the first on. If
 * that is not all, WHY is set: the next one needs an extent in which items that stay are damaged, and the job can
 * continue with others. An extent can be changed once in a job. */
size_t pack_job_apply(struct pack_job *j, const struct pack_changes *c, struct fault *why);
/* Merge the extent that ends at or behind *AT with small ones that follow it, and advance *AT. False: the stream has
 * ended. */
bool pack_job_merge_next(struct pack_job *j, struct pack_key *at);
/* Store CONTENT as the attachment ID, unless an intact copy exists. False: other bytes have that id. */
bool pack_job_put_attachment(struct pack_job *j, struct attachment_id id, struct bytes content);

#endif
