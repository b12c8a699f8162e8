/* proxy_header.c - the first bytes tell the version; fields are read once the header is complete. */
#include "proxy_header.h"

#include "cursor.h"

#define V1_START BYTES_LIT("PROXY ")
#define V1_MAX 107
#define V2_START BYTES_LIT("\r\n\r\n\0\r\nQUIT\n")
#define V2_FIXED 16

enum { V2_LOCAL = 0x20, V2_PROXY = 0x21 };
enum { V2_TCP4 = 0x11, V2_TCP6 = 0x21 };
enum { TLV_CRC32C = 0x03, TLV_SSL = 0x20 };

static enum proxy_parse bad_header(struct fault *why, const char *text)
{
	(void)fault_set(why, FAULT_CLIENT, "%s", text);
	return PROXY_PARSE_BAD;
}

static bool v1_address(struct bytes text, bool is_v6, struct ip_address *a_r)
{
	return (bytes_find(text, ':') < text.n) == is_v6 && ip_address_parse(text, a_r);
}

static bool v1_port(struct bytes text, uint64_t *port_r)
{
	return bytes_to_u64(text, UINT16_MAX, port_r) && (text.n == 1 || text.p[0] != '0');
}

static enum proxy_parse v1_fields(struct bytes rest, struct proxy_header *h, struct fault *why)
{
	const struct bytes protocol = bytes_cut(&rest, ' ');
	const bool is_v6 = bytes_equal_str(protocol, "TCP6");
	struct ip_address server;
	uint64_t port, server_port;

	if (bytes_equal_str(protocol, "UNKNOWN"))
		return PROXY_PARSE_OK;
	if (!is_v6 && !bytes_equal_str(protocol, "TCP4"))
		return bad_header(why, "PROXY v1: the protocol is not TCP4, TCP6 or UNKNOWN");
	if (!v1_address(bytes_cut(&rest, ' '), is_v6, &h->client) || !v1_address(bytes_cut(&rest, ' '), is_v6, &server))
		return bad_header(why, "PROXY v1: two addresses of the protocol's family must follow it");
	if (!v1_port(bytes_cut(&rest, ' '), &port) || !v1_port(rest, &server_port))
		return bad_header(why, "PROXY v1: two ports must end the line");
	h->port = (unsigned)port;
	return PROXY_PARSE_OK;
}

static enum proxy_parse v1_parse(struct bytes in, struct proxy_header *h, struct fault *why)
{
	const size_t end = bytes_find(bytes_sub(in, 0, V1_MAX), '\n');

	if (end == V1_MAX)
		return bad_header(why, "PROXY v1: the line is longer than 107 bytes");
	if (end == in.n)
		return PROXY_PARSE_MORE;
	if (in.p[end - 1] != '\r')
		return bad_header(why, "PROXY v1: the line does not end with CRLF");
	h->size = end + 1;
	return v1_fields(bytes_from(bytes_sub(in, 0, end - 1), V1_START.n), h, why);
}

/* SUM lies within HEADER, and counts as zeros. */
static bool v2_has_checksum(struct bytes header, struct bytes sum)
{
	uint32_t crc = UINT32_MAX;

	for (const uint8_t *p = header.p; p < header.p + header.n; p++) {
		crc ^= p >= sum.p && p < sum.p + sum.n ? 0u : *p;
		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ ((crc & 1) != 0 ? 0x82f63b78u : 0);
	}
	return sum.n == 4 && ~crc == bytes_read_be(sum);
}

static enum proxy_parse v2_tlvs(struct bytes header, struct cursor *c, struct proxy_header *h, struct fault *why)
{
	struct bytes length, value;
	uint8_t type;

	while (cursor_u8(c, &type)) {
		if (!cursor_bytes(c, 2, &length) || !cursor_bytes(c, bytes_read_be(length), &value))
			return bad_header(why, "PROXY v2: a TLV goes beyond the header");
		if (type == TLV_CRC32C && !v2_has_checksum(header, value))
			return bad_header(why, "PROXY v2: the checksum is wrong");
		if (type == TLV_SSL && value.n < 5)
			return bad_header(why, "PROXY v2: the SSL TLV is too short");
		if (type == TLV_SSL)
			h->is_tls = (value.p[0] & 1) != 0;
	}
	return PROXY_PARSE_OK;
}

static enum proxy_parse v2_client(struct bytes header, struct proxy_header *h, struct fault *why)
{
	const uint8_t protocol = header.p[13];
	const size_t width = protocol == V2_TCP4 ? 4 : 16;
	struct cursor c = cursor_of(bytes_from(header, V2_FIXED));
	struct bytes addresses, ports;

	if (protocol >> 4 > 3 || (protocol & 0xf) > 2)
		return bad_header(why, "PROXY v2: unknown address family or transport");
	if (protocol != V2_TCP4 && protocol != V2_TCP6)
		return PROXY_PARSE_OK;
	if (!cursor_bytes(&c, 2 * width, &addresses) || !cursor_bytes(&c, 4, &ports))
		return bad_header(why, "PROXY v2: the header is too short for its addresses");
	h->client = ip_address_of(bytes_sub(addresses, 0, width));
	h->port = (uint16_t)bytes_read_be(bytes_sub(ports, 0, 2));
	return v2_tlvs(header, &c, h, why);
}

static enum proxy_parse v2_parse(struct bytes in, struct proxy_header *h, struct fault *why)
{
	if (in.n < V2_FIXED)
		return PROXY_PARSE_MORE;
	if (in.p[12] != V2_LOCAL && in.p[12] != V2_PROXY)
		return bad_header(why, "PROXY v2: unknown version or command");
	h->size = V2_FIXED + bytes_read_be(bytes_sub(in, 14, 2));
	if (h->size > PROXY_HEADER_MAX)
		return bad_header(why, "PROXY v2: the header is longer than 4096 bytes");
	if (in.n < h->size)
		return PROXY_PARSE_MORE;
	return in.p[12] == V2_LOCAL ? PROXY_PARSE_OK : v2_client(bytes_sub(in, 0, h->size), h, why);
}

enum proxy_parse proxy_header_parse(struct bytes in, struct proxy_header *h_r, struct fault *why)
{
	*h_r = (struct proxy_header){ 0 };
	if (bytes_starts(in, V1_START))
		return v1_parse(in, h_r, why);
	if (bytes_starts(in, V2_START))
		return v2_parse(in, h_r, why);
	if (bytes_starts(V1_START, in) || bytes_starts(V2_START, in))
		return PROXY_PARSE_MORE;
	return bad_header(why, "no PROXY header: have this peer send one, or take it out of proxy_protocol_networks");
}
