/* client_stream.h - a blocking connection to an IMAP, POP3 or SMTP server, for tools and worker threads.
 *
 * Opening it connects, reads the greeting, starts TLS, and logs in if a user is given. After that the caller writes
 * commands and reads replies itself. A stream uses no proxy, and is used by one thread at a time. */
#ifndef ROOST_CLIENT_STREAM_H
#define ROOST_CLIENT_STREAM_H

#include "buffer.h"
#include "client_tls.h"
#include "fault.h"

struct client_stream;

/* The strings are copied. */
struct client_stream_options {
	const char *socket_path; /* connect to this UNIX socket instead of ADDRESS; may be NULL */
	const char *scheme;    /* imap, imaps, pop3, pop3s or smtp; http gives a connection on which nothing was sent */
	const char *address;   /* host:port */
	const char *helo_name; /* for SMTP */
	bool is_plain;         /* do not require STARTTLS */
	struct client_tls tls;
	const char *examined_name;   /* for client_stream_examine(): the name to ask for in TLS */
	const char *user, *password; /* NULL: no login */
	const char *authzid;         /* see client_stream_act_as(); may be NULL */

	uint64_t open_timeout_ms;    /* for all of the opening; 0: two minutes */
	uint64_t connect_timeout_ms; /* 0: as OPEN_TIMEOUT_MS */
	uint64_t idle_timeout_ms;    /* for each later wait for the server; 0: two minutes */

	/* If set, is called at least once a second while the stream waits. True ends the wait like a timeout. */
	bool (*is_cancelled)(void *arg);
	/* If set, receives each line that the server sends during the opening, without its line end. */
	void (*on_opening_line)(void *arg, struct bytes line);
	void *arg;
	/* If set, the opening continues on this stream's socket, after a protocol upgrade. Lent until then. */
	struct client_stream *upgrade_of;
};

/* Does not connect yet, and never fails. */
struct client_stream *client_stream_new(const struct client_stream_options *options);
/* Sets *S to NULL; NULL is allowed. */
void client_stream_free(struct client_stream **s);
/* Before the opening: log in on behalf of USER, with SASL PLAIN's authorization identity. */
void client_stream_act_as(struct client_stream *s, const char *user);
/* From now on, reads and writes also fail after DEADLINE_MS on the monotonic clock. */
void client_stream_set_deadline(struct client_stream *s, uint64_t deadline_ms);
const char *client_stream_address(const struct client_stream *s);

/* The functions below fail with a fault that names the address: FAULT_CLIENT if an IMAP or POP3 server rejected the
 * login, FAULT_LIMIT if a line is too long, and FAULT_TRANSIENT otherwise. WHY may be NULL. */

/* Open S unless it is open. Reads and writes do this automatically. */
bool client_stream_open(struct client_stream *s, struct fault *why);
/* Open S, and append the server's certificates in PEM, its own first; none if it has refused or failed to start TLS.
 * False: nothing is known, as after a timeout. */
bool client_stream_examine(struct client_stream *s, struct buffer *chain);
bool client_stream_write(struct client_stream *s, struct bytes data, struct fault *why);
/* Wait until there is input, and return all that has not been consumed; lent until the next call. */
bool client_stream_peek(struct client_stream *s, struct bytes *input_r, struct fault *why);
void client_stream_consume(struct client_stream *s, size_t n);
/* Append the next line to TO. It has at most MAX bytes, including its line end. */
bool client_stream_read_line(struct client_stream *s, size_t max, struct buffer *to, struct fault *why);
/* The reason for the last failure as a fixed text, without the address or anything that the server sent. */
const char *client_stream_error(const struct client_stream *s);
/* The reply with which the server has rejected the login, without its first word; otherwise "". */
const char *client_stream_rejection(const struct client_stream *s);

#endif
