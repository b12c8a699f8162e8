/* frontend_moves.c - the sessions of all loops are informed that a tree of mailboxes has moved to another server. */
#include "frontend_private.h"

static void inform_sessions(struct fe_shard *shard, const char *root)
{
	LIST_EACH(m, &shard->sessions)
	{
		struct fe_session *s = LIST_OBJECT(m, struct fe_session, in_shard);

		if (s->class->tree_moved != NULL)
			s->class->tree_moved(s, bytes_of(root));
	}
}

void frontend_tree_moved(void *arg, struct bytes root)
{
	frontend_post_to_shards(arg, inform_sessions, root);
}
