/* fe_jmap_link.c - an idle link is in its shard's pool, with the most recently used one last. */
#include "fe_jmap_link.h"

#include <string.h>

#include "fe_jmap_private.h"
#include "fe_link.h"
#include "peer_link.h"

#define JMAP_LINK_IDLE_MS 60000
#define JMAP_LINK_MAX_LINE (64 * 1024)
#define JMAP_LINK_MAX_RESPONSE (2ull << 30) /* twice the highest maxmessagesize */

struct jmap_link {
	struct fe_link base;
	const struct jmap_link_events *events; /* NULL: it is idle */
	void *arg;
	uint64_t epoch;
	struct imap_login login;
	struct imap_collector collector;
	size_t received; /* bytes, since the command was sent */
};

static struct jmap_link *jmap_link_of(const struct fe_link *link)
{
	return LIST_OBJECT(link, struct jmap_link, base);
}

static void close_jmap_link(struct jmap_link *l)
{
	fe_link_close(&l->base, BYTES_LIT("Q LOGOUT\r\n"));
}

void jmap_link_drop(struct jmap_link **link)
{
	if (*link != NULL)
		fe_link_abort(&(*link)->base);
	*link = NULL;
}

void fe_jmap_close_idle_links(struct fe_shard *shard)
{
	LIST_EACH(m, &shard->jmap_idle)
	{
		close_jmap_link(LIST_OBJECT(m, struct jmap_link, base.in_shard));
	}
	fe_jmap_free_lanes(shard);
}

/* A master may work on a call for a long time. */
static void send_jmap_command(struct jmap_link *l)
{
	l->received = 0;
	fe_link_set_timeout(&l->base, 0);
	fe_link_check_master(&l->base);
	fe_link_send_position(&l->base);
	l->events->write(l->arg, l->base.conn);
}

static void advance_jmap_login(struct jmap_link *l, enum imap_login_result result, const char *why)
{
	l->base.state = l->login.state == IMAP_LOGIN_STARTTLS ? LINK_STARTTLS : LINK_AUTH;
	if (result == IMAP_LOGIN_FAILED) {
		fe_link_fail(&l->base, why);
	} else if (result == IMAP_LOGIN_DONE) {
		fe_link_set_ready(&l->base);
		send_jmap_command(l);
	}
}

static void on_jmap_link_connected(struct fe_link *link)
{
	struct jmap_link *l = jmap_link_of(link);
	const char *why = NULL;
	const enum imap_login_result result = imap_login_ready(&l->login, link->conn, &why);

	fe_link_check_master(link);
	advance_jmap_login(l, result, why);
}

/* After NO or BAD the backend may be a former master, or may not have read the complete command. */
static void finish_jmap_command(struct jmap_link *l, const struct imap_response *r)
{
	const struct jmap_link_events *events = l->events;
	struct fe_shard *shard = l->base.shard;

	l->events = NULL;
	if (l->base.user[0] != '\0' || shard->is_ending || l->base.is_former ||
	    !(bytes_equal_nocase_str(r->word, "OK") || bytes_equal_nocase_str(r->code, "XINDEXING"))) {
		close_jmap_link(l);
	} else {
		list_remove(&l->base.in_shard);
		list_push(&shard->jmap_idle, &l->base.in_shard);
		fe_link_set_timeout(&l->base, JMAP_LINK_IDLE_MS);
	}
	events->answered(l->arg, r);
}

static void pass_jmap_literal(struct jmap_link *l, struct bytes first_line)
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

static void handle_jmap_response(struct jmap_link *l, struct bytes response)
{
	const struct bytes line = bytes_sub(response, 0, bytes_find(response, '\n') + 1);
	struct imap_response r;

	if (!imap_response_parse(line, &r)) {
		fe_link_fail(&l->base, "its response is malformed");
	} else if (r.is_untagged && bytes_equal_nocase_str(r.word, "BYE")) {
		l->base.end = master_end_of(r.rest);
		fe_link_fail(&l->base, "it has ended the connection");
	} else if (l->events != NULL && bytes_equal_str(r.tag, JMAP_LINK_TAG)) {
		finish_jmap_command(l, &r);
	} else if (l->events != NULL && l->events->received != NULL && line.n < response.n) {
		pass_jmap_literal(l, line);
	}
}

