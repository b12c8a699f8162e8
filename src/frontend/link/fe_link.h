/* fe_link.h - a connection from the frontend to a server's master, in any protocol.
 *
 * The link dials, starts TLS, enforces the rule for clear text (peer_link.h), runs SASL with the proxy account, times
 * out, and notices that its backend is no longer the master. A protocol supplies a struct fe_link_protocol and a struct
 * of its own that begins with a struct fe_link. It parses the backend's replies and reports them:
 *
 *   the greeting or the capabilities   fe_link_log_in()
 *   consent to STARTTLS                fe_link_start_tls(); connected() follows
 *   a SASL challenge                   fe_link_answer_challenge()
 *   success                            fe_link_set_ready()
 *   anything unacceptable              fe_link_fail()
 *
 * IMAP leaves the first three to imap_login.h, which backends use too. Data does not pass through the link: a protocol
 * reads and writes CONN directly.
 *
 * A link belongs to its shard's loop. It ends once, by fe_link_fail(), fe_link_abort() or fe_link_close(); later calls
 * of these do nothing. The only callbacks after the end are lost(), from within fe_link_fail(), and fini(), from the
 * loop. So the memory stays valid until control returns to the loop. */
#ifndef ROOST_FRONTEND_LINK_FE_LINK_H
#define ROOST_FRONTEND_LINK_FE_LINK_H

#include "frontend_private.h"
#include "imap_login.h"
#include "position_line.h"

#define FE_LINK_LOGIN_MS 10000
#define FE_LINK_REPLY_MS 60000

/* A protocol skips the states that it does not need. */
enum fe_link_state {
	LINK_GREETING,
	LINK_CAPABILITIES, /* the protocol has asked for them */
	LINK_STARTTLS,     /* from the command to the end of the handshake */
	LINK_AUTH,
	LINK_SETUP, /* logged in; the protocol is preparing the session */
	LINK_READY,
};

struct fe_link {
	const struct fe_link_protocol *protocol;
	struct fe_shard *shard;
	struct list in_shard; /* in the shard's links, or in a protocol's pool of idle ones */
	struct conn *conn;
	const char *server, *address, *user;
	uint64_t ticket;                 /* for USER (ticket_store.h); 0: the link logs in with proxy_password */
	uint64_t dialed_ms;              /* by the loop's clock */
	struct sasl_client *sasl;        /* during the login */
	char *initial;                   /* owned; a deferred initial response, as it is sent */
	struct position_sender position; /* the protocol notes whether the backend offers it */
	struct cause_report report;      /* on the line that is being handled */
	enum cause_scope refusal;        /* of the temporary error for which the link has failed */
	uint32_t timeout_ms;             /* see fe_link_set_timeout() */
	enum fe_link_state state;        /* keeps its last value after the end */
	enum master_end end;             /* the protocol sets it if the backend announces the end */
	bool is_former;                  /* at the last check, the backend was frozen or no longer the master */
	bool is_ended;
};

struct fe_link_protocol {
	size_t size;          /* of the protocol's struct */
	enum service service; /* the master's port */
	uint32_t login_ms;    /* the timeout after connecting and after the TLS handshake */

	const char *silent; /* the reason for failing after a timeout */

	/* For fe_link_log_in(): the line that requests TLS, the name of the SASL command, and the quotation mark around
	 * mechanisms and responses ("" for none). */
	const char *starttls, *auth, *quote;

	/* The connection is established or, in LINK_STARTTLS, the handshake is complete. */
	void (*connected)(struct fe_link *l);
	/* Process some input. Returns true to be called again. */
	bool (*read)(struct fe_link *l);
	/* The link has failed, and its owner must forget it. */
	void (*lost)(struct fe_link *l, const char *why);
	/* Release the protocol's fields. */
	void (*fini)(struct fe_link *l);

