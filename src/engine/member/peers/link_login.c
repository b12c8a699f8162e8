/* link_login.c - the two ends of a connection between members authenticate by SASL: 'A' mechanism NUL response, then
 * 'C' for each challenge and response, until the acceptor says 'O' and its name, or 'F' and why not. A witness says 'W'
 * and its secret instead (process_end.h). A roll call begins with 'R', and is answered with 'R' instead of 'O'
 * (member_roll_call.h). */
#include "link_login.h"

#include <stdio.h>

#include "link.h"
#include "links.h"
#include "log.h"
#include "member_roll_call.h"
#include "network_list.h"
#include "process_end.h"
#include "unlisted_daemons.h"
#include "writer.h"

static void refuse_login(struct link *l, const char *text)
{
	link_frame(l, BYTES_LIT("F"), bytes_of(text));
	l->is_over = true;
	conn_close(l->conn);
}

static void login_late(void *arg)
{
	link_drop(arg, "not authenticated in time");
}

/* The whole of it has to be over in time: a byte now and then is no sign of life. */
void link_await_login(struct link *l)
{
	const uint64_t ms = config_number(l->writer->o->config, "sync_login_timeout_s") * 1000;

	l->login = timer_new(l->writer->loop, login_late, l);
	if (ms > 0)
		timer_start(l->login, conn_time_left(l->conn, ms), 0);
}

/* Acceptor: is it one of us? Its account is ours, its authorization id says which member it is. False: it is refused.
 */
static bool is_member(struct link *l)
{
	struct writer *w = l->writer;
	struct bytes authcid = sasl_server_authcid(l->server), authzid = sasl_server_authzid(l->server);

	if (bytes_equal_str(authcid, config_string(w->o->config, "mupdate_authname")) && links_find(w, authzid) >= 0)
		return true;
	log_event(LOG_WARNING, "driver.sync.refused", LOG_STR("peer", conn_peer(l->conn)),
	          LOG_BYTES("account", authcid), LOG_BYTES("as", authzid),
	          LOG_STR("why", "sync_peers here does not name that member, or mupdate_authname is another"));
	refuse_login(l, "its sync_peers does not name this member, or its mupdate_authname is another");
	return false;
}

/* Acceptor: false if it is refused. It does not wait for a lookup of host names, because the other member dials again.
 */
static bool check_member_network(struct link *l)
{
	const struct config *config = l->writer->o->config;
	const bool is_pending = network_list_is_pending(config, PRIVILEGED_NETWORKS, conn_peer(l->conn), false);

	if (network_list_has(config, PRIVILEGED_NETWORKS, conn_peer(l->conn), false))
		return true;
	unlisted_daemon_note(l->conn, sasl_server_authcid(l->server));
	log_event(LOG_WARNING, "driver.sync.refused", LOG_STR("peer", conn_peer(l->conn)),
	          LOG_STR("why",
	                  is_pending
	                          ? "the address is not in privileged_networks, whose names are being looked up again"
	                          : "the address is not in privileged_networks"));
	refuse_login(l, "its privileged_networks does not have this member's address");
	return false;
}

static void answer_roll_call(struct link *l)
{
	struct buffer answer = { 0 };

	if (member_roll_call_answer(l->writer->member, l->peer, buffer_bytes(&l->call), &answer)) {
		link_frame(l, BYTES_LIT("R"), buffer_bytes(&answer));
		l->is_over = true;
		conn_close(l->conn);
	} else {
		refuse_login(l, "the roll call is invalid");
	}
	buffer_fini(&answer);
}

static void check_identity(struct link *l)
{
	struct writer *w = l->writer;
	int peer = links_find(w, sasl_server_authzid(l->server));

	if (!is_member(l))
		return;
	l->peer = (size_t)peer;
	if (l->is_roll_call) {
		answer_roll_call(l);
		return;
	}
	link_frame(l, BYTES_LIT("O"), bytes_of(w->name));
	links_authenticated(l);
}

static void server_step(struct link *l, struct bytes response)
{
	struct buffer out = { 0 };
	struct fault why = { 0 };

	switch (sasl_server_step(l->server, true, response, &out, &why)) {
	case SASL_MORE:
		/* Nobody tries users' passwords here, where failures cost nothing. */
		if (is_member(l) && check_member_network(l))
			link_frame(l, BYTES_LIT("C"), buffer_bytes(&out));
		break;
	case SASL_OK:
		if (out.n > 0)
			link_frame(l, BYTES_LIT("C"), buffer_bytes(&out));
		check_identity(l);
		break;
	case SASL_ASK: /* SCRAM asks nobody */
	case SASL_FAIL:
		log_event(LOG_WARNING, "driver.sync.refused", LOG_STR("peer", conn_peer(l->conn)), LOG_FAULT(&why));
		refuse_login(l, "authentication failed");
		break;
	}
	buffer_fini(&out);
}

