/* fuzz_sieve_parse.c - any text compiles to a size in proportion, or is refused with a line. */
#include "fuzz.h"
#include "sieve.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct fault why = { 0 };
	struct sieve_script *s = sieve_compile(bytes_make(data, size), SIEVE_ALL_EXTENSIONS, &why);

	if (s == NULL)
		FUZZ_CHECK(why.kind == FAULT_CLIENT && strncmp(why.what, "line ", 5) == 0);
	else
		FUZZ_CHECK(why.kind == FAULT_NONE && sieve_script_size(s) < 300000 + 128 * size);
	sieve_script_free(&s);
	return 0;
}
