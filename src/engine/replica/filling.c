/* filling.c - a master's commits wait for a member that has its journal but still lacks old mail.
 *
 * That member stays outside the in-sync set, so no directory grants it a term. Nothing is recorded about the wait, and
 * the master can therefore end it without the directory. */
#include "replica_private.h"

uint64_t replica_awaited_lsn(const struct replica *r)
{
	uint64_t lsn = r->durable;

	for (size_t i = 0; i < r->o.count; i++) {
		if (r->peers[i].is_awaited && r->peers[i].acked < lsn)
			lsn = r->peers[i].acked;
	}
	return lsn;
}

bool replica_is_filling(const struct replica *r, size_t peer)
{
	return r->peers[peer].is_welcomed && r->peers[peer].is_filling;
}

bool replica_waits_for(const struct replica *r, size_t peer)
{
	return (r->in_sync & MEMBER_BIT(peer)) != 0 || r->peers[peer].is_awaited;
}

bool replica_holds_new_mail(const struct replica *r, size_t peer)
{
	return r->peers[peer].is_awaited && r->peers[peer].acked >= r->committed;
}