void link_login_accept(struct link *l, struct bytes frame)
{
	struct bytes rest = bytes_from(frame, 1);

	if (frame.n > 0 && frame.p[0] == 'A' && l->server == NULL) {
		size_t n = bytes_find(rest, '\0');
		struct bytes mechanism = bytes_sub(rest, 0, n);

		if (bytes_equal_str(mechanism, "SCRAM-SHA-256"))
			l->server = sasl_server_new(&(const struct sasl_options){ .users = l->writer->o->users },
			                            mechanism);
		if (l->server == NULL)
			link_drop(l, "a mechanism that is not offered");
		else
			server_step(l, bytes_from(rest, n + 1));
	} else if (frame.n > 0 && frame.p[0] == 'R' && l->server == NULL && l->writer->number == 0 &&
	           !l->is_roll_call) {
		l->is_roll_call = true;
		buffer_add(&l->call, rest);
	} else if (frame.n > 0 && frame.p[0] == 'P' && l->server == NULL && !l->is_roll_call) {
		if (!links_pass_on(l, rest))
			refuse_login(l, "it has no partition of that name, or it is its first one");
	} else if (frame.n > 0 && frame.p[0] == 'W' && l->server == NULL) {
		process_end_accept(l, rest);
	} else if (frame.n > 0 && frame.p[0] == 'C' && l->server != NULL) {
		server_step(l, rest);
	} else {
		link_drop(l, "not an authentication");
	}
}

/* TEXT is the other member's reason. */
static void login_refused(struct link *l, struct bytes text)
{
	char why[200];

	(void)snprintf(why, sizeof(why), "refused by the other member: %.*s", (int)(text.n < 160 ? text.n : 160),
	               (const char *)text.p);
	link_drop(l, why);
}

void link_login_begin(struct link *l)
{
	const struct config *cfg = l->writer->o->config;
	struct buffer first = { 0 };
	struct fault why;

	l->client = sasl_client_new("SCRAM-SHA-256", bytes_of(config_string(cfg, "mupdate_authname")),
	                            bytes_of(l->writer->name), bytes_of(config_string(cfg, "mupdate_password")));
	if (l->client == NULL || sasl_client_step(l->client, BYTES_NONE, &first, &why) == SASL_FAIL) {
		link_drop(l, "cannot authenticate: mupdate_authname and mupdate_password are needed");
		return;
	}
	link_frame(l, BYTES_LIT("ASCRAM-SHA-256\0"), buffer_bytes(&first));
	buffer_fini(&first);
}

void link_login_dial(struct link *l, struct bytes frame)
{
	struct bytes rest = bytes_from(frame, 1);
	struct buffer out = { 0 };
	struct fault why;
	enum sasl_result result;

	if (frame.n > 0 && frame.p[0] == (l->is_roll_call ? 'R' : 'O')) {
		if (!l->is_proven)
			link_drop(l, "it has not proved that it knows the password");
		else if (l->is_roll_call)
			link_drop(l, member_roll_call_answered(l->writer->member, l->peer, rest)
			                     ? NULL
			                     : "its answer to the roll call is invalid, or is another member's");
		else if (!bytes_equal_str(rest, l->writer->peers[l->peer].name))
			link_drop(l, "another member than the one dialled answers");
		else
			links_authenticated(l);
		return;
	}
	if (frame.n > 0 && frame.p[0] == 'F') {
		login_refused(l, rest);
		return;
	}
	if (bytes_equal_str(frame, "P") && l->client == NULL) {
		link_login_begin(l);
		return;
	}
	if (frame.n == 0 || frame.p[0] != 'C' || l->client == NULL) {
		link_drop(l, "not an authentication");
		return;
	}
	result = l->is_proven ? SASL_FAIL : sasl_client_step(l->client, rest, &out, &why);
	l->is_proven = result == SASL_OK;
	if (result == SASL_FAIL)
		link_drop(l, "its part of the authentication is wrong");
	else if (result == SASL_MORE || out.n > 0)
		link_frame(l, BYTES_LIT("C"), buffer_bytes(&out));
	buffer_fini(&out);
}
