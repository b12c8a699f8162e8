/* site_ipv6.c - chooses the IPv6 address from which Postfix sends. A host often has IPv6 addresses that its operator
 * has never published, and mail from those fails SPF and the receivers' checks of reverse DNS. */
#include <ifaddrs.h>
#include <string.h>

#include "dns_query.h"
#include "ip_address.h"
#include "public_site.h"
#include "site_setup.h"

/* Whether an interface has an address of FAMILY other than a loopback or link-local one. */
static bool has_routed_address(int family)
{
	struct ifaddrs *all;
	bool is_found = false;

	if (getifaddrs(&all) != 0)
		return false;
	for (const struct ifaddrs *i = all; i != NULL && !is_found; i = i->ifa_next) {
		const struct sockaddr_in *four = (const void *)i->ifa_addr;
		const struct sockaddr_in6 *six = (const void *)i->ifa_addr;

		if (i->ifa_addr == NULL || i->ifa_addr->sa_family != family)
			continue;
		if (family == AF_INET)
			is_found = ntohl(four->sin_addr.s_addr) >> 24 != 127 &&
			           ntohl(four->sin_addr.s_addr) >> 16 != 0xa9fe;
		else
			is_found = !IN6_IS_ADDR_LOOPBACK(&six->sin6_addr) && !IN6_IS_ADDR_LINKLOCAL(&six->sin6_addr);
	}
	freeifaddrs(all);
	return is_found;
}

/* Unbound is preferred, because systemd-resolved answers for the host's own name from its interfaces. */
static struct dns_answer published_ipv6_addresses(struct setup *s, const struct config *frontend)
{
	const char *name = public_site_mx_name(frontend);
	struct sockaddr_in server;

	(void)dns_server_parse(bytes_of(setup_unit_is(s, "is-active", "unbound") ? "127.0.0.1" : ""), &server);
	return dns_query(&s->arena, &server, arena_printf(&s->arena, "%s.", name), "AAAA");
}

const char *site_ipv6_settings(struct setup *s, const struct config *frontend)
{
	struct dns_answer published;
	const char *chosen = NULL;

	if (!has_routed_address(AF_INET6))
		return "";
	published = published_ipv6_addresses(s, frontend);
	for (size_t i = 0; i < published.count; i++) {
		const char *text = published.values[i];
		struct ip_address address;

		/* The order of the records varies, and the choice must not. */
		if (ip_address_parse(bytes_of(text), &address) && !ip_address_is_loopback(&address) &&
		    setup_is_this_machine(s, text) && (chosen == NULL || strcmp(text, chosen) < 0))
			chosen = text;
	}
	if (chosen == NULL)
		return has_routed_address(AF_INET) ? "" : "smtp_bind_address6 ?= ::\n";
	return arena_printf(&s->arena, "smtp_bind_address6 ?= ${relayhost?{}:{%s}}\nsmtp_bind_address_enforce ?= yes\n",
	                    chosen);
}
