/* stretch.c - a mutation for `make fuzz`. libFuzzer's own mutations keep inputs near the size of the seeds, so they do
 * not reach the limits on lengths, counts and depths. This one sometimes repeats a line or a few bytes many times. */
#include "fuzz.h"

#define STRETCH_ONE_IN 100
#define MAX_DOUBLINGS 17
#define MAX_PIECE 16 /* bytes, unless it is a line */

size_t LLVMFuzzerMutate(uint8_t *data, size_t size, size_t max_size);
size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned seed);

static size_t random_below(unsigned *seed, size_t end)
{
	return (size_t)rand_r(seed) % end;
}

size_t LLVMFuzzerCustomMutator(uint8_t *data, size_t size, size_t max_size, unsigned seed)
{
	const struct bytes in = bytes_make(data, size);
	size_t start, length, copies;

	if (size == 0 || size >= max_size || random_below(&seed, STRETCH_ONE_IN) != 0)
		return LLVMFuzzerMutate(data, size, max_size);
	start = random_below(&seed, size);
	length = 1 + random_below(&seed, MAX_PIECE);
	if (random_below(&seed, 2) == 0) {
		while (start > 0 && data[start - 1] != '\n')
			start--;
		length = bytes_find(bytes_from(in, start), '\n') + 1;
	}
	length = bytes_sub(in, start, length).n;
	copies = 1 + random_below(&seed, (size_t)2 << random_below(&seed, MAX_DOUBLINGS));
	if (copies > (max_size - size) / length)
		copies = (max_size - size) / length;
	memmove(data + start + copies * length, data + start, size - start);
	for (size_t i = 1; i < copies; i++)
		memcpy(data + start + i * length, data + start, length);
	return size + copies * length;
}
