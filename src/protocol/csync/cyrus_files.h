/* cyrus_files.h - the files that Cyrus sends in UNDUMP (docs/reference/cyrus.md). Pure. Results live in A or are
 * views of FILE, and are no larger than a fixed multiple of it. False: WHY says what is wrong, and where. */
#ifndef ROOST_CSYNC_CYRUS_FILES_H
#define ROOST_CSYNC_CYRUS_FILES_H

#include "arena.h"
#include "fault.h"

#define CYRUS_MAGIC "\241\002\213\015"
#define CYRUS_KEYWORDS 128
/* The first versions of the index that have them. */
#define CYRUS_HAS_EXPUNGES 9
#define CYRUS_HAS_SEEN 12

#define CYRUS_FLAG_SEEN (1u << 4)
#define CYRUS_FLAG_EXPUNGED (1u << 31)
#define CYRUS_OPTION_NEW_UIDL (1u << 0)
#define CYRUS_OPTION_SHARED_SEEN (1u << 2)

struct cyrus_header {
	struct bytes unique_id, acl, type;
	struct bytes keywords[CYRUS_KEYWORDS]; /* by bit; empty: not in use */
};

struct cyrus_record {
	uint32_t uid, flags, keywords[CYRUS_KEYWORDS / 32];
	uint64_t size, modseq, internaldate, changed, savedate; /* times in seconds; 0 where the version has none */
	uint64_t thread;                                        /* 0: none */
	struct bytes sha1;                                      /* empty: not known */
};

struct cyrus_index {
	uint32_t version, uidvalidity, last_uid, options;
	uint64_t highestmodseq, pop3_show_after;
	uint64_t annotation_bytes;    /* of the mailbox and its messages */
	struct cyrus_record *records; /* ascending */
	size_t count;
};

struct cyrus_pair {
	struct bytes key, value;
};
struct cyrus_db {
	struct cyrus_pair *at;
	size_t count, cap;
};

bool cyrus_header_read(struct bytes file, struct arena *a, struct cyrus_header *h_r, struct fault *why);
/* Versions 6 to 20. EXPUNGE is cyrus.expunge, or empty. */
bool cyrus_index_read(struct bytes file, struct bytes expunge, struct arena *a, struct cyrus_index *x_r,
                      struct fault *why);
/* A database of the type flat, skiplist or twoskip. */
bool cyrus_db_read(struct bytes file, struct arena *a, struct cyrus_db *db_r, struct fault *why);
/* The same for a seen file: unique ids, and sets of UIDs as text. */
bool cyrus_seen_read(struct bytes file, struct arena *a, struct cyrus_db *db_r, struct fault *why);
/* The same for the subscriptions of the owner of INBOX: the keys are internal names. */
bool cyrus_subs_read(struct bytes file, struct bytes inbox, struct arena *a, struct cyrus_db *db_r, struct fault *why);

/* The big-endian number of N bytes at AT, as far as B has them. */
uint64_t cyrus_number(struct bytes b, size_t at, size_t n);
uint32_t cyrus_crc(struct bytes b);
/* Whether the last four bytes of B are the CRC-32 of the others. */
bool cyrus_is_summed(struct bytes b);

#endif
