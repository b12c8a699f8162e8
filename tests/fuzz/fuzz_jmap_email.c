/* fuzz_jmap_email.c - a line with the arguments of Email/get, and a message. Its Email object must be valid JSON. */
#include "email_object.h"
#include "fuzz.h"

static const struct mime_limits limits = { .parts = 1000, .depth = 20, .header = 1 << 16 };

static void check_email(const struct email_request *request, struct bytes message, const struct email_outline *outline)
{
	const struct email_source source = { .message = message, .blob_id = BYTES_LIT("B"), .outline = outline };
	struct buffer text = { 0 };
	struct email_writer w = {
		.request = request, .limits = &limits, .to = &text, .max_bytes = 1 << 20, .max_work = 1 << 24
	};

	buffer_add_u8(&text, '{');
	if (email_write_content(&w, &source)) {
		json_t *email;

		buffer_add_u8(&text, '}');
		email = json_loadb((const char *)text.p, text.n, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, NULL);
		FUZZ_CHECK(email != NULL);
		json_decref(email);
	}
	buffer_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_make(data, size);
	const struct bytes line = fuzz_take_line(&in);
	json_t *arguments = json_loadb((const char *)line.p, line.n, JSON_ALLOW_NUL, NULL);
	struct email_request request;
	struct arena a = { 0 };

	if (in.n > 0 && email_request_read(arguments, true, &a, &request) == NULL) {
		struct email_outline *outline = email_outline_new(in, &limits);

		check_email(&request, in, NULL);
		if (outline != NULL)
			check_email(&request, outline->message, outline);
		free(outline);
	}
	json_decref(arguments);
	arena_fini(&a);
	return 0;
}
