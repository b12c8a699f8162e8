/* fuzz_jmap_compose.c - an Email object in JSON. It yields the same message each time, whose header has no stray line
 * end. */
#include "compose.h"
#include "fuzz.h"

#define MAX_SIZE 100000

/* A blob's content is its id. */
static bool read_blob(void *arg, struct bytes id, struct buffer *to)
{
	buffer_add(to, id);
	return !bytes_equal_str(id, "missing");
}

static void check_header(struct bytes message)
{
	for (struct bytes line; !bytes_equal_str(line = fuzz_take_line(&message), "\r");)
		FUZZ_CHECK(line.n > 0 && bytes_find(line, '\r') == line.n - 1 && bytes_find(line, 0) == line.n);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct compose_input in = { .email = json_loadb((const char *)data, size, JSON_ALLOW_NUL, NULL),
		                          .now = 1800000000,
		                          .unique = BYTES_LIT("0123456789abcdef"),
		                          .max_size = MAX_SIZE,
		                          .read_blob = read_blob };
	struct buffer first = { 0 }, second = { 0 };
	json_t *error = NULL;

	if (json_is_object(in.email) && (error = compose_email(&in, &first)) == NULL) {
		FUZZ_CHECK(first.n <= MAX_SIZE && compose_email(&in, &second) == NULL);
		FUZZ_CHECK(bytes_equal(buffer_bytes(&first), buffer_bytes(&second)));
		check_header(buffer_bytes(&first));
	}
	json_decref(error);
	json_decref(in.email);
	buffer_fini(&first);
	buffer_fini(&second);
	return 0;
}
