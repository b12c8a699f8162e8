/* frontend_moves.c - the sessions of all loops are informed that a tree of mailboxes has moved to another server. */
#include <stdlib.h>

#include "alloc.h"
#include "frontend_private.h"

struct moved_tree {
	struct fe_shard *shard;
	char *root;
};

static void inform_sessions(void *arg)
{
	struct moved_tree *t = arg;

	LIST_EACH(m, &t->shard->sessions)
	{
		struct fe_session *s = LIST_OBJECT(m, struct fe_session, in_shard);

		if (s->class->tree_moved != NULL)
			s->class->tree_moved(s, bytes_of(t->root));
	}
	free(t->root);
	free(t);
}

void frontend_tree_moved(void *arg, struct bytes root)
{
	struct frontend *fe = arg;

	for (size_t i = 0; i < fe->loops.count && !fe->is_stopping; i++) {
		struct moved_tree *t = must_alloc(sizeof(*t));

		*t = (struct moved_tree){ &fe->shards[i], bytes_to_str(root) };
		loop_post(fe->loops.at[i], inform_sessions, t);
	}
}
