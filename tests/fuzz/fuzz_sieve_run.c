/* fuzz_sieve_run.c - any script on any message ends, with a result that world_run() accepts.
 *
 * Input: a byte that chooses the steps, a script without its `require`, and, behind a '~', a
 * message. */
#include "../unit/protocol/sieve_lib.h"
#include "fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct buffer text;
	static size_t require_size;
	struct bytes in = bytes_make(data, size);
	uint8_t mode = fuzz_take_byte(&in);
	size_t end = bytes_find(in, '~');
	struct sieve_script *s;
	struct world w;

	if (require_size == 0) {
		world_require_all(&text);
		require_size = text.n;
	}
	text.n = require_size;
	buffer_add(&text, bytes_sub(in, 0, end));
	s = sieve_compile(buffer_bytes(&text), SIEVE_ALL_EXTENSIONS, NULL);
	if (s == NULL)
		return 0;
	world_init(&w);
	w.options.max_steps = (uint64_t)mode * mode;
	if (end < in.n)
		w.in.message = bytes_from(in, end + 1);
	world_run(&w, &s, 1);
	arena_fini(&w.arena);
	return 0;
}
