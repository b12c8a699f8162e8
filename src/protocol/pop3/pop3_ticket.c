/* pop3_ticket.c - decimals between dots. */
#include "pop3_ticket.h"

#define NUMBERS 6

void pop3_ticket_write(const struct pop3_ticket *t, struct buffer *to)
{
	const uint64_t numbers[NUMBERS] = { t->uidvalidity, t->last_uid, t->modseq, t->count, t->bytes, t->hash };

	for (size_t i = 0; i < NUMBERS; i++) {
		if (i > 0)
			buffer_add_u8(to, '.');
		buffer_add_u64(to, numbers[i]);
	}
}

bool pop3_ticket_parse(struct bytes word, struct pop3_ticket *t_r)
{
	uint64_t *const numbers[NUMBERS] = { &t_r->uidvalidity, &t_r->last_uid, &t_r->modseq,
		                             &t_r->count,       &t_r->bytes,    &t_r->hash };

	for (size_t i = 0; i < NUMBERS; i++) {
		size_t n = bytes_find(word, '.');

		if ((n < word.n) != (i + 1 < NUMBERS) || !bytes_to_u64(bytes_sub(word, 0, n), UINT64_MAX, numbers[i]))
			return false;
		word = bytes_from(word, n + 1);
	}
	return true;
}

uint64_t pop3_ticket_hash(uint64_t hash, uint32_t uid)
{
	hash = (hash ^ uid) * 0x9e3779b97f4a7c15u;
	return hash ^ hash >> 32;
}
