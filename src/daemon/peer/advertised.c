/* advertised.c - the host is exchanged, the port stays.
 *
 * Where the mupdate server is called at a loopback address, others are told one, too. It leads to this daemon for all
 * on this machine, and nothing that they say to each other has to be under TLS. With daemons elsewhere
 * `advertised_host` is needed, and config_advice.c says so. */
#include "advertised.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "net_address.h"

#define HOST_NAME_SIZE 256

static bool is_ipv6(struct bytes host)
{
	return bytes_find(host, ':') < host.n;
}

/* Whether SERVICE, bound at all addresses of IPv4, has none in IPv6: "*" is both. */
static bool is_ipv4_only(const struct config *c, enum service service)
{
	const char *key = service_key(service);
	struct bytes given = bytes_of(config_is_set(c, key) ? config_string(c, key) : NULL);

	return bytes_find(given, '*') == given.n;
}

static void set_host(struct services *s, enum service service, struct bytes host)
{
	char address[SERVICE_ADDRESS_MAX + 1];
	const char *port = strrchr(s->at[service], ':');
	const char *form = is_ipv6(host) ? "[%.*s]%s" : "%.*s%s";

	(void)snprintf(address, sizeof(address), form, BYTES_FMT(host), port != NULL ? port : "");
	(void)services_set(s, service, bytes_of(address));
}

static void set_own_host(const struct config *c, struct services *s, enum service service, struct bytes own)
{
	bool is_v4_only = !is_ipv6(net_address_host(bytes_of(s->at[service]))) && is_ipv4_only(c, service);
	char name[HOST_NAME_SIZE] = "";

	if (own.n == 0)
		return;
	if (is_v4_only && bytes_equal_str(own, "::1"))
		own = BYTES_LIT("127.0.0.1");
	if ((is_v4_only && is_ipv6(own)) || bytes_starts_nocase(own, BYTES_LIT("fe80:"))) {
		if (gethostname(name, sizeof(name) - 1) != 0)
			return;
		own = bytes_of(name);
	}
	set_host(s, service, own);
}

struct services advertised_services(const struct config *config, struct bytes own, const struct services *at)
{
	const char *host = config_string(config, "advertised_host");
	struct services told = *at;

	for (enum service s = 0; s < SERVICE_COUNT; s++) {
		if (at->at[s][0] == '\0' || net_address_is_loopback(bytes_of(at->at[s])))
			continue;
		if (host != NULL)
			set_host(&told, s, net_address_host(bytes_of(host)));
		else if (net_address_is_any(at->at[s]))
			set_own_host(config, &told, s, own);
	}
	return told;
}
