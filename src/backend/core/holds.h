/* holds.h - the names that this server must not serve or report, because it has yet to apply a change that concerns
 * them (catch_up.h). Clients are answered as by a former master, and mail is deferred. Any thread. */
#ifndef ROOST_BACKEND_ACCOUNTS_HOLDS_H
#define ROOST_BACKEND_ACCOUNTS_HOLDS_H

#include "backend_private.h"

/* Trees, each with the number of the last change that concerns it. Zero-initialize. */
struct held_trees {
	struct map numbers;
	uint64_t highest;
};

void held_trees_add(struct held_trees *trees, struct bytes root, uint64_t number);
void held_trees_fini(struct held_trees *trees);

struct holds *holds_new(void);
/* Sets *H to NULL; NULL is allowed. */
void holds_free(struct holds **h);

/* Hold these trees and no others. TREES is empty afterwards. */
void holds_replace(struct holds *h, struct held_trees *trees);
/* The changes up to NUMBER have been applied. */
void holds_release(struct holds *h, uint64_t number);
/* While the server cannot know which names are concerned, it serves nobody. */
void holds_set_everything(struct holds *h, bool is_held);

bool holds_everything(const struct holds *h);
bool holds_are_empty(const struct holds *h);
/* Whether the mailbox NAME is in a held tree. */
bool holds_mailbox(struct holds *h, struct bytes name);
/* Whether USER's name is held. The access rights that are stored under it may be somebody else's. */
bool holds_user(struct backend *b, struct bytes user);

#endif
