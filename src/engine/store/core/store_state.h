/* store_state.h - how far a partition's journal and index have come, and whether it can be written.
 *
 * Only the writer thread may call these functions, unless a comment allows others. */
#ifndef ROOST_STORE_CORE_STORE_STATE_H
#define ROOST_STORE_CORE_STORE_STATE_H

#include "store_types.h"

struct archive;
struct store;

struct store_options {
	const char *dir;         /* the partition's directory; made where missing */
	uint64_t map_size;       /* index_map_size; 0: default */
	uint64_t segment_size;   /* journal_segment_size; 0: up to 64 MiB, by the size of the store */
	uint64_t verify_rate;    /* bytes a second that store_verify() reads; 0: as fast as it can */
	unsigned keywords_max;   /* imap_max_keywords, 1..KEYWORD_SLOTS; 0: its default */
	uint64_t expunge_delay;  /* seconds that expunged messages are kept at least; 0: they are gone at once */
	bool rebuilds;           /* the index is rebuilt, whatever its mark says */
	struct archive *archive; /* for store_open(): see store_use_archive() */
};

const char *store_dir(const struct store *s);
lsn_t store_last_lsn(const struct store *s);    /* in the journal or its buffer */
lsn_t store_durable_lsn(const struct store *s); /* on the disk */
lsn_t store_applied_lsn(const struct store *s); /* in the index: known committed. Any thread */
/* Up to which format level every member of the server reads: what is newer must not be written yet. Journaled, so it
 * never goes back. Any thread. */
uint64_t store_format_level(const struct store *s);
bool store_is_failed(const struct store *s);
/* Take it for failed: nothing more is written until it is opened again. The first reason is kept. */
void store_fail(struct store *s, const struct fault *why);
/* Why it is failed. */
void store_failure(const struct store *s, struct fault *why);

/* Made from a backup, and no term has begun from there yet. */
bool store_is_restored(const struct store *s);
/* The last entry that came from that backup. */
lsn_t store_restored_lsn(const struct store *s);
/* The partition, just opened, may lack what was acknowledged: treat it as one that was. */
bool store_take_for_restored(struct store *s, struct fault *why);

/* Epochs in the journal, ascending: each with the LSN of its first entry. Lent until the next change of the journal. */
const struct store_epoch *store_epochs(const struct store *s, size_t *count_r);
/* The epoch of entry LSN (1..last); 0 where there is no such entry. */
epoch_t store_epoch_at(const struct store *s, lsn_t lsn);
/* The newest EPOCH entry in the journal. false: none. Views are lent until the next change of the journal. */
bool store_term(const struct store *s, struct store_term *term_r);

/* Unless journal_segment_size is set, size new segments and the reserves for MAIL_BYTES of stored mail. Segments never
 * become smaller. */
void store_fit_segments(struct store *s, uint64_t mail_bytes);
/* Whether the last attempt to add mail was refused for lack of room. */
bool store_is_full(const struct store *s);
/* Whether store_is_full() holds because of the disk, and not because of index_map_size. */
bool store_is_disk_full(struct store *s);
/* True with WHY: even a small commit may not fit until a reader of the index has finished. */
bool store_must_wait_for_reader(struct store *s, struct fault *why);

/* LSN of the newest digest; 0: none since the store was opened. INTENT_DIGEST makes one. */
lsn_t store_digest_lsn(const struct store *s);

#endif