static bool read_jmap_link(struct fe_link *link)
{
	struct jmap_link *l = jmap_link_of(link);
	struct bytes in = conn_input(link->conn);
	const size_t available = in.n;
	enum imap_collect_result result;
	const char *why = NULL;

	if (available == 0)
		return false;
	result = imap_collect(&l->collector, &in);
	conn_consume(link->conn, available - in.n);
	l->received += available - in.n;
	if (result == IMAP_COLLECT_LIMIT) {
		fe_link_fail(link, "its response is too long");
	} else if (result == IMAP_COLLECT_MORE) {
		if (link->state == LINK_READY && l->events != NULL && l->events->grown != NULL)
			l->events->grown(l->arg, l->received);
	} else if (link->state == LINK_READY) {
		handle_jmap_response(l, buffer_bytes(&l->collector.response));
	} else {
		const enum imap_login_result login = imap_login_line(&l->login, link->conn,
		                                                     buffer_bytes(&l->collector.response), &why);

		advance_jmap_login(l, login, why);
	}
	return true;
}

static void on_jmap_link_lost(struct fe_link *link, const char *why)
{
	const struct jmap_link *l = jmap_link_of(link);

	if (l->events != NULL)
		l->events->lost(l->arg, why, link->end, l->epoch);
}

static void free_jmap_link(struct fe_link *link)
{
	imap_login_fini(&jmap_link_of(link)->login);
	imap_collector_fini(&jmap_link_of(link)->collector);
}

static const struct fe_link_protocol jmap_link_protocol = {
	.size = sizeof(struct jmap_link),
	.service = SERVICE_IMAP,
	.login_ms = FE_LINK_LOGIN_MS,
	.silent = "it does not answer",
	.connected = on_jmap_link_connected,
	.read = read_jmap_link,
	.lost = on_jmap_link_lost,
	.fini = free_jmap_link,
};

/* Links that a burst has left behind stay at the front, and time out. */
static struct jmap_link *take_idle_jmap_link(struct fe_shard *shard, const char *address, uint64_t epoch)
{
	for (struct list *m = shard->jmap_idle.prev; m != &shard->jmap_idle; m = m->prev) {
		struct jmap_link *l = LIST_OBJECT(m, struct jmap_link, base.in_shard);

		if (l->epoch == epoch && strcmp(l->base.address, address) == 0) {
			list_remove(m);
			list_push(&shard->links, m);
			return l;
		}
	}
	return NULL;
}

struct jmap_link *jmap_link_start(struct fe_shard *shard, const char *server, const char *user,
                                  const struct jmap_link_events *events, void *arg)
{
	char address[LOCATIONS_ADDRESS_MAX];
	struct jmap_link *l;
	uint64_t epoch;

	if (shard->is_ending || !locations_master(shard->fe->locations, server, SERVICE_IMAP, address, &epoch))
		return NULL;
	l = user[0] == '\0' ? take_idle_jmap_link(shard, address, epoch) : NULL;
	if (l == NULL) {
		if (!locations_is_worth_trying(shard->fe->locations, server) || peer_link_rests(address))
			return NULL;
		l = fe_link_dial(&jmap_link_protocol, shard, server, address, user);
		l->epoch = epoch;
		l->login = frontend_imap_login(shard->fe, l->base.address, l->base.user);
		l->login.position = &l->base.position;
		l->collector.limits = (struct imap_limits){ .line = JMAP_LINK_MAX_LINE,
			                                    .literal = JMAP_LINK_MAX_RESPONSE,
			                                    .response = JMAP_LINK_MAX_RESPONSE };
	}
	l->events = events;
	l->arg = arg;
	if (l->base.state == LINK_READY)
		send_jmap_command(l);
	return l;
}
