/* http_get.c - one request on a connection of its own. */
#include "http_get.h"

#include <stdlib.h>

#include "alloc.h"
#include "http_client.h"

long http_get(const char *address, const char *path, long timeout_ms, struct buffer *to)
{
	char *url = must_printf("http://%s%s", address, path);
	const struct http_request request = { .url = url,
		                              .timeout_ms = (uint64_t)timeout_ms,
		                              .truncates_body = to == NULL };
	struct http_response response;
	const bool is_answered = http_client_send(NULL, &request, &response);

	if (to != NULL)
		buffer_add(to, buffer_bytes(&response.body));
	http_response_fini(&response);
	free(url);
	return is_answered ? response.status : 0;
}
