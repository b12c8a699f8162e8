/* master_loss.c - two connections that break within one epoch were to the same master, which is then still alive. */
#include "master_loss.h"

enum master_end master_end_of(struct bytes text)
{
	return bytes_search(text, BYTES_LIT("XCRASH")) < text.n ? MASTER_CRASHED : MASTER_LEFT;
}

const char *master_losses_add(struct master_losses *m, enum master_end end, uint64_t epoch)
{
	const bool is_second = end == MASTER_VANISHED && m->has_death && m->epoch != epoch;

	*m = (struct master_losses){ .has_death = end == MASTER_VANISHED, .epoch = epoch };
	if (end == MASTER_CRASHED)
		return "the server crashed while it processed this request";
	return is_second ? "the connection to the server was lost twice during this request" : NULL;
}
