/* path_relay.c - takes a probe to one server's master, over the links that deliveries use.
 *
 * A master that offers XROOST-PROBE reads the message and discards it. Any other server would store or refuse it, so
 * the transaction ends after MAIL, which proves the connection, the login and the right to deliver. */
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "fe_lmtp.h"
#include "lmtp_data.h"
#include "path_private.h"
#include "peer_link.h"
#include "probe_address.h"

enum { RELAY_MAIL, RELAY_RCPT_OR_RSET, RELAY_DATA, RELAY_MESSAGE };

struct path_relay {
	struct fe_session base; /* so that it ends when the frontend stops */
	char id[FRONTEND_ID_SIZE], server[LOCATIONS_SERVER_MAX];
	size_t index;
	uint64_t epoch;
	struct buffer wire;
	struct lmtp_link *link; /* NULL: there is none yet, or it is lost */
	struct timer *timer;
	bool has_begun;
	unsigned replies;
};

static void end_relay(struct path_relay *r, const char *why)
{
	path_probe_answered(r->base.shard->fe->mail_path, r->id, r->index, r->epoch, why);
	if (r->link != NULL)
		lmtp_link_release(r->link, why == NULL);
	list_remove(&r->base.in_shard);
	timer_free(&r->timer);
	buffer_fini(&r->wire);
	free(r);
}

static void send_relay_envelope(void *arg)
{
	struct path_relay *r = arg;
	struct buffer out = { 0 };

	buffer_add_str(&out, "MAIL FROM:<>\r\n");
	if (r->link->has.probe)
		buffer_addf(&out, "RCPT TO:<" PROBE_ADDRESS_PREFIX "%s@localhost> XROOST-PROBE\r\nDATA\r\n", r->id);
	else
		buffer_add_str(&out, "RSET\r\n");
	conn_write_buffer(r->link->base.conn, &out);
}

static void read_relay_reply(void *arg, const struct lmtp_reply *reply)
{
	struct path_relay *r = arg;
	const unsigned step = r->replies++;
	char why[PATH_WHY_SIZE];

	if (reply->code != (step == RELAY_DATA ? 354 : 250)) {
		(void)snprintf(why, sizeof(why), "its master replies %u %.*s", reply->code,
		               BYTES_FMT(bytes_sub(reply->text, 0, 200)));
		end_relay(r, why);
	} else if (step == RELAY_DATA) {
		conn_write(r->link->base.conn, buffer_bytes(&r->wire));
	} else if (step == (r->link->has.probe ? RELAY_MESSAGE : RELAY_RCPT_OR_RSET)) {
		end_relay(r, NULL);
	}
}

static void relay_link_lost(void *arg, enum master_end end, const char *why)
{
	struct path_relay *r = arg;

	(void)end;
	r->link = NULL;
	end_relay(r, why);
}

/* The timer begins the relay, and then limits it. */
static void on_relay_timer(void *arg)
{
	static const struct lmtp_link_events relay_events = { send_relay_envelope, read_relay_reply, relay_link_lost };
	struct path_relay *r = arg;
	struct fe_shard *sh = r->base.shard;
	char address[LOCATIONS_ADDRESS_MAX];

	if (r->has_begun) {
		end_relay(r, "its master has not answered in time");
	} else if (!locations_master(sh->fe->locations, r->server, SERVICE_LMTP, address, &r->epoch)) {
		end_relay(r, "it has no master");
	} else if (peer_link_rests(address)) {
		end_relay(r, "TLS with its master has failed");
	} else {
		r->has_begun = true;
		timer_start(r->timer, path_timeout_ms(sh->fe->mail_path), 0);
		r->link = lmtp_link_take(sh, r->server, address, &relay_events, r);
	}
}

/* The caller walks the list of sessions, so the relay ends from the loop. */
static void dismiss_relay(struct fe_session *base, enum fe_notice why)
{
	struct path_relay *r = LIST_OBJECT(base, struct path_relay, base);

	(void)why;
	r->has_begun = true;
	timer_start(r->timer, 0, 0);
}

void path_relay(struct fe_shard *sh, const char *id, size_t index, const char *server, struct bytes message)
{
	static const struct fe_session_class relay_class = { .notice = dismiss_relay };
	struct path_relay *r = must_calloc(1, sizeof(*r));

	r->base = (struct fe_session){ .shard = sh, .class = &relay_class };
	list_push(&sh->sessions, &r->base.in_shard);
	(void)snprintf(r->id, sizeof(r->id), "%s", id);
	(void)snprintf(r->server, sizeof(r->server), "%s", server);
	r->index = index;
	lmtp_data_write(&r->wire, message);
	r->timer = timer_new(sh->loop, on_relay_timer, r);
	timer_start(r->timer, 0, 0);
}
