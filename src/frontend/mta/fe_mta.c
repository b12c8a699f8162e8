/* fe_mta.c - who may connect to the MTA's services. */
#include "fe_mta.h"

#include "ip_address.h"
#include "log.h"
#include "net_address.h"

bool fe_mta_check_config(const struct config *config, struct fault *why)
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

static void ignore_input(struct conn *c, void *arg)
{
	(void)c;
	(void)arg;
}

static void ignore_close(struct conn *c, void *arg, const struct fault *why)
{
	(void)c;
	(void)arg;
	(void)why;
}

bool fe_mta_admit(struct frontend *fe, struct conn *c, const char *service)
{
	static const struct conn_events refused = { .on_input = ignore_input, .on_closed = ignore_close };

	if (conn_is_loopback(c) || is_in_mta_networks(fe->config, conn_peer(c))) {
		conn_serve_client(c, &fe->inflight);
		conn_set_timeout(c, MTA_IDLE_MS);
		return true;
	}
	log_event(LOG_WARNING, "frontend.mta.refused", LOG_STR("service", service), LOG_STR("peer", conn_peer(c)),
	          LOG_STR("why", "the address is not in mta_networks"));
	conn_set_events(c, &refused, NULL);
	conn_abort(c);
	return false;
}

void fe_mta_log_violation(const char *peer, const char *service)
{
	log_event(LOG_WARNING, "frontend.mta.malformed", LOG_STR("service", service), LOG_STR("peer", peer));
}
