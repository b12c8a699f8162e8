/* imap_ask.h - IMAP commands of an administrator to a daemon of the murder. Each blocks for at most the time given. */
#ifndef ROOST_VERBS_IMAP_ASK_H
#define ROOST_VERBS_IMAP_ASK_H

#include "buffer.h"
#include "config.h"
#include "fault.h"
#include "services.h"

/* A response that begins with "* ", without its line end; lent. */
typedef void imap_ask_fn(void *arg, struct bytes line);

/* Connect to the IMAP or IMAPS service of AT, log in with mupdate_authname and mupdate_password of CONFIG, and send
 * COMMAND, which is one line without tag and literals. From another machine only under TLS, with tls_client_ca_file,
 * unless `allowplaintext` is set. ANSWERED (NULL: none) gets the untagged lines. False with WHY: not reached, not let
 * in, or the server's NO or BAD with its text. */
bool imap_ask(const struct config *config, const struct services *at, const char *command, long timeout_ms,
              imap_ask_fn *answered, void *arg, struct fault *why);
/* Several commands over one connection. CONFIG and AT are lent until the end. NULL with WHY: it cannot be asked at all.
 */
struct imap_asker;
struct imap_asker *imap_asker_new(const struct config *config, const struct services *at, struct fault *why);
/* Send COMMAND, without tag and line end, which may hold non-synchronizing literals with any bytes, and wait for its
 * end, at most a minute for each next word of the server. ANSWERED gets responses with the literals that are in them.
 */
bool imap_asker_send(struct imap_asker *a, struct bytes command, imap_ask_fn *answered, void *arg, struct fault *why);
/* What separates the levels of mailbox names there. */
bool imap_asker_separator(struct imap_asker *a, char *separator_r, struct fault *why);
/* From now on \Seen is that of each mailbox's owner, not the administrator's. *IS_CERTAIN_R is false if a daemon
 * cannot do that. */
bool imap_asker_use_owner_seen(struct imap_asker *a, bool *is_certain_r, struct fault *why);
/* Log in for USER, with his rights and names. Before the first command. */
void imap_asker_act_as(struct imap_asker *a, const char *user);

/* A server outside the murder. */
struct imap_dial {
	const char *scheme;  /* imap, imaps, pop3 or pop3s */
	const char *address; /* host:port; lent until the end */
	const char *ca_file; /* NULL: the system's authorities */
	bool is_plain;       /* no STARTTLS */
	bool is_unverified;  /* any certificate is taken */
	long patience_ms;
};
/* Connect, read the greeting and start TLS. The login is left to the caller. NULL with WHY. */
struct imap_asker *imap_asker_dial(const struct imap_dial *dial, struct fault *why);
/* Go on with SCHEME on the connection of A, and log in as imap_ask() does. The caller still frees A. NULL with WHY. */
struct imap_asker *imap_asker_switch(struct imap_asker *a, const struct config *config, const char *scheme,
                                     struct fault *why);
/* For callers that frame commands themselves: send DATA; append the next N bytes to TO, or with 0 the next line. */
bool imap_asker_write(struct imap_asker *a, struct bytes data, struct fault *why);
bool imap_asker_read(struct imap_asker *a, size_t n, struct buffer *to, struct fault *why);

/* Sets *A to NULL, which may be NULL. */
void imap_asker_free(struct imap_asker **a);

#endif
