/* sealed_text.c - a sealed text is SEALED_PREFIX, and in base64 its salt and one block. No key is used twice. */
#include "sealed_text.h"

#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "base64.h"
#include "separation.h"
#include "words.h"

static struct seal_key key_of_text(const struct text_seal *s, struct bytes word, struct bytes sealed)
{
	struct buffer context = { 0 };
	struct seal_key key;

	buffer_add(&context, s->context);
	buffer_add(&context, bytes_sub(sealed, 0, s->salt_size));
	s->derive(word, buffer_bytes(&context), &key);
	buffer_fini(&context);
	return key;
}

void sealed_text_write(const struct text_seal *s, struct bytes word, struct bytes plain, struct buffer *to)
{
	struct buffer sealed = { 0 };
	struct seal_key key;

	if (s->salt_size > 0 &&
	    getrandom(buffer_reserve(&sealed, s->salt_size), s->salt_size, 0) != (ssize_t)s->salt_size)
		abort();
	sealed.n = s->salt_size;
	key = key_of_text(s, word, buffer_bytes(&sealed));
	seal_block(&key, 0, plain, &sealed);
	buffer_add_str(to, SEALED_PREFIX);
	base64_encode(to, buffer_bytes(&sealed));
	buffer_fini(&sealed);
}

struct bytes sealed_text_read(const struct text_seal *s, struct bytes words, struct bytes stored, struct buffer *to)
{
	struct buffer sealed = { 0 };
	struct bytes word, found = BYTES_NONE;
	const bool has_form = base64_decode(&sealed, bytes_from(stored, strlen(SEALED_PREFIX)));

	while (has_form && found.n == 0 && words_next(&words, &word)) {
		const struct seal_key key = key_of_text(s, word, buffer_bytes(&sealed));

		if (unseal_block(&key, 0, bytes_from(buffer_bytes(&sealed), s->salt_size), to))
			found = word;
	}
	buffer_fini(&sealed);
	return found;
}
