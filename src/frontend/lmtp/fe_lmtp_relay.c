/* fe_lmtp_relay.c - runs the LMTP transaction of a probe.
 *
 * A master that offers XROOST-PROBE reads the message and discards it. Any other server would store or refuse it, so
 * the transaction ends after MAIL, which proves the connection, the login and the right to deliver. */
#include "fe_lmtp_relay.h"

#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "fe_lmtp_pool.h"
#include "lmtp_data.h"
#include "outcomes.h"
#include "peer_link.h"
#include "probe_address.h"

#define PROBE_TIMEOUT_MS 5000
#define PROBE_LINES 150 /* of 64 bytes, which is more than a jumbo frame */

enum { RELAY_MAIL, RELAY_RCPT_OR_RSET, RELAY_DATA, RELAY_MESSAGE };

struct running_relay {
	struct fe_session base; /* so that it ends when the frontend stops */
	struct lmtp_relay relay;
	struct buffer wire;
	struct lmtp_lease lease;
	struct timer *timer;
	uint64_t began_ms;
	bool has_begun;
	unsigned replies;
};

static void end_relay(struct running_relay *r, const char *why)
{
	r->relay.done(r->base.shard->fe, &r->relay, why);
	lmtp_lease_end(&r->lease, why == NULL);
	list_remove(&r->base.in_shard);
	timer_free(&r->timer);
	buffer_fini(&r->wire);
	free(r);
}

static void send_relay_envelope(void *arg)
{
	struct running_relay *r = arg;
	struct buffer out = { 0 };

	buffer_add_str(&out, "MAIL FROM:<>\r\n");
	if (r->lease.link->has.probe)
		buffer_addf(&out, "RCPT TO:<" PROBE_ADDRESS_PREFIX "%s@localhost> XROOST-PROBE\r\nDATA\r\n",
		            r->relay.id);
	else
		buffer_add_str(&out, "RSET\r\n");
	conn_write_buffer(r->lease.link->base.conn, &out);
}

static void read_relay_reply(void *arg, const struct lmtp_reply *reply)
{
	struct running_relay *r = arg;
	const struct fe_shard *sh = r->base.shard;
	const unsigned step = r->replies++;
	char why[256];

	if (reply->code != (step == RELAY_DATA ? 354 : 250)) {
		(void)snprintf(why, sizeof(why), "its master replies %u %.*s", reply->code,
		               BYTES_FMT(bytes_sub(reply->text, 0, 200)));
		r->relay.is_shed = reply->code == 452;
		end_relay(r, why);
		return;
	}
	outcomes_note_step(sh->fe->outcomes, r->relay.server, loop_now_ms(sh->loop) - r->began_ms);
	if (step == RELAY_DATA)
		conn_write(r->lease.link->base.conn, buffer_bytes(&r->wire));
	else if (step == (r->lease.link->has.probe ? RELAY_MESSAGE : RELAY_RCPT_OR_RSET))
		end_relay(r, NULL);
}

static void relay_link_lost(void *arg, enum master_end end, const char *why)
{
	struct running_relay *r = arg;

	r->relay.is_shed = r->lease.is_shed;
	r->relay.is_refused = r->lease.is_refused;
	end_relay(r, why);
}

/* The timer begins the relay, and then limits it. */
static void on_relay_timer(void *arg)
{
	static const struct lmtp_lease_events relay_events = { send_relay_envelope, read_relay_reply, relay_link_lost };
	struct running_relay *r = arg;
	struct fe_shard *sh = r->base.shard;
	char address[LOCATIONS_ADDRESS_MAX];

	if (r->has_begun) {
		end_relay(r, "its master has not answered in time");
	} else if (!locations_master(sh->fe->locations, r->relay.server, SERVICE_LMTP, address, &r->relay.epoch)) {
		end_relay(r, "it has no master");
	} else if (peer_link_rests(address)) {
		end_relay(r, "TLS with its master has failed");
	} else {
		r->has_begun = true;
		timer_start(r->timer, r->relay.timeout_ms, 0);
		r->lease = (struct lmtp_lease){ .events = &relay_events, .arg = r };
		lmtp_lease_begin(&r->lease, sh, r->relay.server, address);
	}
}

/* The caller walks the list of sessions, so the relay ends from the loop. */
static void dismiss_relay(struct fe_session *base, enum fe_notice why)
{
	struct running_relay *r = LIST_OBJECT(base, struct running_relay, base);

	(void)why;
	r->has_begun = true;
	timer_start(r->timer, 0, 0);
}

void lmtp_relay_begin(struct fe_shard *sh, const struct lmtp_relay *relay, struct bytes message)
{
	static const struct fe_session_class relay_class = { .notice = dismiss_relay };
	struct running_relay *r = must_calloc(1, sizeof(*r));

	r->base = (struct fe_session){ .shard = sh, .class = &relay_class };
	list_push(&sh->sessions, &r->base.in_shard);
	r->relay = *relay;
	r->began_ms = loop_now_ms(sh->loop);
	lmtp_data_write(&r->wire, message);
	r->timer = timer_new(sh->loop, on_relay_timer, r);
	timer_start(r->timer, 0, 0);
}

static void end_delivery_probe(struct frontend *fe, const struct lmtp_relay *relay, const char *why)
{
	outcomes_note_delivery(fe->outcomes, relay->server, relay->number,
	                       (struct probe_result){
				       .why = why, .is_shed = relay->is_shed, .is_refused = relay->is_refused });
}

void lmtp_relay_probe(struct fe_shard *sh, const char *server, uint64_t began_ms)
{
	struct lmtp_relay relay = { .number = began_ms, .timeout_ms = PROBE_TIMEOUT_MS, .done = end_delivery_probe };
	struct buffer message = { 0 };

	fe_choose_id(relay.id);
	(void)snprintf(relay.server, sizeof(relay.server), "%s", server);
	buffer_add_str(&message, "Subject: probe\r\n\r\n");
	for (size_t i = 0; i < PROBE_LINES && message.n < sh->fe->max_message / 2; i++)
		buffer_addf(&message, "%062d\r\n", 0);
	lmtp_relay_begin(sh, &relay, buffer_bytes(&message));
	buffer_fini(&message);
}
