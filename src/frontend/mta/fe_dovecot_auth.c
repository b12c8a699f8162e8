/* fe_dovecot_auth.c - checks the logins of an MTA's SMTP clients. A connection has one exchange at a time, as with
 * Postfix and Exim. For that time the client is the connection's peer, so it is throttled and logged like any other. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "conn_limits.h"
#include "conn_relay.h"
#include "device.h"
#include "dovecot_auth.h"
#include "fe_mta.h"
#include "ip_address.h"
#include "line_session.h"
#include "net_address.h"
#include "policy.h"
#include "smtp_sessions.h"
#include "words.h"

#define OFFERED_MECHANISMS "PLAIN LOGIN OAUTHBEARER XOAUTH2"

enum auth_state {
	AUTH_HANDSHAKE, /* the client has yet to send its version */
	AUTH_IDLE,
	AUTH_EXCHANGE, /* a CONT is expected */
	AUTH_CHECKING, /* nothing is read */
	AUTH_ENDING,
};

struct fe_dovecot_auth {
	struct fe_session base;
	struct conn *conn;
	char mta[NET_ADDRESS_MAX];
	enum auth_state state;
	uint64_t minor_version, id;
	struct login login;
	struct identity identity;
};

static void end_exchange(struct fe_dovecot_auth *s)
{
	login_fini(&s->login);
	identity_fini(&s->identity);
	s->login = (struct login){ 0 };
	if (s->state != AUTH_ENDING)
		s->state = AUTH_IDLE;
}

static void end_auth_session(struct fe_dovecot_auth *s)
{
	s->state = AUTH_ENDING;
	end_exchange(s);
	conn_close(s->conn);
}

/* NAME may be NULL. */
static void send_auth_reply(struct fe_dovecot_auth *s, const char *word, uint64_t id, const char *flags,
                            const char *name, const char *value)
{
	struct buffer out = { 0 };

	buffer_addf(&out, "%s\t%llu%s", word, (unsigned long long)id, flags);
	if (name != NULL)
		dovecot_auth_write_parameter(&out, name, bytes_of(value));
	buffer_add_u8(&out, '\n');
	conn_write_buffer(s->conn, &out);
}

/* Postfix 3.7 and Exim 4.96, which announce version 1.0, report every FAIL as a wrong password. Only a lost connection
 * makes them reply with a temporary failure. */
static void fail_temporarily(struct fe_dovecot_auth *s, uint64_t id, const char *reason)
{
	if (s->minor_version == 0)
		end_auth_session(s);
	else
		send_auth_reply(s, "FAIL", id, "\ttemp\tcode=temp_fail", "reason", reason);
}

static void handle_login_result(struct fe_dovecot_auth *s, enum login_result result)
{
	struct frontend *fe = s->base.shard->fe;

	switch (result) {
	case LOGIN_CONTINUE:
		s->state = AUTH_EXCHANGE;
		conn_writef(s->conn, "CONT\t%llu\t%.*s\n", (unsigned long long)s->id,
		            BYTES_FMT(login_challenge(&s->login)));
		return;
	case LOGIN_WAITS:
		s->state = AUTH_CHECKING;
		conn_pause(s->conn, true);
		return;
	case LOGIN_OK:
		(void)atomic_fetch_add(&fe->logins, 1);
		conn_tally_remove(s->conn); /* the connection remains the MTA's */
		smtp_sessions_login(fe->smtp_sessions, s->identity.permit);
		send_auth_reply(s, "OK", s->id, "", "user", s->identity.user);
		break;
	case LOGIN_UNAVAILABLE:
	case LOGIN_TOO_MANY:
		fail_temporarily(s, s->id, "the login cannot be checked now");
		break;
	case LOGIN_REFUSED:
		(void)atomic_fetch_add(&fe->login_failures, 1);
		send_auth_reply(s, "FAIL", s->id, "", NULL, NULL);
		break;
	default:
		send_auth_reply(s, "FAIL", s->id, "", "reason", "unsupported mechanism or malformed response");
	}
	end_exchange(s);
	if (s->base.has_notice && s->state != AUTH_ENDING)
		end_auth_session(s);
}

