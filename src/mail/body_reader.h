/* body_reader.h - reading bodies (body.h) on a client's loop, which never waits for a disk.
 *
 * body_read() returns bytes that are in memory immediately. Otherwise it passes the read to a thread and returns
 * BODY_PENDING. The reader's DONE function is called later, and the owner then repeats the call to get the result. So
 * the owner has one path for both cases:
 *
 *	static void step(void *arg)       // also the DONE function
 *	{
 *		if (body_read(&x->reader, &x->body, range, &x->out, &why) == BODY_PENDING)
 *			return;
 *		...
 *	}
 *
 * A pending read counts in client->waiting. Its bytes count in the memory budget as connection buffers do (inflight.h):
 * they are never refused, so ask for small pieces while memory is short. */
#ifndef ROOST_MAIL_BODY_READER_H
#define ROOST_MAIL_BODY_READER_H

#include "body.h"
#include "loop.h"

struct body_job;
struct client;
struct mail_server;

/* It has one read at a time, and must not be moved while it has one. */
struct body_reader {
	struct client *client;
	loop_fn *done; /* called with ARG, never from within body_read(), and not after the client has left */
	void *arg;
	size_t held; /* optional: uncounted bytes that the owner keeps while it waits; they are counted with the read */
	/* Optional: when its reads have waited this long for the archive in vain, they only use the cache. */
	uint64_t max_wasted_ms, wasted_ms;
	struct body_job *job; /* private; NULL at first */
};

/* Append RANGE of H to TO, which is unchanged unless the result is OK. The result of a pending read is returned once,
 * to a call with the same body and range; a call with others cancels that read. A view may be open. */
enum body_result body_read(struct body_reader *r, const struct body_handle *h, struct body_range range,
                           struct buffer *to, struct fault *why);
/* Like body_read(), but it only brings RANGE of an archived message into the cache, as far as it fits, and verifies it.
 * Call it before beginning a response that cannot be taken back. The result is OK, PENDING or UNAVAILABLE. */
enum body_result body_preload(struct body_reader *r, const struct body_handle *h, struct body_range range,
                              struct fault *why);
/* Whether DONE has yet to be called. */
bool body_read_is_pending(const struct body_reader *r);
/* Drop the read or its result, if there is one; DONE is not called. Required before R is freed. R remains usable. */
void body_read_cancel(struct body_reader *r);

/* Whether the partition of MAILBOX has ever used an archive. */
bool body_partition_has_archive(const struct mail_server *server, mailbox_id_t mailbox);

#endif
