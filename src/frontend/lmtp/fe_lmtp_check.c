/* fe_lmtp_check.c - one round trip of MAIL, RCPT with XROOST-CHECK, and RSET. Any failure counts as "not full": the
 * delivery itself waits for failovers and follows moves. */
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "fe_lmtp_pool.h"
#include "lmtp_turn.h"
#include "outcomes.h"
#include "peer_link.h"

#define CHECK_TIMEOUT_MS 1000

enum { REPLY_TO_MAIL, REPLY_TO_RCPT, REPLY_TO_RSET };

struct fe_check {
	struct fe_check_request request;
	struct lmtp_lease lease;
	struct timer *timer;
	unsigned replies;
	char refusal[256]; /* empty: none */
};

void fe_check_cancel(struct fe_check **check)
{
	struct fe_check *c = *check;

	if (c == NULL)
		return;
	*check = NULL;
	lmtp_lease_end(&c->lease, false);
	timer_free(&c->timer);
	free(c);
}

static void end_check(struct fe_check *c, bool is_late)
{
	const struct fe_check ended = *c;

	fe_check_cancel(&c);
	ended.request.done(ended.request.arg, ended.refusal[0] != '\0' ? ended.refusal : NULL, is_late);
}

static void release_and_end(struct fe_check *c)
{
	lmtp_lease_end(&c->lease, true);
	end_check(c, false);
}

static void send_check(void *arg)
{
	struct fe_check *c = arg;
	struct buffer out = { 0 };

	if (!c->lease.link->has.check) {
		release_and_end(c);
		return;
	}
	buffer_add_str(&out, "MAIL FROM:<");
	(void)lmtp_address_write(&out, c->request.from);
	buffer_addf(&out, "> SIZE=%llu XROOST-OP=%s\r\nRCPT TO:<", (unsigned long long)c->request.size,
	            c->request.op_id);
	(void)lmtp_address_write(&out, bytes_of(c->request.recipient->address));
	buffer_add_str(&out, "> XROOST-CHECK\r\nRSET\r\n");
	fe_link_send_position(&c->lease.link->base);
	conn_write_buffer(c->lease.link->base.conn, &out);
}

static void check_replied(void *arg, const struct lmtp_reply *r)
{
	struct fe_check *c = arg;

	if (c->replies == REPLY_TO_RCPT && (r->code == 452 || r->code == 552))
		(void)snprintf(c->refusal, sizeof(c->refusal), "%u %.*s", r->code,
		               BYTES_FMT(bytes_sub(r->text, 0, 200)));
	if (c->replies++ == REPLY_TO_RSET)
		release_and_end(c);
}

static void check_lost(void *arg, enum master_end end, const char *why)
{
	(void)end;
	(void)why;
	end_check(arg, false);
}

static void check_timed_out(void *arg)
{
	end_check(arg, true);
}

struct fe_check *fe_check_begin(struct fe_shard *sh, const struct fe_check_request *request)
{
	static const struct lmtp_lease_events check_events = { send_check, check_replied, check_lost };
	const char *server = request->recipient->server;
	char address[LOCATIONS_ADDRESS_MAX];
	struct fe_check *c;
	uint64_t epoch;

	/* A server without an epoch is not Roost. */
	if (!locations_master(sh->fe->locations, server, SERVICE_LMTP, address, &epoch) || epoch == 0 ||
	    outcomes_is_hopeless(sh->fe->outcomes, server, TRAFFIC_LMTP) || peer_link_rests(address))
		return NULL;
	c = must_calloc(1, sizeof(*c));
	c->request = *request;
	c->timer = timer_new(sh->loop, check_timed_out, c);
	timer_start(c->timer, CHECK_TIMEOUT_MS, 0);
	c->lease = (struct lmtp_lease){ .events = &check_events,
		                        .arg = c,
		                        .recipient = lmtp_turn_key(bytes_of(request->recipient->address)) };
	lmtp_lease_begin(&c->lease, sh, server, address);
	return c;
}
