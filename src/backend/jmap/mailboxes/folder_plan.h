/* folder_plan.h - what a client wants a mailbox to become, checked before anything is changed. */
#ifndef ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_PLAN_H
#define ROOST_BACKEND_JMAP_MAILBOXES_FOLDER_PLAN_H

#include "folder_tree.h"

/* Its bytes are in the tree's scratch arena, or belong to the old folder. */
struct folder_plan {
	const struct folder *parent; /* NULL: the top */
	struct bytes name;           /* internal */
	const char *role;            /* static; NULL: none */
	unsigned use;                /* of that role */
	uint32_t sort_order;
	bool is_subscribed;
};

/* Read the properties of OBJECT, a Mailbox, in which null stands for the default. OLD is the folder that it describes,
 * or NULL for a new one. False: it is refused. */
bool folder_plan_read(struct call *c, struct folder_tree *t, const struct folder *old, json_t *object,
                      struct folder_plan *p_r);
/* Check P against the rest of the tree and the user's rights. False: it is refused. */
bool folder_plan_check(struct call *c, struct folder_tree *t, const struct folder *old, const struct folder_plan *p);
/* The folder that must allow a mailbox at P's place. NULL if the user cannot see it. */
const struct folder *folder_plan_above(const struct folder_tree *t, const struct folder_plan *p);

#endif
