/* device_network.c - checks and spells the networks of devices. */
#include "device_network.h"

#include <arpa/inet.h>
#include <string.h>

#include "ip_address.h"

/* Each is wider than a device's network, which is therefore completely inside or outside it. The first match counts. */
static const struct {
	const char *network, *reason;
} unfit_ranges[] = {
	{ "127.0.0.0/8", "every account on a mail host can connect from a loopback address; use a login" },
	{ "0.0.0.0/8", "no client has such an address" },
	{ "169.254.0.0/16", "a link-local address is not unique" },
	{ "224.0.0.0/3", "no client has such an address" },
	{ "64:ff9b::/32", "such addresses stand for IPv4 clients; give the IPv4 address" },
	{ "::/8", "this range has only loopback and reserved addresses; use a login" },
	{ "2001::/32", "strangers share the addresses of a Teredo server" },
	{ "fe80::/10", "a link-local address is not unique" },
	{ "ff00::/8", "no client has such an address" },
};

static bool check_device_range(const struct ip_address *base, struct fault *why)
{
	for (size_t i = 0; i < sizeof(unfit_ranges) / sizeof(unfit_ranges[0]); i++) {
		if (ip_address_is_in(base, unfit_ranges[i].network))
			return fault_set(why, FAULT_CLIENT, "a device cannot be in %s: %s", unfit_ranges[i].network,
			                 unfit_ranges[i].reason);
	}
	return true;
}

static struct ip_address first_address_of_network(const struct ip_network *n)
{
	struct ip_address first = n->base;

	for (unsigned bit = n->bits; bit < 8 * first.n; bit++)
		first.bytes[bit / 8] &= (uint8_t) ~(0x80u >> bit % 8);
	return first;
}

static const char *text_of_ip_address(const struct ip_address *a, char text[INET6_ADDRSTRLEN])
{
	return inet_ntop(a->n == 4 ? AF_INET : AF_INET6, a->bytes, text, INET6_ADDRSTRLEN);
}

bool device_network_spell(struct bytes text, struct buffer *to, struct fault *why)
{
	char given[INET6_ADDRSTRLEN], start[INET6_ADDRSTRLEN];
	struct ip_address first;
	struct ip_network n;
	unsigned min_bits;

	if (!ip_network_parse(text, &n))
		return fault_set(
			why, FAULT_CLIENT,
			"a network must be an IP address such as 192.0.2.40, or a range such as 192.0.2.32/28");
	min_bits = n.base.n == 4 ? DEVICE_MIN_IPV4_BITS : DEVICE_MIN_IPV6_BITS;
	if (n.bits < min_bits)
		return fault_set(why, FAULT_CLIENT,
		                 "the network is too wide, because every client in it could send as the device; the "
		                 "widest is /%u",
		                 min_bits);
	if (!check_device_range(&n.base, why))
		return false;
	first = first_address_of_network(&n);
	/* A device's own settings show its address in this form. */
	if (memcmp(first.bytes, n.base.bytes, first.n) != 0)
		return fault_set(why, FAULT_CLIENT, "write %s for that address alone, or %s/%u for its network",
		                 text_of_ip_address(&n.base, given), text_of_ip_address(&first, start), n.bits);
	buffer_add_str(to, text_of_ip_address(&first, start));
	if (n.bits < 8 * first.n)
		buffer_addf(to, "/%u", n.bits);
	return true;
}