static void login_checked_for_mta(void *arg, enum login_result result)
{
	struct fe_dovecot_auth *s = arg;

	conn_pause(s->conn, false);
	handle_login_result(s, result);
	conn_set_timeout(s->conn, s->state == AUTH_IDLE ? MTA_IDLE_MS : MTA_REQUEST_MS);
}

/* The passwords of the cluster's own accounts must not open a relay. */
static bool may_send_mail(void *arg, struct fault *why)
{
	const struct fe_dovecot_auth *s = arg;
	const struct config *config = s->base.shard->fe->config;
	const struct bytes name = bytes_of(s->identity.authcid);

	if (auth_is_daemon(config, name) || auth_is_admin(config, name) || auth_only_delivers(config, name))
		return fault_set(why, FAULT_CLIENT, "the accounts of daemons and administrators cannot send mail");
	if (device_is_identity(name) && s->identity.permit->kind != CREDENTIAL_DEVICE_PASSWORD)
		return fault_set(why, FAULT_CLIENT,
		                 "names that begin with \"" DEVICE_PREFIX "\" are reserved for devices");
	return names_same_user(config, name, bytes_of(s->identity.user)) ||
	       fault_set(why, FAULT_CLIENT, "nobody can send mail as another user");
}

/* An empty or invalid CLIENT leaves the MTA itself as the client. */
static void begin_login_for(struct fe_dovecot_auth *s, struct bytes client)
{
	static const struct login_class smtp_logins = { .protocol = "smtp",
		                                        .done = login_checked_for_mta,
		                                        .may = may_send_mail,
		                                        .takes_tokens = true,
		                                        .has_mailboxes = true };
	char peer[NET_ADDRESS_MAX];
	struct ip_address ip;

	if (ip_address_parse(client, &ip))
		ip_address_write(&ip, 0, peer, sizeof(peer));
	else
		(void)snprintf(peer, sizeof(peer), "%s", s->mta);
	conn_relay_for(s->conn, peer);
	login_init(&s->login, &smtp_logins, s->base.shard->fe->login_service, s->conn, &s->identity, s);
}

/* An MTA does not report that its client has given up, so a new exchange replaces the previous one. */
static void begin_exchange(struct fe_dovecot_auth *s, const struct dovecot_auth_command *command)
{
	end_exchange(s);
	s->id = command->id;
	begin_login_for(s, command->client);
	handle_login_result(s, words_have(BYTES_LIT(OFFERED_MECHANISMS), command->mechanism)
	                               ? login_start(&s->login, command->mechanism, command->response.n > 0,
	                                             command->response)
	                               : LOGIN_UNKNOWN);
}

/* False: COMMAND is not allowed now. */
static bool run_auth_command(struct fe_dovecot_auth *s, const struct dovecot_auth_command *command)
{
	const bool is_current = s->state == AUTH_EXCHANGE && command->id == s->id;

	if ((s->state == AUTH_HANDSHAKE) != (command->verb == DOVECOT_VERSION))
		return false;
	if (command->verb == DOVECOT_VERSION) {
		s->minor_version = command->minor;
		s->state = AUTH_IDLE;
		return command->major == 1;
	}
	if (command->verb == DOVECOT_AUTH)
		begin_exchange(s, command);
	else if (command->verb == DOVECOT_CONT && is_current)
		handle_login_result(s, login_line(&s->login, command->response));
	else if (command->verb == DOVECOT_CONT)
		fail_temporarily(s, command->id, "the exchange has ended");
	else if (command->verb == DOVECOT_CANCEL && is_current)
		end_exchange(s);
	return true;
}

