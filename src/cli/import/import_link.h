/* import_link.h - an IMAP connection of the import, to the source or to a backend. It blocks, and belongs to one
 * thread. Zero-initialise, then set the first three fields. */
#ifndef ROOST_VERBS_IMPORT_LINK_H
#define ROOST_VERBS_IMPORT_LINK_H

#include "imap_admin.h"
#include "imap_value.h"

/* A server outside the cluster, as the options name it. */
struct imap_dial {
	const char *scheme;  /* imap, imaps, pop3 or pop3s */
	const char *address; /* host:port */
	const char *ca_file; /* NULL: the system's CAs */
	bool is_plain;       /* no STARTTLS */
	bool is_unverified;  /* any certificate is accepted */
	long patience_ms;
};

/* Connect, read the greeting and start TLS; the caller logs in. NULL with WHY. */
struct client_stream *import_link_open_stream(const struct imap_dial *dial, struct fault *why);
struct imap_client *import_link_dial(const struct imap_dial *dial, struct fault *why);

/* What the server's refusals during the last command mean for the next one. */
enum import_pause {
	IMPORT_NO_PAUSE,
	IMPORT_UNAVAILABLE, /* a temporary failure, which may concern one message or folder only */
	IMPORT_THROTTLED,
};

struct import_link {
	struct imap_client
		*asker;       /* owned; NULL once the connection is lost, so a failure that leaves it is a refusal */
	uint64_t literal_max; /* a larger literal is skipped, and read as NIL */
	bool is_source;       /* literals of commands wait for the server's "+" */
	bool has_skipped;     /* a literal, in the last command */
	enum import_pause pause;
	uint64_t pause_ms;     /* that the server has named, or 0 */
	struct buffer command; /* being written */
	struct buffer sasl;    /* the reply to the next challenge */
};

/* WORD is the name of an untagged response, and its next ones the values behind it; NUMBER stood before it, else 0. A
 * status has one value, its response code as a list. All is lent for the call. */
typedef void import_answer_fn(void *arg, uint64_t number, const struct imap_value *word);

/* Give L a connection to the cluster's daemon AT, on behalf of USER, or with NULL as the administrator. */
bool import_link_to_cluster(struct import_link *l, const struct config *config, const struct services *at,
                            const char *user, struct fault *why);
/* Begin a command with words of our own; add a blank and any bytes. */
void import_link_begin(struct import_link *l, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void import_link_add(struct import_link *l, struct bytes text);
/* Send it, and wait for its end. ANSWERED may be NULL. False with WHY: refused, or the connection is lost. */
bool import_link_run(struct import_link *l, import_answer_fn *answered, void *arg, struct fault *why);
/* The current response, and after a command its tagged one; empty once the connection is lost. */
struct bytes import_link_response(const struct import_link *l);
/* Whether the tagged answer has this response code. */
bool import_link_said(const struct import_link *l, const char *code);
void import_link_close(struct import_link *l);

#endif
