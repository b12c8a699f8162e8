/* policy_request.c - reads the attributes that Roost uses, and skips all others. */
#include "policy_request.h"

static bool read_policy_attribute(struct bytes name, struct bytes value, struct policy_request *r)
{
	const struct {
		const char *name;
		struct bytes *value;
	} texts[] = {
		{ "policy_context", &r->context },
		{ "protocol_state", &r->state },
		{ "client_address", &r->client_address },
		{ "client_port", &r->client_port },
		{ "server_address", &r->server_address },
		{ "server_port", &r->server_port },
		{ "sasl_username", &r->user },
		{ "sender", &r->sender },
		{ "recipient", &r->recipient },
	};

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (bytes_equal_str(name, texts[i].name))
			*texts[i].value = value;
	}
	if (bytes_equal_str(name, "size") && !bytes_to_u64(value, INT64_MAX, &r->message_size))
		r->message_size = 0;
	return !bytes_equal_str(name, "recipient_count") || bytes_to_u64(value, UINT32_MAX, &r->recipient_count);
}

enum policy_parse policy_request_parse(struct bytes input, struct policy_request *request_r)
{
	struct bytes rest = bytes_sub(input, 0, POLICY_MAX_REQUEST);

	*request_r = (struct policy_request){ .size = 0 };
	for (size_t end; (end = bytes_find(rest, '\n')) < rest.n; rest = bytes_from(rest, end + 1)) {
		const struct bytes line = bytes_sub(rest, 0, end);
		const size_t equals = bytes_find(line, '=');

		request_r->size += end + 1;
		if (line.n == 0)
			return request_r->state.n > 0 ? POLICY_COMPLETE : POLICY_MALFORMED;
		if (equals == line.n || bytes_find(line, '\0') < line.n ||
		    !read_policy_attribute(bytes_sub(line, 0, equals), bytes_from(line, equals + 1), request_r))
			return POLICY_MALFORMED;
	}
	return input.n < POLICY_MAX_REQUEST ? POLICY_PARTIAL : POLICY_MALFORMED;
}

void policy_write_reply(struct buffer *to, struct bytes action)
{
	buffer_add_str(to, "action=");
	for (size_t i = 0; i < action.n; i++)
		buffer_add_u8(to, action.p[i] >= ' ' && action.p[i] <= '~' ? action.p[i] : '?');
	buffer_add_str(to, "\n\n");
}
