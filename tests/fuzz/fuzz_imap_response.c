/* fuzz_imap_response.c - a server's responses, as the proxy and the IMAP client read them. */
#include "fuzz.h"
#include "imap_reader.h"
#include "imap_response.h"
#include "imap_value.h"

static void touch_values(const struct imap_value *v)
{
	for (; v != NULL; v = v->next) {
		fuzz_touch(v->text);
		touch_values(v->first);
	}
}

/* Input arrives STEP bytes at a time. Returns the number of complete responses. */
static size_t collect_responses(struct bytes all, size_t step)
{
	struct imap_collector c = { .limits = { .line = 200, .literal = 50, .response = 400, .skips_literals = true } };
	enum imap_collect_result result = IMAP_COLLECT_MORE;
	size_t count = 0;

	for (; all.n > 0 && result != IMAP_COLLECT_LIMIT; all = bytes_from(all, step)) {
		for (struct bytes in = bytes_sub(all, 0, step); (result = imap_collect(&c, &in)) == IMAP_COLLECTED;
		     count++) {
			const struct imap_value *name;
			struct arena a = { 0 };
			uint64_t number;

			if (imap_value_parse(buffer_bytes(&c.response), &a, &name, &number))
				touch_values(name);
			arena_fini(&a);
		}
		FUZZ_CHECK(c.response.n <= c.limits.response);
	}
	imap_collector_fini(&c);
	return count;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes in = bytes_make(data, size);
	struct imap_response r;
	uint64_t literal;
	bool has_literal;
	size_t n;

	FUZZ_CHECK(collect_responses(in, 1) == collect_responses(in, size));
	while (imap_response_segment(in, &n, &has_literal, &literal)) {
		struct bytes segment = bytes_sub(in, 0, n);

		FUZZ_CHECK(n > 0 && n <= in.n && in.p[n - 1] == '\n' && (has_literal || literal == 0));
		if (imap_response_parse(segment, &r)) {
			FUZZ_CHECK(r.tag.n > 0 || !r.is_untagged);
			fuzz_touch(r.tag);
			fuzz_touch(r.word);
			fuzz_touch(r.rest);
			fuzz_touch(r.code);
			fuzz_touch(r.text);
			FUZZ_CHECK(r.code.n + r.text.n <= segment.n);
		}
		in = bytes_from(in, n);
		in = bytes_from(in, literal > in.n ? in.n : (size_t)literal);
	}
	return 0;
}
