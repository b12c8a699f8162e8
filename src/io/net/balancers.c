/* balancers.c - the keys are read for each connection, so SIGHUP changes them. */
#include "balancers.h"

#include "net_address.h"

#define BALANCED_SERVICES "imap imaps pop3 pop3s lmtp sieve http https api"

bool balancers_check(const struct config *c, struct fault *why)
{
	size_t networks = 0, services = 0;
	struct ip_network network;
	struct bytes word;

	for (; config_word(c, "proxy_protocol_networks", networks, &word); networks++) {
		if (!ip_network_parse(word, &network))
			return config_fault(c, "proxy_protocol_networks", why,
			                    "\"%.*s\" is no network such as 192.0.2.0/24 or 2001:db8::/32",
			                    BYTES_FMT(word));
	}
	for (; config_word(c, "proxy_protocol_services", services, &word); services++) {
		if (!bytes_has_word(BYTES_LIT(BALANCED_SERVICES), word))
			return config_fault(c, "proxy_protocol_services", why,
			                    "\"%.*s\" is not one of: " BALANCED_SERVICES, BYTES_FMT(word));
	}
	if (networks > 0 && services == 0)
		return config_fault(c, "proxy_protocol_networks", why,
		                    "needs proxy_protocol_services, of: " BALANCED_SERVICES);
	return networks > 0 || services == 0 ||
	       config_fault(c, "proxy_protocol_services", why,
	                    "needs proxy_protocol_networks, the balancers' addresses");
}

bool balancers_send_header(const struct config *c, const char *key, const char *peer)
{
	const struct bytes service = bytes_sub(bytes_of(key), 0, bytes_find(bytes_of(key), '_'));
	struct ip_network network;
	struct ip_address from;
	struct bytes word;

	if (!config_has_word(c, "proxy_protocol_services", service) ||
	    !ip_address_parse(net_address_host(bytes_of(peer)), &from))
		return false;
	for (size_t i = 0; config_word(c, "proxy_protocol_networks", i, &word); i++) {
		if (ip_network_parse(word, &network) && ip_network_has(&network, &from))
			return true;
	}
	return false;
}

void balancers_name_client(const struct proxy_header *h, char *peer, size_t size)
{
	/* Loopback, told by another machine, is that machine. */
	if (h->client.n > 0 && (!ip_address_is_loopback(&h->client) || net_address_is_loopback(bytes_of(peer))))
		ip_address_write(&h->client, h->port, peer, size);
}
