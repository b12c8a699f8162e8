/* own_link.c - an idle link is in its shard's pool, with the most recently used one last. */
#include "own_link.h"

#include <string.h>

#include "call_wire.h"
#include "outcomes.h"
#include "peer_link.h"

#define OWN_LINK_IDLE_MS 60000
#define OWN_LINK_MAX_LINE (64 * 1024)
#define OWN_LINK_MAX_RESPONSE (2ull << 30) /* twice the highest maxmessagesize */

static struct own_link *own_link_of(const struct fe_link *link)
{
	return LIST_OBJECT(link, struct own_link, base);
}

static void close_own_link(struct own_link *l)
{
	fe_link_close(&l->base, BYTES_LIT("Q LOGOUT\r\n"));
}

void own_link_drop(struct own_link **link)
{
	if (*link != NULL)
		fe_link_abort(&(*link)->base);
	*link = NULL;
}

void own_links_close_idle(struct fe_shard *shard)
{
	LIST_EACH(m, &shard->own_idle)
	{
		close_own_link(LIST_OBJECT(m, struct own_link, base.in_shard));
	}
}

/* A master may work on a call for a long time. */
static void send_own_command(struct own_link *l)
{
	l->received = 0;
	fe_link_set_timeout(&l->base, 0);
	fe_link_check_master(&l->base);
	fe_link_send_position(&l->base);
	l->events->write(l->arg, l->base.conn);
}

static void advance_own_login(struct own_link *l, enum imap_login_result result, const char *why)
{
	l->base.state = l->login.state == IMAP_LOGIN_STARTTLS ? LINK_STARTTLS : LINK_AUTH;
	if (result == IMAP_LOGIN_FAILED) {
		l->base.refusal = l->login.refusal;
		fe_link_fail(&l->base, why);
	} else if (result == IMAP_LOGIN_DONE) {
		fe_link_set_ready(&l->base);
		send_own_command(l);
	}
}

static void on_own_link_connected(struct fe_link *link)
{
	struct own_link *l = own_link_of(link);
	const char *why = NULL;
	const enum imap_login_result result = imap_login_ready(&l->login, link->conn, &why);

	fe_link_check_master(link);
	advance_own_login(l, result, why);
}

/* After NO or BAD the backend may be a former master, or may not have read the complete command. */
static void finish_own_command(struct own_link *l, const struct imap_response *r)
{
	const struct own_link_events *events = l->events;
	struct fe_shard *shard = l->base.shard;

	l->events = NULL;
	if (l->base.user[0] != '\0' || shard->is_ending || l->base.is_former ||
	    !(bytes_equal_nocase_str(r->word, "OK") || call_refusal_of(r->code) == CALL_NOT_READY)) {
		close_own_link(l);
	} else {
		list_remove(&l->base.in_shard);
		list_push(&shard->own_idle, &l->base.in_shard);
		fe_link_set_timeout(&l->base, OWN_LINK_IDLE_MS);
	}
	events->answered(l->arg, r);
}

static void pass_own_literal(struct own_link *l, struct bytes first_line)
{
	struct buffer line = { 0 }, literal;
	struct imap_response r;

	buffer_add(&line, first_line);
	literal = imap_collector_detach_literal(&l->collector);
	if (imap_response_parse(buffer_bytes(&line), &r))
		l->events->received(l->arg, &r, &literal);
	buffer_fini(&literal);
	buffer_fini(&line);
}

static void handle_own_response(struct own_link *l, struct bytes response)
{
	const struct bytes line = bytes_sub(response, 0, bytes_find(response, '\n') + 1);
	struct imap_response r;

	if (cause_line_read(&l->base.report, line))
		return;
	if (!imap_response_parse(line, &r)) {
		fe_link_fail(&l->base, "its response is malformed");
	} else if (r.is_untagged && bytes_equal_nocase_str(r.word, "BYE")) {
		l->base.end = master_end_of(r.rest);
		fe_link_fail(&l->base, "it has ended the connection");
	} else if (l->events != NULL && l->events->answered != NULL && bytes_equal_str(r.tag, OWN_LINK_TAG)) {
		finish_own_command(l, &r);
	} else if (l->events != NULL && l->events->received != NULL && line.n < response.n) {
		pass_own_literal(l, line);
	} else if (l->events != NULL && l->events->other != NULL) {
		l->events->other(l->arg, &r);
	}
}

