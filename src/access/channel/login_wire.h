/* login_wire.h - the only format that a login process reads from its frontend. Pure.
 *
 * A message is its size in four bytes, the numbers below as varints, and the texts with a varint for each length. All
 * kinds have all members. The two processes are upgraded separately, so new members and kinds go at the end, and a
 * reader ignores what follows the members that it knows. */
#ifndef ROOST_ACCESS_CHANNEL_LOGIN_WIRE_H
#define ROOST_ACCESS_CHANNEL_LOGIN_WIRE_H

#include "buffer.h"

#define LOGIN_WIRE_MAX_REQUEST (256u << 10) /* without the body of an HTTP request */

/* The comments name the members of the request, and after the arrow those of the answer, which has the same id. */
enum login_wire_kind {
	WIRE_PING,   /* code: 1 if the frontend requires no position any more -> code: 1 if it is ready */
	WIRE_STATUS, /* code: 1 probes the backends -> data: a JSON object; detail: metrics */
	WIRE_RELOAD, /* -> as for a ping */
	/* An attempt. Its first message also has service, peer, flags, connection, count (of failures) and given; only
	 * earlier releases use given_name. -> code: an enum login_result; flags, count, data, and after a success the
	 * identity in name, user, account, detail (the permit) and ticket. */
	WIRE_PASSWORD,  /* name, data */
	WIRE_MECHANISM, /* name, data, tls */
	WIRE_RESPONSE,  /* data */
	WIRE_ABANDON,   /* no answer */
	WIRE_RENEW,     /* ticket; code: 1 if a backend has refused it -> ticket; code: an enum fault_kind */
	WIRE_SOURCE, /* code: an enum source_question; name -> code, user, data (targets), count and detail (a fault) */
	WIRE_RECHECK, /* name; code: 1 for a fresh answer -> code: an enum source_standing */
	WIRE_GROUPS,  /* code: an enum groups_question; name, account -> data; count and detail (a fault) */
	WIRE_AUDIT,   /* data: the texts of events (audit_event.c); code: 1 for failed logins -> nothing */
	/* A request to the API has a connection of its own. */
	WIRE_HTTP,      /* service (the method), name (the target), account (the host), detail (the fields), data, peer,
	                 * flags, code (the frontend's registry_position(), if it knows WIRE_HTTP_VERSIONS)
	                 * -> code (the status), detail, data */
	WIRE_HTTP_USER, /* from the login process: user */
	WIRE_HTTP_BODY, /* from the login process: count (the limit) -> data */
	/* From the login process: data (a batch of records; only accounts have values) -> nothing. A frontend that has
	 * a newer version of one ends the request instead. */
	WIRE_HTTP_VERSIONS,
};

enum login_wire_flag {
	WIRE_IS_TLS = 1 << 0,
	WIRE_IS_LOOPBACK = 1 << 1,
	WIRE_IS_PROXIED = 1 << 2,
	WIRE_ENDS_TLS = 1 << 3,
	WIRE_IS_FORWARDED = 1 << 4, /* by webmail or a reverse proxy */
	WIRE_HAS_DATA = 1 << 5,
	WIRE_IS_REPEATED = 1 << 6,
	WIRE_IS_CONSOLE = 1 << 7,
	WIRE_IS_SPENT = 1 << 8,
	WIRE_SUITS_JMAP = 1 << 9,
	WIRE_LACKS_POSITION = 1 << 10, /* in the answer to a ping: logins fail until it reaches the directory */
	/* In a ping: peer -> data, as for login_service_list_or_clear(). It is no kind of its own, because an earlier
	 * release would close the connection, with its logins. That release answers without data. */
	WIRE_ASKS_SLOWED = 1 << 11,
};

enum login_tls_fact { TLS_FACT_EXPORTER, TLS_FACT_END_POINT, TLS_FACT_UNIQUE, TLS_FACT_CERTIFIED_NAME, TLS_FACTS };

/* It borrows its texts. */
struct login_message {
	uint64_t kind, id, code, flags, count, connection, given, given_name;
	struct bytes service, peer, name, user, account, ticket, detail, data, tls[TLS_FACTS];
	/* The frontend's registry_required_position(), in an attempt, a ping or a WIRE_HTTP. It follows the texts,
	 * and is omitted if it is 0. */
	uint64_t position;
};

void login_message_write(const struct login_message *m, struct buffer *to);
/* The number of bytes that IN must have before it can be read, as far as IN shows. */
size_t login_message_size(struct bytes in);
/* Read the first message of IN. False: it is incomplete or malformed. */
bool login_message_read(struct bytes in, struct login_message *m_r);

/* The client, as PEER and FLAGS describe it. */
struct conn_client;
void login_message_set_client(struct login_message *m, const struct conn_client *client);
struct conn_client login_message_client(const struct login_message *m);

#endif