	/* The rest is optional. */
	/* Replaces SILENT. Returns the reason, or NULL to keep waiting. */
	const char *(*timed_out)(const struct fe_link *l);
	/* Whether the initial response waits for the first challenge. SIZE is that of the command with the response. */
	bool (*defers_initial)(struct fe_link *l, const char *mechanism, size_t size);
	/* Whether the next master can safely be sent the current request. If not, a former master gets longer to reply.
	 * NULL: always. */
	bool (*may_repeat)(const struct fe_link *l);
	/* As in struct conn_events. The link fails after closed(), unless that has ended it. */
	void (*drained)(struct fe_link *l);
	void (*eof)(struct fe_link *l);
	void (*closed)(struct fe_link *l, const struct fault *why);
};

/* Dial SERVER's master at ADDRESS to act for USER, whose memory budget then covers the buffers; "" is the frontend
 * itself. The strings are copied. Returns the protocol's struct, zeroed except for the link. No callback runs from
 * within this call. */
void *fe_link_dial(const struct fe_link_protocol *protocol, struct fe_shard *shard, const char *server,
                   const char *address, const char *user);

/* Take the next step of the login: request TLS if it is offered and wanted, fail if clear text is not allowed, or else
 * authenticate with the best of MECHANISMS (separated by spaces). Returns false, having done nothing, if only the last
 * step is left and no mechanism is usable. */
bool fe_link_log_in(struct fe_link *l, bool offers_tls, struct bytes mechanisms);
/* Connect to SERVER's master at ADDRESS without TLS, through its UNIX socket if it has one on this host. */
struct conn *frontend_dial(const struct frontend *fe, struct loop *loop, const char *server, const char *address,
                           uint64_t timeout_ms, const struct conn_events *events, void *arg);
/* IMAP's login at SERVER for USER, or with "" for the frontend itself. It borrows the arguments. */
struct imap_login frontend_imap_login(const struct frontend *fe, const char *server, const char *address,
                                      const char *user);
/* Discards unconsumed input. */
void fe_link_start_tls(struct fe_link *l);
/* Returns false, having sent nothing, if the challenge is invalid. */
bool fe_link_answer_challenge(struct fe_link *l, struct bytes base64);
void fe_link_set_ready(struct fe_link *l);
/* Fail because of a temporary error of the backend. TEXT is the part of its reply after the codes. */
void fe_link_refused(struct fe_link *l, struct bytes text, const char *why);

/* A protocol calls this before it writes a request, so that the backend's registry is at least as new as this one. */
static inline void fe_link_send_position(struct fe_link *l)
{
	position_line_send(&l->position, l->conn);
}

static inline bool fe_link_is_ready(const struct fe_link *l)
{
	return l->state == LINK_READY && !l->is_ended;
}

/* A read() for protocols of lines: consume one line and pass it to HANDLE without its line ending. The link fails with
 * the reason TOO_LONG if more than MAX bytes have arrived without one. */
bool fe_link_read_line(struct fe_link *l, size_t max, const char *too_long,
                       void (*handle)(struct fe_link *l, struct bytes line));

/* Allow MS without traffic from now on; 0 is no limit. A former master keeps its short timeout. */
void fe_link_set_timeout(struct fe_link *l, uint32_t ms);
/* Shorten the timeout if the backend is frozen or no longer the master, and restore it if the backend has recovered. */
void fe_link_check_master(struct fe_link *l);
/* Do that for all of SHARD's links to SERVER, except idle ones in a pool. No link ends within this call. */
void fe_links_check_master(struct fe_shard *shard, const char *server);

/* End the link immediately, and call lost() with WHY. */
void fe_link_fail(struct fe_link *l, const char *why);
/* End it without a callback: immediately, or after sending the queued output and GOODBYE. */
void fe_link_abort(struct fe_link *l);
void fe_link_close(struct fe_link *l, struct bytes goodbye);

/* Call it right after fe_link_dial(). A Cyrus server knows no tickets. */
void fe_link_use_ticket(struct fe_link *l, uint64_t ticket);

#endif
