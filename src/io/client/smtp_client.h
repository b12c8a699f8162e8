/* smtp_client.h - a blocking SMTP session with smtp_host. The caller sends the commands of the mail transaction. */
#ifndef ROOST_CLIENT_SMTP_CLIENT_H
#define ROOST_CLIENT_SMTP_CLIENT_H

#include "arena.h"
#include "client_stream.h"
#include "config.h"

/* The caller sets the first three fields, which are borrowed, and zeroes the others. */
struct smtp_client {
	const struct config *config;
	struct arena *arena;
	const _Atomic bool *is_cancelled; /* may be NULL */

	struct client_stream *stream;
	bool offers_8bitmime, offers_smtputf8, offers_dsn, offers_ident;
	bool has_sent_all;
	unsigned code;       /* of the reply to the transaction's last command; 0: it has none */
	char reply[256];     /* that reply, as one line of printable ASCII */
	char refusal[200];   /* the server's first; empty: none */
	const char *problem; /* other than a refusal; NULL: none */
};

/* Check the form of smtp_host and smtp_helo_name. */
bool smtp_client_check_config(const struct config *c, struct fault *why);
/* Connect, start TLS and log in. TIMEOUT_MS is for the complete session. The caller closes S in either case. */
bool smtp_client_open(struct smtp_client *s, uint64_t timeout_ms);
/* Send LINE, which has its line end. Returns whether the reply has the first digit WANTED. */
bool smtp_client_command(struct smtp_client *s, const char *line, unsigned wanted);
/* After DATA: send the message TEXT, and return whether the server has accepted it. */
bool smtp_client_text(struct smtp_client *s, struct bytes text);
/* Set WHY to the first refusal, or to the other reason for a failure. Returns false. */
bool smtp_client_fault(const struct smtp_client *s, struct fault *why);
void smtp_client_close(struct smtp_client *s);

#endif
