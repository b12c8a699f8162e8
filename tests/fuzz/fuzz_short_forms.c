/* fuzz_short_forms.c - formats that are too small for a target each. Every parser gets the input, and must read its own
 * writer's output. */
#include "api_message.h"
#include "call_wire.h"
#include "fuzz.h"
#include "message_identity.h"
#include "pop3_ticket.h"
#include "postfix_ident.h"
#include "srs.h"
#include "target_address.h"
#include "trace_line.h"

static void check_srs(struct bytes in, struct arena *a, struct buffer *out)
{
	const struct srs_site site = { .key = BYTES_LIT("key"), .domain = BYTES_LIT("example.org"), .now = 1800000000 };

	if (srs_has_prefix(in, site.domain))
		(void)srs_decode(&site, in, out);
	buffer_clear(out);
	if (srs_encode(&site, in, out))
		FUZZ_CHECK(srs_decode(&site, arena_adopt(a, out), out) == SRS_VALID);
}

static void check_target_address(struct bytes in, struct arena *a, struct buffer *out)
{
	const struct srs_site site = { .key = BYTES_LIT("key") };
	struct target_address target;

	(void)target_address_read(&site, in, &target);
	target_address_write(&site, &(struct target_address){ in, BYTES_LIT("a1"), in }, out);
	if (in.n > 0 && out->n <= TARGET_ADDRESS_MAX_LENGTH)
		FUZZ_CHECK(target_address_read(&site, buffer_bytes(out), &target) && bytes_equal(target.alias, in));
}

static void check_message_identity(struct bytes in, struct arena *a, struct buffer *out)
{
	uint8_t origin[LMTP_OP_ID_SIZE], id[LMTP_OP_ID_SIZE];

	if (!message_origin_of_redirect(in, origin))
		message_origin_of_header(in, origin);
	message_identity(in, origin, id);
}

static void check_pop3_ticket(struct bytes in, struct arena *a, struct buffer *out)
{
	struct pop3_ticket first, second;

	if (!pop3_ticket_parse(in, &first))
		return;
	pop3_ticket_write(&first, out);
	FUZZ_CHECK(pop3_ticket_parse(buffer_bytes(out), &second) && memcmp(&first, &second, sizeof(first)) == 0);
}

static void check_postfix_ident(struct bytes in, struct arena *a, struct buffer *out)
{
	const char *text = postfix_ident_write(a, (struct postfix_ident){ BYTES_LIT("1"), in });
	struct postfix_ident ident;

	(void)postfix_ident_read(in, a, &ident);
	if (text != NULL && postfix_ident_read(bytes_of(text), a, &ident))
		FUZZ_CHECK(bytes_equal(ident.user, in));
}

static void check_trace_line(struct bytes in, struct arena *a, struct buffer *out)
{
	struct trace_line line;

	if (!trace_line_read(in, a, &line))
		return;
	(void)trace_uid_at(&line, trace_uid_position(&line, true, 2));
	trace_line_write(out, &line);
	FUZZ_CHECK(bytes_find(buffer_bytes(out), '\n') == out->n - 1);
}

static void check_call_head(struct bytes in, struct arena *a, struct buffer *out)
{
	struct call_head head;
	json_t *first = call_head_read(in, &head), *second;

	if (first == NULL)
		return;
	call_head_write(out, &head);
	second = call_head_read(buffer_bytes(out), &head);
	FUZZ_CHECK(second != NULL);
	json_decref(first);
	json_decref(second);
}

static void check_api_message(struct bytes in, struct arena *a, struct buffer *out)
{
	struct api_message m;

	if (!api_message_read(in, &m))
		m = (struct api_message){ .at[API_FIELD_BODY] = in };
	api_message_write(&m, out);
	FUZZ_CHECK(api_message_size(buffer_bytes(out)) == out->n && api_message_read(buffer_bytes(out), &m));
}

static void (*const checks[])(struct bytes in, struct arena *a, struct buffer *out) = {
	check_srs,           check_target_address, check_message_identity, check_pop3_ticket,
	check_postfix_ident, check_trace_line,     check_call_head,        check_api_message,
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]); i++) {
		struct buffer out = { 0 };
		struct arena a = { 0 };

		checks[i](bytes_make(data, size), &a, &out);
		buffer_fini(&out);
		arena_fini(&a);
	}
	return 0;
}
