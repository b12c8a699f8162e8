/* words.c - the first word of a text and what is behind it. */
#include "words.h"

bool words_next(struct bytes *in, struct bytes *word_r)
{
	size_t n = 0;

	*in = bytes_trim(*in);
	while (n < in->n && in->p[n] != ' ' && in->p[n] != '\t')
		n++;
	*word_r = bytes_sub(*in, 0, n);
	*in = bytes_from(*in, n);
	return n > 0;
}

bool words_have(struct bytes list, struct bytes word)
{
	struct bytes w;

	while (words_next(&list, &w)) {
		if (bytes_equal_nocase(w, word))
			return true;
	}
	return false;
}
