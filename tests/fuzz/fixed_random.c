/* fixed_random.c - gives the programs of tests/fuzz/briefly the same random bytes in every run. The key of the hash
 * tables decides which branches an input covers, and so which inputs libFuzzer tries next. */
#include <stdint.h>
#include <stdlib.h>
#include <sys/types.h>

ssize_t __wrap_getrandom(void *to, size_t size, unsigned flags);

ssize_t __wrap_getrandom(void *to, size_t size, unsigned flags)
{
	static thread_local unsigned state = 1;

	for (size_t i = 0; i < size; i++)
		((uint8_t *)to)[i] = (uint8_t)rand_r(&state);
	return (ssize_t)size;
}
