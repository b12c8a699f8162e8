/* view_bodies.h - where a view's bodies are, for the part that reads them. */
#ifndef ROOST_STORE_VIEW_VIEW_BODIES_H
#define ROOST_STORE_VIEW_VIEW_BODIES_H

#include "store_view.h"

struct view_body {
	struct store *store;
	uint32_t size;
	uint64_t hash;
	mailbox_id_t home; /* as in struct summary; 0: not known */
};

/* The body of M. If M has no mailbox, only its body counts. NO_MAILBOX: there is none. */
enum store_result view_body(struct store_view *v, const struct message *m, struct view_body *b_r, struct fault *why);

#endif
