/* login_port.c - answers the messages of a frontend (login_wire.h), which may have been taken over. */
#include "login_port.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "audit_event.h"
#include "fe_imap.h"
#include "fe_part.h"
#include "file.h"
#include "groups.h"
#include "json.h"
#include "local_socket.h"
#include "login_counts.h"
#include "login_relay.h"
#include "login_ticket.h"
#include "outcomes.h"
#include "registry_position.h"
#include "role.h"
#include "role_sealing.h"
#include "separation.h"
#include "source_relay.h"

struct frontend_channel {
	struct fe_session base;
	struct login_relay logins;
	struct list lookups;
};

/* A request that waits for LDAP or SQL. */
struct channel_lookup {
	struct list in_channel;
	struct frontend *fe;
	struct conn *conn; /* NULL: it has closed */
	struct buffer text;
	struct login_message request; /* borrows from TEXT */
	struct source_asker asker;
	struct buffer groups;
	struct fault why;
};

static void free_channel_lookup(struct channel_lookup *l)
{
	list_remove(&l->in_channel);
	sources_end(&l->asker);
	buffer_fini(&l->text);
	buffer_fini(&l->groups);
	free(l);
}

/* False: it waits for the source. */
static bool answer_renewal(struct channel_lookup *l)
{
	struct login_message answer = { .id = l->request.id, .code = FAULT_CLIENT };
	struct buffer ticket = { 0 }, person = { 0 };
	enum source_standing standing = STANDING_LOST;

	if (ticket_renew(l->fe->config, l->fe->users, l->request.ticket, &ticket, &person, &l->why))
		standing = sources_recheck(&l->asker, buffer_bytes(&person), false);
	else
		answer.code = l->why.kind;
	if (standing != STANDING_LOST)
		answer = (struct login_message){ .id = answer.id, .ticket = buffer_bytes(&ticket) };
	if (standing != STANDING_WAITS)
		login_message_send(l->conn, &answer);
	buffer_fini(&ticket);
	buffer_fini(&person);
	return standing != STANDING_WAITS;
}

static void try_source_lookup(void *arg)
{
	struct channel_lookup *l = arg;

	if (l->request.kind == WIRE_RENEW ? answer_renewal(l) : source_relay_answer(&l->asker, &l->request, l->conn))
		free_channel_lookup(l);
}

static void run_groups_lookup(void *arg)
{
	struct channel_lookup *l = arg;

	if (groups_answer_frontend(login_service_group_source(l->fe->login_service), &l->request, &l->groups, &l->why))
		l->why = (struct fault){ 0 };
}

static void end_groups_lookup(void *arg)
{
	struct channel_lookup *l = arg;

	if (l->conn != NULL)
		login_message_send(l->conn, &(struct login_message){ .id = l->request.id,
		                                                     .count = l->why.kind,
		                                                     .detail = bytes_of(l->why.what),
		                                                     .data = buffer_bytes(&l->groups) });
	free_channel_lookup(l);
}

static void begin_channel_lookup(struct frontend_channel *ch, const struct login_message *m)
{
	struct channel_lookup *l = must_alloc(sizeof(*l));

	*l = (struct channel_lookup){ .fe = ch->base.shard->fe,
		                      .conn = ch->logins.conn,
		                      .asker = { .wake = try_source_lookup, .arg = l } };
	list_push(&ch->lookups, &l->in_channel);
	login_message_write(m, &l->text);
	(void)login_message_read(buffer_bytes(&l->text), &l->request);
	if (m->kind == WIRE_GROUPS)
		loop_work(ch->base.shard->loop, run_groups_lookup, end_groups_lookup, l);
	else
		try_source_lookup(l);
}

static void answer_ping(const struct frontend *fe, struct conn *c, const struct login_message *ping)
{
	const struct readiness now = role_readiness(fe->role);
	struct login_message pong = { .id = ping->id, .code = readiness_allows(&now, GATE_TAKEOVER) };
	struct buffer slowed = { 0 };
	struct fault why;

	if (registry_cannot_reach_position(ping->position))
		pong.flags = WIRE_LACKS_POSITION;
	if ((ping->flags & WIRE_ASKS_SLOWED) != 0 &&
	    login_service_list_or_clear(fe->login_service, ping->peer, &slowed, &why))
		pong.data = buffer_bytes(&slowed);
	login_message_send(c, &pong);
	buffer_fini(&slowed);
}

static void answer_status(struct frontend *fe, struct conn *c, uint64_t id)
{
	const struct readiness now = role_readiness(fe->role);
	struct buffer page = { 0 }, metrics = { 0 };

	buffer_add_u8(&page, '{');
	readiness_json(&now, &page);
	json_key_bool(&page, "directory", locations_is_followed(fe->locations));
	outcomes_json(fe->outcomes, &page);
	FE_PARTS_EACH (part, fe, status_json)
		part->status_json(fe, &page);
	role_sealing_json(fe->config, &page);
	role_facts_json(fe->role, &page);
	buffer_add_u8(&page, '}');
	login_service_metrics(fe->login_service, &metrics);
	login_message_send(c, &(struct login_message){
				      .id = id, .data = buffer_bytes(&page), .detail = buffer_bytes(&metrics) });
	buffer_fini(&page);
	buffer_fini(&metrics);
}

