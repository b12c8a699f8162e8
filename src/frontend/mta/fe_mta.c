/* fe_mta.c - who may connect to the MTA's services, and the life of their sessions. */
#include "fe_mta.h"

#include <stdlib.h>

#include "alloc.h"
#include "fe_part.h"
#include "fe_srs.h"
#include "ip_address.h"
#include "log.h"
#include "net_address.h"
#include "smtp_sessions.h"

static bool fe_mta_check_config(const struct config *config, struct fault *why)
{
	struct ip_network network;
	struct bytes word;

	for (size_t i = 0; config_word(config, "mta_networks", i, &word); i++) {
		if (!ip_network_parse(word, &network))
			return config_fault(config, "mta_networks", why, "%.*s is neither an IP address nor a network",
			                    BYTES_FMT(word));
	}
	return true;
}

static bool is_in_mta_networks(const struct config *config, const char *peer)
{
	struct ip_network network;
	struct ip_address from;
	struct bytes word;

	if (!ip_address_parse(net_address_host(bytes_of(peer)), &from))
		return false;
	for (size_t i = 0; config_word(config, "mta_networks", i, &word); i++) {
		if (ip_network_parse(word, &network) && ip_network_has(&network, &from))
			return true;
	}
	return false;
}

bool fe_mta_admit(struct frontend *fe, struct conn *c, const char *service)
{
	if (conn_is_loopback(c) || is_in_mta_networks(fe->config, conn_peer(c))) {
		conn_serve_client(c, &fe->inflight);
		conn_set_timeout(c, MTA_IDLE_MS);
		return true;
	}
	log_event(LOG_WARNING, "frontend.mta.refused", LOG_STR("service", service), LOG_STR("peer", conn_peer(c)),
	          LOG_STR("why", "the address is not in mta_networks"));
	conn_set_events(c, NULL, NULL);
	conn_abort(c);
	return false;
}

void fe_mta_log_violation(const char *peer, const char *service)
{
	log_event(LOG_WARNING, "frontend.mta.malformed", LOG_STR("service", service), LOG_STR("peer", peer));
}

void mta_session_end(struct mta_session *s)
{
	s->is_ending = true;
	s->service->abandon_request(s);
	conn_close(s->conn);
}

static void read_mta_session(struct conn *c, void *arg)
{
	struct mta_session *s = arg;

	s->service->read(c, s);
}

static void resume_mta_session(void *arg)
{
	struct mta_session *s = arg;

	conn_pause(s->conn, false);
}

static void dismiss_mta_session(struct fe_session *base, enum fe_notice why)
{
	mta_session_end(LIST_OBJECT(base, struct mta_session, base));
}

static void free_mta_session(struct conn *c, void *arg, const struct fault *why)
{
	struct mta_session *s = arg;

	s->service->abandon_request(s);
	list_remove(&s->base.in_shard);
	free(s);
}

void mta_session_accept(const struct mta_service *service, struct frontend *fe, struct conn *c)
{
	static const struct conn_events mta_events = { .on_input = read_mta_session, .on_closed = free_mta_session };
	static const struct fe_session_class mta_class = { .notice = dismiss_mta_session };
	struct mta_session *s;

	if (!fe_mta_admit(fe, c, service->name))
		return;
	s = must_calloc(1, service->size);
	s->service = service;
	s->conn = c;
	s->lookup = (struct fe_lookup){ .fe = fe, .asker = { .wake = resume_mta_session, .arg = s } };
	fe_session_begin(&s->base, &mta_class, fe, c);
	conn_set_events(c, &mta_events, s);
	if (s->base.shard->is_ending)
		mta_session_end(s);
}

static bool begin_mta(struct frontend *fe, struct fault *why)
{
	fe->smtp_sessions = smtp_sessions_new(fe->config, fe->users);
	return true;
}

static void close_mta(struct frontend *fe)
{
	smtp_sessions_free(&fe->smtp_sessions);
}

static void end_smtp_sessions(struct frontend *fe, struct bytes user)
{
	smtp_sessions_end(fe->smtp_sessions, user);
}

const struct fe_part fe_mta_part = {
	.processes = FE_IN_FRONTEND,
	FE_JOBS(&fe_srs_job),
	FE_SERVICES({ .key = "socketmap_listen", .accept = fe_socketmap_accept },
	            { .key = "socketmap_socket", .is_local = true, .accept = fe_socketmap_accept },
	            { .key = "dovecot_auth_listen", .accept = fe_dovecot_auth_accept },
	            { .key = "dovecot_auth_socket", .is_local = true, .accept = fe_dovecot_auth_accept }),
	FE_CHECKS(fe_mta_check_config),
	.begin = begin_mta,
	.close = close_mta,
	.end_sessions = end_smtp_sessions,
	.restore_sender = fe_srs_restore_sender,
};

const struct fe_part fe_dkim_socket_part = {
	.processes = FE_IN_LOGIN,
	FE_SERVICES({ .key = "dkim_socket", .is_local = true, .accept = fe_socketmap_accept }),
};
