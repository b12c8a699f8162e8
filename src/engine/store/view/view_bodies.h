/* view_bodies.h - where a view's bodies are, for the part that reads them. */
#ifndef ROOST_STORE_VIEW_VIEW_BODIES_H
#define ROOST_STORE_VIEW_VIEW_BODIES_H

#include "index.h"
#include "store_view.h"

/* The index's record of BODY, which may have a tag. NO_MAILBOX: there is none. */
enum store_result view_body_record(struct store_view *v, lsn_t body, struct index_body *b_r, struct fault *why);
/* The partition of BODY, which may have a tag. */
struct store *view_store_of(struct store_view *v, lsn_t body);

#endif
