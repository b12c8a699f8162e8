/* body.h - reading the bytes of a stored message. Any thread.
 *
 * body_of() makes a handle in an index view. A handle is a plain value that pins nothing: it may be copied, kept for
 * any time and dropped, and it is valid until its store is closed. Reads need no view.
 *
 * Every read is checked against the hash in the handle, so it returns the bytes of that message or an error, whatever
 * has happened since: an expunge, a compaction, a repair, or a snapshot that has replaced the partition. An expunged
 * message remains readable until its bytes are reclaimed.
 *
 * An event loop uses body_read() of mail/body_reader.h, which combines the two ways of reading that are declared here.
 */
#ifndef ROOST_STORE_BODY_BODY_H
#define ROOST_STORE_BODY_BODY_H

#include "buffer.h"
#include "store_types.h"

/* Bodies are verified in blocks of this size. A reader that proceeds in pieces should end them at its multiples. */
#define BODY_BLOCK 65536u

struct body_backend;
struct store;
struct store_view;

/* How an archived message is read. */
enum body_access {
	BODY_SINGLE,
	BODY_DOWNLOAD,   /* the next messages of its mailbox will be read too */
	BODY_LOCAL_ONLY, /* not at all: the result is UNAVAILABLE */
};

struct body_handle {
	lsn_t id;      /* as in struct message; 0: the handle is empty */
	uint32_t size; /* of the message */
	uint64_t hash; /* of the message: the same for the same bytes, on every member and server */

	/* The caller may set these two. They only affect archived messages. */
	enum body_access access;
	uint64_t until; /* reads will continue up to this offset */

	/* Private. */
	mailbox_id_t home, mailbox;
	uint32_t uid;
	const struct body_backend *backend;
	struct store *store;
};

/* Bytes of a message. A read ignores the part of a range that is beyond the end of the message. */
struct body_range {
	uint64_t off, len;
};
#define BODY_ALL ((struct body_range){ 0, UINT64_MAX })

/* From GONE on, WHY is set. */
enum body_result {
	BODY_OK,
	BODY_PENDING,     /* only from body_read() */
	BODY_ARCHIVED,    /* only from body_read_local() */
	BODY_GONE,        /* no mailbox has the message any more */
	BODY_DAMAGED,     /* the disk cannot read it, or a hash is wrong; a repair from another member may help */
	BODY_FAILED,      /* the partition is unavailable */
	BODY_UNAVAILABLE, /* it is archived, and the archive cannot provide it now */
};

/* The handle of the body of M, a message that a view has returned. It does not read the body, but M's summary
 * (store_view_summary()). OK, GONE or FAILED. */
enum body_result body_of(struct store_view *v, const struct message *m, struct body_handle *h_r, struct fault *why);
/* The same for the body ID, whose mailbox is not known. That takes more reads of the disk. */
enum body_result body_find(struct store_view *v, lsn_t id, struct body_handle *h_r, struct fault *why);
/* The meaning for a body of RESULT, which a view has returned for the message or its structure. */
enum body_result body_result_of(enum store_result result);
/* The part of RANGE that is within the message. */
struct body_range body_clamp(const struct body_handle *h, struct body_range range);

/* Append RANGE to TO if that is possible without waiting for a disk. False: use body_read_blocking(), which also
 * reports errors; TO is unchanged. A view may be open. */
bool body_read_cached(const struct body_handle *h, struct body_range range, struct buffer *to);
/* Append RANGE to TO, which is unchanged unless the result is OK. Not on an event loop or a writer. Close views first
 * where possible, because an open view keeps the index from reusing pages. */
enum body_result body_read_blocking(const struct body_handle *h, struct body_range range, struct buffer *to,
                                    struct fault *why);
/* The same without waiting for the archive. ARCHIVED: that is necessary. */
enum body_result body_read_local(const struct body_handle *h, struct body_range range, struct buffer *to,
                                 struct fault *why);

/* Whether the message is in the archive; a local copy may remain. It may wait for the disk. */
bool body_is_archived(const struct body_handle *h);
/* The same without waiting. It is also true if the answer is not in memory. */
bool body_may_be_archived(const struct body_handle *h);

#endif