/* False: no line is complete. */
static bool read_auth_line(struct fe_dovecot_auth *s)
{
	const struct bytes in = bytes_sub(conn_input(s->conn), 0, DOVECOT_AUTH_MAX_LINE);
	const size_t length = bytes_find(in, '\n');
	struct dovecot_auth_command command;
	char *line;

	if (length == in.n && length < DOVECOT_AUTH_MAX_LINE)
		return false;
	line = bytes_to_str(bytes_sub(in, 0, length));
	conn_consume(s->conn, length < in.n ? length + 1 : length);
	if (length == in.n || !dovecot_auth_parse(bytes_make(line, length), &command) ||
	    !run_auth_command(s, &command)) {
		fe_mta_log_violation(s->mta, "dovecot_auth");
		end_auth_session(s);
	}
	explicit_bzero(line, length);
	free(line);
	return true;
}

static void read_auth_commands(struct conn *c, void *arg)
{
	struct fe_dovecot_auth *s = arg;
	const uint64_t until = line_session_slice_end();

	while (s->state < AUTH_CHECKING && !conn_is_full(c) && conn_has_time(c, until, NULL) && read_auth_line(s))
		;
	conn_set_timeout(c, s->state == AUTH_IDLE && conn_input(c).n == 0 ? MTA_IDLE_MS : MTA_REQUEST_MS);
}

/* An abandoned exchange counts against its client's address until it ends. The connection is still good. */
static void auth_timed_out(struct conn *c, void *arg)
{
	struct fe_dovecot_auth *s = arg;

	if (s->state == AUTH_EXCHANGE) {
		end_exchange(s);
		conn_set_timeout(c, MTA_IDLE_MS);
	} else if (s->state != AUTH_CHECKING) {
		end_auth_session(s);
	}
}

static void dismiss_auth_session(struct fe_session *base, enum fe_notice why)
{
	struct fe_dovecot_auth *s = LIST_OBJECT(base, struct fe_dovecot_auth, base);

	(void)why;
	if (s->state != AUTH_CHECKING)
		end_auth_session(s);
}

static void free_auth_session(struct conn *c, void *arg, const struct fault *why)
{
	struct fe_dovecot_auth *s = arg;

	(void)c;
	(void)why;
	end_exchange(s);
	list_remove(&s->base.in_shard);
	free(s);
}

/* The mechanisms precede SPID: by that order the MTAs recognize a socket for clients. */
static void send_handshake(struct fe_dovecot_auth *s)
{
	struct bytes offered = BYTES_LIT(OFFERED_MECHANISMS), name;
	struct buffer out = { 0 }, allowed = { 0 };
	char cookie[FRONTEND_ID_SIZE];

	begin_login_for(s, BYTES_NONE);
	login_mechanisms(&s->login, &allowed);
	end_exchange(s);
	buffer_add_str(&out, "VERSION\t1\t2\n");
	while (words_next(&offered, &name)) {
		if (words_have(buffer_bytes(&allowed), name))
			buffer_addf(&out, "MECH\t%.*s\tplaintext\n", BYTES_FMT(name));
	}
	fe_choose_id(cookie);
	buffer_addf(&out, "SPID\t%ld\nCUID\t%u\nCOOKIE\t%s\nDONE\n", (long)getpid(), (unsigned)conn_id(s->conn),
	            cookie);
	conn_write_buffer(s->conn, &out);
	buffer_fini(&allowed);
	s->state = AUTH_HANDSHAKE;
}

void fe_dovecot_auth_accept(struct conn *c, void *frontend)
{
	static const struct conn_events auth_events = { .on_input = read_auth_commands,
		                                        .on_timeout = auth_timed_out,
		                                        .on_closed = free_auth_session };
	static const struct fe_session_class auth_class = { .notice = dismiss_auth_session };
	struct fe_dovecot_auth *s;

	if (!fe_mta_admit(frontend, c, "dovecot_auth"))
		return;
	s = must_calloc(1, sizeof(*s));
	s->conn = c;
	(void)snprintf(s->mta, sizeof(s->mta), "%s", conn_peer(c));
	fe_session_begin(&s->base, &auth_class, frontend, c);
	conn_set_events(c, &auth_events, s);
	conn_set_timeout(c, MTA_REQUEST_MS);
	if (s->base.shard->is_ending)
		end_auth_session(s);
	else
		send_handshake(s);
}
