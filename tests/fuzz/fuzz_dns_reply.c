/* fuzz_dns_reply.c - a resolver's reply, and the records in it. The input is a byte that chooses the needed record, and
 * the reply to all queries. */
#include <resolv.h>

#include "dns_check.h"
#include "fuzz.h"

static const struct dns_record needed[] = {
	{ .type = "TXT", .value = "v=spf1 mx include:a.example -all", .hosts = "example" },
	{ .type = "TXT", .value = "v=DKIM1; k=rsa; p=AAAA" },
	{ .type = "TXT", .value = "v=DMARC1; p=quarantine" },
	{ .type = "TXT", .value = "v=STSv1; id=1" },
	{ .type = "TXT", .value = "v=TLSRPTv1; rua=mailto:a@example" },
	{ .type = "MX", .value = "10 example.", .hosts = "example" },
	{ .type = "SRV", .value = "0 1 993 example." },
	{ .type = "TLSA", .value = "3 1 1 00" },
	{ .type = "CNAME", .value = "example." },
};

static struct bytes reply;

/* This replaces the C library's function, so nothing is sent. The flag TC would cause a query by TCP. */
int res_nsend(res_state state, const unsigned char *query, int query_size, unsigned char *to, int room)
{
	if (reply.n < NS_HFIXEDSZ || reply.n > (size_t)room || (reply.p[2] & 2) != 0)
		return -1;
	memcpy(to, reply.p, reply.n);
	return (int)reply.n;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct dns_resolver r = { .deadline_ms = UINT64_MAX };
	struct dns_record record;

	reply = bytes_make(data, size);
	record = needed[fuzz_take_byte(&reply) % (sizeof(needed) / sizeof(needed[0]))];
	record.name = "example.";
	FUZZ_CHECK(dns_server_parse(BYTES_LIT("127.0.0.1:1"), &r.server));
	for (const char *found = dns_check_record(&r, &record).found; *found != '\0'; found++)
		FUZZ_CHECK(*found >= ' ' && *found <= '~');
	dns_resolver_fini(&r);
	return 0;
}
