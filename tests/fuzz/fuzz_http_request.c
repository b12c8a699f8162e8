/* fuzz_http_request.c - pipelined HTTP/1.1 requests give the same result however the input is split. */
#include "fuzz.h"
#include "http_parser.h"
#include "http_url.h"

#define MAX_BODY 300

static void check_accepted(const struct http_parser *p, const struct http_message *m)
{
	struct bytes fields = buffer_bytes(&m->fields), name, value, user, password;
	struct buffer scratch = { 0 };
	size_t count = 0;

	FUZZ_CHECK(m->refusal == 0 && http_is_token(buffer_bytes(&m->method)));
	FUZZ_CHECK(m->target.n > 0 && m->target.p[0] == '/');
	FUZZ_CHECK(m->body.n <= MAX_BODY && (p->is_chunked ? !m->has_length : m->body.n == m->length));
	FUZZ_CHECK(http_fields_get(fields, "Content-Length", NULL) +
	                   http_fields_get(fields, "Transfer-Encoding", NULL) <=
	           1);
	FUZZ_CHECK(http_fields_get(fields, "Host", NULL) == 1 || p->is_version_1_0);
	while (http_fields_next(&fields, &name, &value)) {
		FUZZ_CHECK(http_is_token(name) && bytes_find(value, '\r') == value.n &&
		           bytes_find(value, 0) == value.n);
		(void)http_basic_credentials(value, &scratch, &user, &password);
		buffer_clear(&scratch);
		count++;
	}
	FUZZ_CHECK(count <= m->field_count && m->field_count <= HTTP_MAX_FIELDS);
	FUZZ_CHECK(!http_percent_decode(buffer_bytes(&m->target), true, &scratch) || scratch.n <= m->target.n);
	buffer_fini(&scratch);
}

/* Append all that the parser reports about the first request of *IN. Returns whether another may follow. */
static bool record_request(struct bytes *in, size_t step, struct buffer *to)
{
	struct http_message m = { .max_body = MAX_BODY };
	struct http_parser p = { 0 };
	enum http_parse result = HTTP_PARSE_MORE;

	while (in->n > 0 && result != HTTP_PARSE_DONE && result != HTTP_PARSE_REFUSED) {
		const size_t n = in->n < step ? in->n : step;
		struct bytes piece = bytes_sub(*in, 0, n);

		result = http_parser_feed(&p, &m, &piece);
		FUZZ_CHECK(result != HTTP_PARSE_MORE || piece.n == 0);
		*in = bytes_from(*in, n - piece.n);
		if (result != HTTP_PARSE_MORE)
			buffer_addf(to, "%d at %zu;", result, in->n);
	}
	FUZZ_CHECK((result == HTTP_PARSE_REFUSED) == (m.refusal >= 400 && m.reason != NULL));
	if (result == HTTP_PARSE_DONE)
		check_accepted(&p, &m);
	buffer_addf(to, "%u %s %d %d;", m.refusal, m.refusal != 0 ? m.reason : "", p.wants_close, m.expects_continue);
	buffer_add_bytes32(to, buffer_bytes(&m.method));
	buffer_add_bytes32(to, buffer_bytes(&m.target));
	buffer_add_bytes32(to, buffer_bytes(&m.host));
	buffer_add_bytes32(to, buffer_bytes(&m.fields));
	buffer_add_bytes32(to, buffer_bytes(&m.body));
	http_message_fini(&m);
	http_parser_fini(&p);
	return result == HTTP_PARSE_DONE;
}

static struct buffer record_requests(struct bytes in, size_t step)
{
	struct buffer record = { 0 };

	while (record_request(&in, step, &record))
		continue;
	return record;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_make(data, size);
	const size_t step = (size_t)fuzz_take_byte(&in) % 48 + 1;
	struct buffer at_once = record_requests(in, SIZE_MAX), in_steps = record_requests(in, step);

	FUZZ_CHECK(bytes_equal(buffer_bytes(&at_once), buffer_bytes(&in_steps)));
	buffer_fini(&at_once);
	buffer_fini(&in_steps);
	return 0;
}
