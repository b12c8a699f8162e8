/* http_get.c - one request on a connection of its own. */
#include "http_get.h"

#include <stdlib.h>

#include "alloc.h"
#include "http_client.h"

/* The body is parsed into *JSON_R, unless that is NULL. */
static long get_from_admin_port(const char *address, const char *path, long timeout_ms, json_t **json_r)
{
	char *url = must_printf("http://%s%s", address, path);
	const struct http_request request = {
		.url = url, .timeout_ms = (uint64_t)timeout_ms, .is_in_cluster = true, .truncates_body = json_r == NULL
	};
	struct http_response response;
	const bool is_answered = http_client_send(NULL, &request, &response);

	if (json_r != NULL && is_answered && response.status == 200)
		*json_r = json_loadb((const char *)response.body.p, response.body.n, 0, NULL);
	http_response_fini(&response);
	free(url);
	return is_answered ? response.status : 0;
}

long http_get(const char *address, const char *path, long timeout_ms)
{
	return get_from_admin_port(address, path, timeout_ms, NULL);
}

json_t *http_get_status_page(const char *address, long timeout_ms)
{
	json_t *page = NULL;

	if (address[0] != '\0')
		(void)get_from_admin_port(address, "/status.json", timeout_ms, &page);
	return page;
}
