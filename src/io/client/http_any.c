/* http_any.c - the first success cancels the other requests, so a server that is down delays only a failure. */
#include "http_any.h"

#include "arena.h"
#include "http_client.h"
#include "words.h"

bool http_get_any(struct bytes servers, const char *path, size_t max_body, uint64_t timeout_ms, struct buffer *to)
{
	struct http_client *client = http_client_new();
	struct arena arena = { 0 };
	struct bytes server;
	size_t running = 0;
	bool is_found = false;

	for (; running < HTTP_ANY_MAX_SERVERS && words_next(&servers, &server); running++) {
		struct http_request *request = arena_zalloc(&arena, sizeof(*request));

		request->url = arena_printf(&arena, "http://%.*s%s", BYTES_FMT(server), path);
		request->timeout_ms = timeout_ms;
		request->max_body = max_body;
		http_client_start(client, request, arena_zalloc(&arena, sizeof(struct http_response)));
	}
	while (running > 0) {
		struct http_response *response = http_client_wait(client);

		if (response == NULL)
			continue;
		if (!is_found && response->result == HTTP_ANSWERED && response->status == 200) {
			buffer_add(to, buffer_bytes(&response->body));
			is_found = true;
			http_client_cancel(client);
		}
		http_response_fini(response);
		running--;
	}
	http_client_free(&client);
	arena_fini(&arena);
	return is_found;
}
