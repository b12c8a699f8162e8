/* imap_peer.h - a backend's own IMAP connection to another server, for moves and for deliveries from the outbox.
 *
 * It dials, logs in (imap_login.h), and then runs the IMAP client (imap_client.h) on the current event loop. All calls
 * and callbacks are on that loop, and no callback runs from within a call. */
#ifndef ROOST_PEER_IMAP_PEER_H
#define ROOST_PEER_IMAP_PEER_H

#include "buffer.h"
#include "config.h"
#include "imap_response.h"
#include "tls.h"

struct imap_peer;

/* Arguments of the callbacks are lent, unless stated otherwise. */
struct imap_peer_class {
	bool is_cyrus;        /* log in with proxy_authname instead of mupdate_authname */
	uint64_t max_literal; /* a larger one ends the connection */

	/* The login has succeeded. */
	void (*ready)(void *arg);
	/* The server has rejected the login, and the owner frees the peer. NULL: LOST is called instead. */
	void (*refused)(void *arg, const char *why);
	/* The connection has ended, and the peer is freed automatically. */
	void (*lost)(void *arg, const char *why);

	/* An untagged response other than BYE. May be NULL. */
	void (*untagged)(void *arg, const struct imap_response *r);
	/* The command has completed. CODE is the response code, and TEXT what follows it. */
	void (*answered)(void *arg, bool is_ok, struct bytes code, struct bytes text);
	/* If set, receives all input after the login instead of those two: Cyrus's replication is not IMAP. */
	void (*raw_input)(void *arg, struct bytes in);
};

/* Dial SERVER at ADDRESS. CLASS, CONFIG and TLS (for STARTTLS) must outlive the peer. */
struct imap_peer *imap_peer_new(const struct imap_peer_class *class, const struct config *config,
                                struct tls_context *tls, const char *server, const char *address, void *arg);
/* End the connection; no callback follows. Sets *P to NULL; NULL is allowed. */
void imap_peer_free(struct imap_peer **p);

/* Send the command NAME with COUNT strings as its arguments. The previous command must have completed. */
void imap_peer_command(struct imap_peer *p, const char *name, const struct bytes *words, size_t count);
/* Within UNTAGGED: the response's first literal, which the caller then owns; empty if it has none. This invalidates the
 * response. */
struct buffer imap_peer_detach_literal(struct imap_peer *p);
/* With RAW_INPUT: send DATA as it is. The buffer is left empty. */
void imap_peer_write_raw(struct imap_peer *p, struct buffer *data);
/* Stop or resume reading. */
void imap_peer_pause(struct imap_peer *p, bool is_paused);

#endif
