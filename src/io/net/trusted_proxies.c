/* trusted_proxies.c - the key is read at each use, so SIGHUP changes it. */
#include "trusted_proxies.h"

#include "ip_address.h"
#include "net_address.h"

bool trusted_proxies_check(const struct config *c, struct fault *why)
{
	struct ip_network network;
	struct bytes word;

	for (size_t i = 0; config_word(c, "trusted_proxies", i, &word); i++) {
		if (!ip_network_parse(word, &network))
			return config_fault(c, "trusted_proxies", why,
			                    "\"%.*s\" is not an address, or a network such as 192.0.2.0/24",
			                    BYTES_FMT(word));
	}
	return true;
}

bool trusted_proxies_have(const struct config *c, const struct conn_client *client)
{
	struct ip_network network;
	struct ip_address address;
	struct bytes word;

	if (!config_is_set(c, "trusted_proxies") ||
	    !ip_address_parse(net_address_host(bytes_of(client->peer)), &address) ||
	    (client->is_proxied && ip_address_is_loopback(&address)))
		return false;
	for (size_t i = 0; config_word(c, "trusted_proxies", i, &word); i++) {
		if (ip_network_parse(word, &network) && ip_network_has(&network, &address))
			return true;
	}
	return false;
}

/* Some proxies add the client's port. */
static bool parse_reported_address(struct bytes text, struct ip_address *address_r)
{
	return ip_address_parse(text, address_r) || ip_address_parse(net_address_host(text), address_r);
}

void trusted_proxies_follow(const struct config *c, struct bytes addresses, struct conn_client *client)
{
	client->is_proxied = true;
	do {
		const size_t comma = bytes_rfind(addresses, ',');
		const bool is_first = comma == addresses.n;
		struct ip_address address;

		if (!parse_reported_address(bytes_trim(bytes_from(addresses, is_first ? 0 : comma + 1)), &address) ||
		    (ip_address_is_loopback(&address) && !net_address_is_loopback(bytes_of(client->peer))))
			return;
		ip_address_write(&address, 0, client->peer, sizeof(client->peer));
		addresses.n = is_first ? 0 : comma;
	} while (addresses.n > 0 && trusted_proxies_have(c, client));
}
