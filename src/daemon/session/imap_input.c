/* imap_input.c - an IMAP client's bytes become commands, within limits.
 *
 * What can go wrong, and the answer: a command over a limit, or malformed: BAD or NO, and the rest of it is skipped;
 * one that there is no room for now: NO [LIMIT], the same; one far over a limit, or that comes too slowly: BYE. */
#include "imap_input.h"

#include <stdlib.h>
#include <string.h>

#include "arrival.h"

#define TAG_MAX 64
#define ANNOUNCEMENT_MAX 32 /* bytes at the end of a line that can announce a literal */

/* With room for an ID of 30 fields of 1,024 bytes (RFC 2971 section 3.3). */
const struct imap_frame_limits imap_limits_before_login = {
	.line = 32768, .literal = 4096, .command = 40960, .message = 4096, .messages = 4096
};

void imap_input_init(struct imap_input *i, const struct imap_input_class *class, const struct config *config,
                     struct inflight *inflight, struct conn *conn)
{
	i->class = class;
	i->config = config;
	i->inflight = inflight;
	i->conn = conn;
	conn_serve_client(conn, inflight);
}

void imap_input_fini(struct imap_input *i)
{
	arrival_end(&i->arrival);
	(void)imap_input_hold(i, 0);
}

bool imap_input_hold(struct imap_input *i, size_t n)
{
	return conn_charge(i->conn, &i->share, n);
}

static void arrives_too_slowly(void *arg)
{
	struct imap_input *i = arg;

	i->class->bye(i, "[LIMIT] the message comes too slowly");
}

/* There is no room for the command that the input begins with: answer it, and drop its first N bytes. */
static void refuse_for_memory(struct imap_input *i, const char *text, size_t n)
{
	const struct bytes in = conn_input(i->conn);
	const size_t length = bytes_find(bytes_sub(in, 0, TAG_MAX), ' ');
	const struct bytes tag = length > 0 && length < TAG_MAX ? bytes_sub(in, 0, length) : BYTES_LIT("*");

	i->class->refuse(i, &(struct imap_refusal){ FRAME_MORE, tag, "NO [LIMIT]", text });
	conn_consume(i->conn, n);
}

/* Wait until the command has NEED bytes, or refuse and skip it if there is no room for those that have arrived. */
static void await_command(struct imap_input *i, size_t need)
{
	const size_t have = conn_input(i->conn).n, line_start = i->framer.segment;
	const char *refusal = i->framer.is_skipping ? NULL : conn_admit_input(i->conn);

	if (refusal == NULL) {
		conn_want(i->conn, need);
		if (need > CONN_SMALL_INPUT && i->arrival == NULL)
			i->arrival = arrival_watch(i->conn, config_number(i->config, "imap_stall_timeout_s") * 1000,
			                           arrives_too_slowly, i);
		return;
	}
	arrival_end(&i->arrival);
	conn_want(i->conn, 0);
	i->framer = (struct imap_framer){ .is_skipping = true };
	if (need > have + 2) {
		i->framer.skip = need - 2 - have; /* the rest of a literal; NEED includes a line end behind it */
		refuse_for_memory(i, refusal, have);
	} else {
		/* The end of an incomplete line stays, or a literal that it announces would be read as commands. */
		refuse_for_memory(i, refusal,
		                  have - line_start > ANNOUNCEMENT_MAX ? have - ANNOUNCEMENT_MAX : line_start);
	}
}

static void run_command(struct imap_input *i, size_t n)
{
	conn_release_input(i->conn);
	if (n <= CONN_SMALL_INPUT || imap_input_hold(i, n))
		i->class->command(i, n);
	else
		refuse_for_memory(i, i->share.refusal, n);
}

bool imap_input_read(struct imap_input *i, const struct imap_frame_limits *limits, uint64_t value_max)
{
	char status[IMAP_FRAME_STATUS_MAX];
	struct fault why = { 0 };
	struct bytes tag;
	size_t n = 0;
	enum imap_frame found;

	if (conn_is_full(i->conn))
		return false;
	found = imap_framer_next(&i->framer, conn_input(i->conn), limits, &n, &tag, &why);
	if (found != FRAME_MORE) {
		conn_want(i->conn, 0);
		arrival_end(&i->arrival);
	}
	switch (found) {
	case FRAME_MORE:
		await_command(i, n);
		return false;
	case FRAME_COMMAND:
		run_command(i, n);
		return true;
	case FRAME_CONTINUE:
		i->class->write(i, BYTES_LIT("+ go ahead\r\n"));
		return true;
	case FRAME_SKIP:
		conn_consume(i->conn, n);
		return true;
	case FRAME_REFUSED:
	case FRAME_TOO_BIG:
	case FRAME_METADATA_TOO_BIG:
	case FRAME_ANNOTATION_TOO_BIG:
		imap_frame_status(found, value_max, status);
		i->class->refuse(i, &(struct imap_refusal){ found, tag, status, why.what });
		conn_consume(i->conn, n);
		(void)imap_input_hold(i, 0);
		return true;
	case FRAME_FATAL:
		i->class->bye(i, "[LIMIT] far over a limit");
		return false;
	}
	return false;
}

bool imap_input_line(struct imap_input *i, size_t max, struct bytes *line_r)
{
	struct bytes in = conn_input(i->conn);
	size_t n = bytes_find(in, '\n');
	size_t length = n > 0 && n < in.n && in.p[n - 1] == '\r' ? n - 1 : n;

	if (n == in.n) {
		if (in.n > max)
			i->class->bye(i, "[LIMIT] the line is too long");
		return false;
	}
	*line_r = bytes_make(bytes_to_str(bytes_sub(in, 0, length)), length);
	conn_consume(i->conn, n + 1);
	return true;
}

void imap_line_free(struct bytes *line)
{
	void *copy = (void *)(uintptr_t)line->p;

	explicit_bzero(copy, line->n);
	free(copy);
	*line = BYTES_NONE;
}
