/* imap_client.h - the IMAP client: it runs one command at a time, with its tag, literals and continuation requests, and
 * returns complete responses within limits. One thread at a time.
 *
 * Tools give it a stream and call imap_client_run(), which blocks. Daemons give it none, and move its bytes on an event
 * loop with the three functions under "Steps"; daemon/peer/imap_peer.h does that. */
#ifndef ROOST_CLIENT_IMAP_CLIENT_H
#define ROOST_CLIENT_IMAP_CLIENT_H

#include "client_stream.h"
#include "imap_reader.h"
#include "imap_response.h"
#include "imap_value.h"

struct imap_client {
	/* Settings, which the owner may change between commands. */
	const char *name;            /* of the server, for faults; lent */
	struct imap_collector input; /* set input.limits; the default is 64 MiB for each line and each literal */
	bool waits_for_continuation; /* literals in commands are "{n}", not "{n+}" */
	struct bytes sasl_response;  /* base64, for the next challenge; borrowed. Later ones get an empty line */

	/* imap_client_run() sends this once, before the first CREATE, DELETE, RENAME or SETQUOTA. It may be refused. */
	const char *before_folder_change;

	/* The last response, valid until the next input. It points into input.response. */
	struct imap_response response;

	struct client_stream *stream; /* owned; may be NULL */
	unsigned command_count;
	char tag[16];           /* with a space after it */
	struct bytes unsent;    /* the rest of the command */
	uint64_t literal_size;  /* UNSENT begins with a literal of this size */
	bool has_sent_all;      /* so a continuation request is a challenge */
	struct bytes output[3]; /* ready to be sent, in this order */
};

/* STREAM is given; NULL for a client on an event loop. */
struct imap_client *imap_client_new(struct client_stream *stream);
/* Sets *C to NULL; NULL is allowed. */
void imap_client_free(struct imap_client **c);

/* ---- Steps ---- */

/* Start COMMAND, which has no tag and no final line end. It is borrowed until all of it has been output. */
void imap_client_start(struct imap_client *c, struct bytes command);
/* Return the next bytes to send; false if there are none now. Drain it after each start and each input. */
bool imap_client_output(struct imap_client *c, struct bytes *data_r);

enum imap_client_event {
	IMAP_CLIENT_MORE,     /* nothing to report yet */
	IMAP_CLIENT_UNTAGGED, /* c->response is an untagged response, which may be BYE */
	IMAP_CLIENT_DONE,     /* c->response is the command's OK, NO or BAD */
	IMAP_CLIENT_BROKEN, /* the input is not IMAP, or exceeds a limit; WHY is set, and the connection is unusable */
};
/* Consume bytes from the front of *IN, up to the end of one response. */
enum imap_client_event imap_client_input(struct imap_client *c, struct bytes *in, struct fault *why);

/* ---- Blocking calls ---- */

/* The code of the fault after a blocking call has failed. Most are named after a response code. */
enum imap_error {
	IMAP_ERROR_LOST = 1, /* the connection is lost or could not be opened, so the outcome is unknown */
	IMAP_ERROR_REFUSED,  /* NO, for a reason that is not listed here */
	IMAP_ERROR_BAD,      /* likewise BAD */
	IMAP_ERROR_UNKNOWN_COMMAND,
	IMAP_ERROR_UNKNOWN_SYNC_COMMAND, /* of Cyrus's replication protocol */
	IMAP_ERROR_FRONTENDS_ONLY,       /* an earlier release accepts this call only from frontends */
	IMAP_ERROR_PARENT_NOT_MAIL,      /* the new mailbox would be below a calendar, for example */
	IMAP_ERROR_AGAIN,
	IMAP_ERROR_ALREADY_EXISTS,
	IMAP_ERROR_CANNOT,
	IMAP_ERROR_EXPUNGE_ISSUED,
	IMAP_ERROR_INDEXING,
	IMAP_ERROR_NONEXISTENT,
	IMAP_ERROR_NOT_MASTER,
	IMAP_ERROR_SERVER_BUG,
	IMAP_ERROR_UNAVAILABLE, /* also for a login */
	IMAP_ERROR_USE_ATTRIBUTE,
};
/* Whether the server did not know the command or one of its arguments, as happens with earlier releases. */
bool imap_client_is_too_old(const struct fault *why);

/* RESPONSE begins with "* ", includes its literals and has no final line end; lent. */
typedef void imap_untagged_fn(void *arg, struct bytes response);

/* Send COMMAND and wait for its completion. UNTAGGED may be NULL. Returns true after OK.
 * After NO or BAD, the fault has the server's text, and imap_client_is_done() is true. It is a FAULT_TRANSIENT if the
 * response's code is temporary, and a FAULT_CLIENT otherwise. After any other failure, including BYE, the connection is
 * lost or could not be opened. */
bool imap_client_run(struct imap_client *c, struct bytes command, imap_untagged_fn *untagged, void *arg,
                     struct fault *why);
/* NAME is the first word of an untagged response, after any number, and its data follow (imap_value.h); lent. */
typedef void imap_values_fn(void *arg, const struct imap_value *name);
/* Like imap_client_run(), but FN, which may be NULL, receives the responses parsed. A malformed response is a failure,
 * so that nothing is missed silently. */
bool imap_client_query(struct imap_client *c, struct bytes command, imap_values_fn *fn, void *arg, struct fault *why);
/* Whether c->response is the completion of the last command. */
bool imap_client_is_done(const struct imap_client *c);
/* Ask for the character that separates the levels of mailbox names. */
bool imap_client_separator(struct imap_client *c, char *separator_r, struct fault *why);
/* Before the first command: log in on behalf of USER, with that user's rights and mailbox names. */
void imap_client_act_as(struct imap_client *c, const char *user);

#endif
