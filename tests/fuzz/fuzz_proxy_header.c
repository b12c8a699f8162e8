/* fuzz_proxy_header.c - a header needs all its bytes and none behind them; its address can be written and read again.
 */
#include <string.h>

#include "fuzz.h"
#include "net_address.h"
#include "proxy_header.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct proxy_header h, again;
	struct fault why = { 0 };
	const enum proxy_parse result = proxy_header_parse(bytes_make(data, size), &h, &why);
	char text[NET_ADDRESS_MAX];

	if (result != PROXY_PARSE_OK) {
		FUZZ_CHECK(result == PROXY_PARSE_MORE ? size < PROXY_HEADER_MAX : why.what[0] != '\0');
		return 0;
	}
	FUZZ_CHECK(h.size <= size && h.port <= UINT16_MAX);
	FUZZ_CHECK(proxy_header_parse(bytes_make(data, h.size - 1), &again, &why) == PROXY_PARSE_MORE);
	FUZZ_CHECK(proxy_header_parse(bytes_make(data, h.size), &again, &why) == PROXY_PARSE_OK);
	if (h.client.n > 0) {
		ip_address_write(&h.client, h.port, text, sizeof(text));
		FUZZ_CHECK(ip_address_parse(net_address_host(bytes_of(text)), &again.client));
	}
	FUZZ_CHECK(again.client.n == h.client.n && memcmp(again.client.bytes, h.client.bytes, h.client.n) == 0);
	return 0;
}
