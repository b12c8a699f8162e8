/* queue_request.c - a request is lines of "KEY VALUE", and then "end". The last line keeps a truncated request from
 * selecting more mail than was meant. */
#include "queue_request.h"

#include "chars.h"
#include "words.h"

static const char *const queue_actions[] = { "list", "copies", "retry", "hold", "release", "delete", "status", "log" };

bool queue_id_is_valid(struct bytes text)
{
	return text.n >= 6 && text.n <= 32 && chars_are_alnum_or(text, "") && !bytes_equal_str(text, "NOQUEUE");
}

bool queue_cursor_is_valid(struct bytes text)
{
	return bytes_starts(text, BYTES_LIT("s=")) && text.n <= QUEUE_MAX_VALUE && chars_are_alnum_or(text, "=;");
}

static bool is_filter_value(struct bytes text)
{
	return text.n <= QUEUE_MAX_VALUE && !chars_have_c0_control(text);
}

bool queue_request_check(const struct queue_request *r, struct fault *why)
{
	struct bytes rest = r->ids, id;
	size_t count = 0;

	for (; words_next(&rest, &id); count++) {
		if (!queue_id_is_valid(id))
			return fault_set(why, FAULT_CLIENT, "a queue id has 6 to 32 letters and digits");
	}
	if (count > QUEUE_MAX_IDS || (count == 0 && r->ids.n > 0))
		return fault_set(why, FAULT_CLIENT, "give 1 to %d queue ids", QUEUE_MAX_IDS);
	if (!is_filter_value(r->user) || !is_filter_value(r->sender) || !is_filter_value(r->recipient))
		return fault_set(why, FAULT_CLIENT, "a name or address has up to %d bytes, and no control characters",
		                 QUEUE_MAX_VALUE);
	if (r->state.n > 0 && !bytes_has_word(BYTES_LIT("waiting deferred held"), r->state))
		return fault_set(why, FAULT_CLIENT, "the state is waiting, deferred or held");
	if (r->limit > QUEUE_MAX_LISTED)
		return fault_set(why, FAULT_CLIENT, "a list has up to %d messages", QUEUE_MAX_LISTED);
	return r->cursor.n == 0 || queue_cursor_is_valid(r->cursor) ||
	       fault_set(why, FAULT_CLIENT, "the journal's cursor is not valid");
}

static void write_request_text(struct buffer *to, const char *key, struct bytes value)
{
	if (value.n > 0)
		buffer_addf(to, "%s %.*s\n", key, BYTES_FMT(value));
}

void queue_request_write(struct buffer *to, const struct queue_request *r)
{
	buffer_addf(to, "%s\n", queue_actions[r->action]);
	write_request_text(to, "ids", r->ids);
	write_request_text(to, "user", r->user);
	write_request_text(to, "from", r->sender);
	write_request_text(to, "to", r->recipient);
	write_request_text(to, "state", r->state);
	write_request_text(to, "cursor", r->cursor);
	buffer_addf(to, "age %llu\nlimit %llu\nend\n", (unsigned long long)r->min_age_s, (unsigned long long)r->limit);
}

static bool parse_request_line(struct bytes line, struct queue_request *r)
{
	const struct {
		const char *key;
		struct bytes *value;
	} texts[] = { { "ids", &r->ids },      { "user", &r->user },   { "from", &r->sender },
		      { "to", &r->recipient }, { "state", &r->state }, { "cursor", &r->cursor } };
	const struct bytes key = bytes_sub(line, 0, bytes_find(line, ' ')), value = bytes_from(line, key.n + 1);

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (bytes_equal_str(key, texts[i].key) && texts[i].value->n == 0) {
			*texts[i].value = value;
			return value.n > 0;
		}
	}
	if (bytes_equal_str(key, "age"))
		return bytes_to_u64(value, INT64_MAX, &r->min_age_s);
	return bytes_equal_str(key, "limit") && bytes_to_u64(value, INT64_MAX, &r->limit);
}

bool queue_request_parse(struct bytes text, struct queue_request *request_r, struct fault *why)
{
	const size_t count = sizeof(queue_actions) / sizeof(queue_actions[0]);
	struct bytes line = bytes_sub(text, 0, bytes_find(text, '\n'));
	size_t action = 0;

	while (action < count && !bytes_equal_str(line, queue_actions[action]))
		action++;
	if (action == count || text.n > QUEUE_MAX_REQUEST || !bytes_ends(text, BYTES_LIT("\nend\n")))
		return fault_set(why, FAULT_CLIENT, "the request is unknown, incomplete or too long");
	*request_r = (struct queue_request){ .action = (enum queue_action)action };
	while (!bytes_equal_str(text = bytes_from(text, line.n + 1), "end\n")) {
		line = bytes_sub(text, 0, bytes_find(text, '\n'));
		if (!parse_request_line(line, request_r))
			return fault_set(why, FAULT_CLIENT, "a line of the request is not valid");
	}
	return queue_request_check(request_r, why);
}