static bool read_own_link(struct fe_link *link)
{
	struct own_link *l = own_link_of(link);
	struct bytes in = conn_input(link->conn);
	const size_t available = in.n;
	enum imap_collect_result result;
	const char *why = NULL;

	if (available == 0)
		return false;
	if (link->state != LINK_READY) {
		const enum imap_login_result login = imap_login_read(&l->login, link->conn, &why);

		advance_own_login(l, login, why);
		return true;
	}
	result = imap_collect(&l->collector, &in);
	conn_consume(link->conn, available - in.n);
	l->received += available - in.n;
	if (result == IMAP_COLLECT_LIMIT) {
		fe_link_fail(link, "its response is too long");
	} else if (result == IMAP_COLLECT_MORE) {
		if (l->events != NULL && l->events->grown != NULL)
			l->events->grown(l->arg, l->received);
	} else {
		handle_own_response(l, buffer_bytes(&l->collector.response));
	}
	return true;
}

static void on_own_link_lost(struct fe_link *link, const char *why)
{
	const struct own_link *l = own_link_of(link);

	if (l->events != NULL)
		l->events->lost(l->arg, why, link->end, l->epoch);
}

static void free_own_link(struct fe_link *link)
{
	imap_login_fini(&own_link_of(link)->login);
	imap_collector_fini(&own_link_of(link)->collector);
}

static const struct fe_link_protocol own_link_protocol = {
	.size = sizeof(struct own_link),
	.service = SERVICE_IMAP,
	.login_ms = FE_LINK_LOGIN_MS,
	.silent = "it does not answer",
	.connected = on_own_link_connected,
	.read = read_own_link,
	.lost = on_own_link_lost,
	.fini = free_own_link,
};

/* Links that a burst has left behind stay at the front, and time out. */
static struct own_link *take_idle_own_link(struct fe_shard *shard, const char *address, uint64_t epoch)
{
	for (struct list *m = shard->own_idle.prev; m != &shard->own_idle; m = m->prev) {
		struct own_link *l = LIST_OBJECT(m, struct own_link, base.in_shard);

		if (l->epoch == epoch && strcmp(l->base.address, address) == 0) {
			list_remove(m);
			list_push(&shard->links, m);
			return l;
		}
	}
	return NULL;
}

struct own_link *own_link_dial(struct fe_shard *shard, const char *server, const char *user,
                               const struct own_link_events *events, void *arg)
{
	char address[LOCATIONS_ADDRESS_MAX];
	struct own_link *l;
	uint64_t epoch;

	if (!locations_master(shard->fe->locations, server, SERVICE_IMAP, address, &epoch) || peer_link_rests(address))
		return NULL;
	l = fe_link_dial(&own_link_protocol, shard, server, address, user);
	l->events = events;
	l->arg = arg;
	l->epoch = epoch;
	l->login = frontend_imap_login(shard->fe, l->base.server, l->base.address, l->base.user);
	l->login.position = &l->base.position;
	l->collector.limits = (struct imap_limits){ .line = OWN_LINK_MAX_LINE,
		                                    .literal = OWN_LINK_MAX_RESPONSE,
		                                    .response = OWN_LINK_MAX_RESPONSE };
	return l;
}

struct own_link *own_link_start(struct fe_shard *shard, const char *server, const char *user,
                                const struct own_link_events *events, void *arg)
{
	struct locations *list = shard->fe->locations;
	char address[LOCATIONS_ADDRESS_MAX];
	struct own_link *l;
	uint64_t epoch;

	if (shard->is_ending || !locations_master(list, server, SERVICE_IMAP, address, &epoch))
		return NULL;
	l = user[0] == '\0' ? take_idle_own_link(shard, address, epoch) : NULL;
	if (l == NULL)
		return outcomes_is_worth_trying(shard->fe->outcomes, server, TRAFFIC_HTTP, 0)
		               ? own_link_dial(shard, server, user, events, arg)
		               : NULL;
	l->events = events;
	l->arg = arg;
	send_own_command(l);
	return l;
}
