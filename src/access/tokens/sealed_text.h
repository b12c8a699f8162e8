/* sealed_text.h - encrypts a value of the registry with a word of a secret in the configuration. Any thread. */
#ifndef ROOST_ACCESS_TOKENS_SEALED_TEXT_H
#define ROOST_ACCESS_TOKENS_SEALED_TEXT_H

#include "keyring.h"

struct text_seal {
	void (*derive)(struct bytes word, struct bytes context, struct seal_key *key_r);
	struct bytes context; /* the text can be decrypted only with the same one */
	size_t salt_size;     /* of a random suffix of the context; 0 if each context has only one text */
};

void sealed_text_write(const struct text_seal *s, struct bytes word, struct bytes plain, struct buffer *to);
/* Append the content of STORED. Returns the one of WORDS that decrypts it, or nothing. */
struct bytes sealed_text_read(const struct text_seal *s, struct bytes words, struct bytes stored, struct buffer *to);

#endif
