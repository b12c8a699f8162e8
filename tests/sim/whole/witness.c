/* witness.c - the witnesses of the members' processes, in place of src/engine/member/witness.c: each tells whom it was
 * given that its process was killed, by the words of the real one. Of a loss of power there is no witness. */
#include <string.h>

#include "process_end.h"
#include "whole.h"
#include "witness.h"

struct witness {
	uint8_t secret[WITNESS_SECRET], digest[WITNESS_DIGEST];
	uint32_t added;
};

static struct witness witnesses[MEMBERS_MAX];

/* One way for those that are not chosen by an adversary. */
void witness_digest_of(struct bytes secret, uint8_t digest_r[WITNESS_DIGEST])
{
	for (size_t i = 0; i < WITNESS_DIGEST; i++)
		digest_r[i] = secret.p[i] ^ 0x5a;
}

const uint8_t *witness_digest(const struct witness *of)
{
	return of->digest;
}

void witness_add(struct witness *of, unsigned peer, const char *address)
{
	(void)address;
	of->added |= 1u << peer;
}

struct witness *witness_of_next_life(const struct whole_member *m)
{
	struct witness *of = &witnesses[m->self];

	*of = (struct witness){ 0 };
	for (size_t i = 0; i < WITNESS_SECRET; i++)
		of->secret[i] = (uint8_t)chance(256);
	witness_digest_of(bytes_make(of->secret, WITNESS_SECRET), of->digest);
	return chance(4) == 0 ? NULL : of;
}

void witness_tells(const struct whole_member *m)
{
	const struct witness *of = &witnesses[m->self];

	for (int i = 0; i < MEMBERS_MAX; i++) {
		struct packet dial = { .kind = PACKET_DIAL, .conn = ++w.conns, .is_witness = true };
		struct packet words = { .kind = PACKET_DATA, .conn = dial.conn, .is_witness = true };

		if ((of->added >> i & 1) == 0)
			continue;
		packet_send(m->self, i, &dial);
		process_end_write(&words.data, bytes_make(of->secret, WITNESS_SECRET));
		packet_send(m->self, i, &words);
	}
}
