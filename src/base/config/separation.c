/* separation.c - the rules for the secrets that separate the roles. The daemons and `roost setup` share them. */
#include "separation.h"

#include "words.h"

#define MIN_SECRET_WORD_LENGTH 32

bool check_secret_words(struct bytes secret, struct fault *why)
{
	for (struct bytes word; words_next(&secret, &word);) {
		if (word.n < MIN_SECRET_WORD_LENGTH)
			return fault_set(why, FAULT_CLIENT,
			                 "each word needs at least %d random characters; use `openssl rand -hex 24`",
			                 MIN_SECRET_WORD_LENGTH);
	}
	return true;
}