static void handle_channel_message(struct frontend_channel *ch, const struct login_message *m)
{
	struct frontend *fe = ch->base.shard->fe;
	struct conn *c = ch->logins.conn;

	switch (m->kind) {
	case WIRE_PING:
		if (m->code != 0)
			registry_waive_positions();
		answer_ping(fe, c, m);
		break;
	case WIRE_RELOAD:
		(void)kill(getpid(), SIGHUP);
		answer_ping(fe, c, m);
		break;
	case WIRE_STATUS:
		if (m->code != 0)
			outcomes_refresh(fe->outcomes);
		answer_status(fe, c, m->id);
		break;
	case WIRE_PASSWORD:
	case WIRE_MECHANISM:
	case WIRE_RESPONSE:
	case WIRE_ABANDON:
		login_relay_handle(&ch->logins, m);
		break;
	case WIRE_RENEW:
		if (m->code != 0)
			outcomes_refresh(fe->outcomes); /* which reports the clock again */
		begin_channel_lookup(ch, m);
		break;
	case WIRE_SOURCE:
	case WIRE_RECHECK:
	case WIRE_GROUPS:
		begin_channel_lookup(ch, m);
		break;
	case WIRE_AUDIT:
		audit_events_receive(m);
		login_message_send(c, &(struct login_message){ .id = m->id });
		break;
	default:
		conn_close(c);
	}
}

static void free_frontend_channel(struct conn *c, void *arg, const struct fault *why)
{
	struct frontend_channel *ch = arg;

	while (!list_is_empty(&ch->lookups)) {
		struct channel_lookup *l = LIST_OBJECT(list_shift(&ch->lookups), struct channel_lookup, in_channel);

		l->conn = NULL;
		if (l->request.kind != WIRE_GROUPS)
			free_channel_lookup(l);
	}
	login_relay_fini(&ch->logins);
	list_remove(&ch->base.in_shard);
	free(ch);
}

static void read_frontend_channel(struct conn *c, void *arg)
{
	struct frontend_channel *ch = arg;
	struct frontend *fe = ch->base.shard->fe;
	const size_t max = LOGIN_WIRE_MAX_REQUEST + config_number(fe->config, "http_max_body");
	struct login_message m;
	size_t size;

	while (!conn_is_full(c) && (size = login_message_receive(c, max, &m)) > 0) {
		if (m.kind == WIRE_HTTP) {
			FE_PARTS_EACH (part, fe, accept_relayed_http) {
				free_frontend_channel(c, ch, NULL);
				part->accept_relayed_http(fe, c, (m.flags & WIRE_IS_CONSOLE) != 0);
				return;
			}
		}
		handle_channel_message(ch, &m);
		conn_consume(c, size);
	}
}

/* The frontend sends the unanswered requests to the next process. */
static void dismiss_frontend_channel(struct fe_session *s, enum fe_notice why)
{
	conn_close(LIST_OBJECT(s, struct frontend_channel, base)->logins.conn);
}

static void login_port_accept(struct conn *c, void *frontend)
{
	static const struct conn_events events = { .on_input = read_frontend_channel,
		                                   .on_drained = read_frontend_channel,
		                                   .on_closed = free_frontend_channel };
	static const struct fe_session_class class = { .notice = dismiss_frontend_channel };
	struct frontend_channel *ch = must_calloc(1, sizeof(*ch));
	struct frontend *fe = frontend;

	fe_session_begin(&ch->base, &class, fe, c);
	ch->logins = (struct login_relay){ .service = fe->login_service, .conn = c };
	list_init(&ch->lookups);
	conn_set_events(c, &events, ch);
	if (ch->base.shard->is_ending)
		conn_close(c);
}

/* The API's workers act as an administrator, so they must not pass through the frontend. */
static bool open_workers_socket(struct frontend *fe, struct fault *why)
{
	char *path = must_printf("%s/" WORKERS_SOCKET, config_string(fe->config, "configdirectory"));
	char *dir = bytes_to_str(bytes_sub(bytes_of(path), 0, bytes_rfind(bytes_of(path), '/')));

	if (local_check_path(path, why) && file_make_dirs(dir, 0700, why))
		fe->for_workers = listener_open(fe->home, &fe->loops, path, NULL,
		                                config_number(fe->config, "max_connections"), fe_imap_accept, fe, why);
	free(path);
	free(dir);
	return fe->for_workers != NULL;
}

static void close_workers_socket(struct frontend *fe)
{
	listener_close(&fe->for_workers);
}

static bool check_no_network_port(const struct config *c, struct fault *why)
{
	return !config_is_set(c, "admin_listen") ||
	       config_fault(c, "admin_listen", why,
	                    "a login process has no network port; its frontend reports its status");
}

static bool check_workers_socket(const struct config *c, struct fault *why)
{
	char *path = must_printf("%.*s/" WORKERS_SOCKET, BYTES_FMT(bytes_of(config_string(c, "configdirectory"))));
	const bool ok = local_check_path(path, why) ||
	                config_fault(c, "configdirectory", why, "its socket " WORKERS_SOCKET " %s", why->what);

	free(path);
	return ok;
}

const struct fe_part login_port_part = {
	.processes = FE_IN_LOGIN,
	FE_SERVICES({ .key = "login_socket", .is_local = true, .accept = login_port_accept }),
	FE_CHECKS(check_no_network_port, check_workers_socket),
	.begin = open_workers_socket,
	.stop = close_workers_socket,
};
