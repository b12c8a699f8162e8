/* ip_address.c - the C library reads and writes the text of addresses. */
#include "ip_address.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

struct ip_address ip_address_of(struct bytes raw)
{
	static const uint8_t mapped[12] = { [10] = 0xff, [11] = 0xff };
	struct ip_address a = { .n = 0 };

	if (bytes_starts(raw, bytes_make(mapped, sizeof(mapped))))
		raw = bytes_from(raw, sizeof(mapped));
	memcpy(a.bytes, raw.p, raw.n);
	a.n = raw.n;
	return a;
}

bool ip_address_parse(struct bytes text, struct ip_address *a_r)
{
	const bool is_v6 = bytes_find(text, ':') < text.n;
	char copy[INET6_ADDRSTRLEN] = { 0 };
	uint8_t raw[16];

	if (text.n == 0 || text.n >= sizeof(copy) || bytes_find(text, '\0') < text.n)
		return false;
	memcpy(copy, text.p, text.n);
	if (inet_pton(is_v6 ? AF_INET6 : AF_INET, copy, raw) != 1)
		return false;
	*a_r = ip_address_of(bytes_make(raw, is_v6 ? 16 : 4));
	return true;
}

void ip_address_write(const struct ip_address *a, unsigned port, char *to, size_t size)
{
	char host[INET6_ADDRSTRLEN] = "?";

	(void)inet_ntop(a->n == 4 ? AF_INET : AF_INET6, a->bytes, host, sizeof(host));
	(void)snprintf(to, size, a->n == 4 ? "%s:%u" : "[%s]:%u", host, port);
}

bool ip_address_is_loopback(const struct ip_address *a)
{
	return a->n == 4 ? a->bytes[0] == 127 : bytes_is_zero(bytes_make(a->bytes, 15)) && a->bytes[15] == 1;
}

bool ip_network_parse(struct bytes text, struct ip_network *n_r)
{
	const size_t slash = bytes_find(text, '/');
	const uint64_t width = bytes_find(text, ':') < slash ? 128 : 32;
	uint64_t bits = width;

	if (!ip_address_parse(bytes_sub(text, 0, slash), &n_r->base) ||
	    (slash < text.n && !bytes_to_u64(bytes_from(text, slash + 1), width, &bits)) ||
	    width - bits > 8 * n_r->base.n)
		return false;
	/* Counted from the end, since an address may have lost its ::ffff. */
	n_r->bits = (unsigned)(8 * n_r->base.n - (width - bits));
	return true;
}

bool ip_network_has(const struct ip_network *n, const struct ip_address *a)
{
	const unsigned full = n->bits / 8, rest = n->bits % 8;

	return n->base.n == a->n && memcmp(n->base.bytes, a->bytes, full) == 0 &&
	       (rest == 0 || ((n->base.bytes[full] ^ a->bytes[full]) >> (8 - rest)) == 0);
}

bool ip_network_text_has(struct bytes network, struct bytes address)
{
	struct ip_address a;
	struct ip_network n;

	if (!ip_network_parse(network, &n) || !ip_address_parse(address, &a))
		return false;
	return ip_network_has(&n, &a);
}

bool ip_address_is_in(const struct ip_address *a, const char *network)
{
	struct ip_network n;

	return ip_network_parse(bytes_of(network), &n) && ip_network_has(&n, a);
}

struct ip_address ip_address_behind_nat64(const struct ip_address *a)
{
	return ip_address_is_in(a, "64:ff9b::/96") ? ip_address_of(bytes_make(a->bytes + 12, 4)) : *a;
}

/* From IANA's registries of special-purpose addresses. 2001::/23 includes Teredo, and 2002::/16 is 6to4. */
bool ip_address_is_public(const struct ip_address *a)
{
	static const char *const special[] = {
		"0.0.0.0/8",     "10.0.0.0/8",      "100.64.0.0/10",  "127.0.0.0/8",    "169.254.0.0/16",
		"172.16.0.0/12", "192.0.0.0/24",    "192.0.2.0/24",   "192.88.99.0/24", "192.168.0.0/16",
		"198.18.0.0/15", "198.51.100.0/24", "203.0.113.0/24", "224.0.0.0/3",    "2001::/23",
		"2001:db8::/32", "2002::/16",       "3fff::/20",
	};
	const struct ip_address target = ip_address_behind_nat64(a);

	for (size_t i = 0; i < sizeof(special) / sizeof(special[0]); i++) {
		if (ip_address_is_in(&target, special[i]))
			return false;
	}
	return target.n == 4 || ip_address_is_in(&target, "2000::/3");
}
