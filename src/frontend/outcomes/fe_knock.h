/* fe_knock.h - checks that a backend's port sends a greeting. It sends nothing, so it also works at a replica. */
#ifndef ROOST_FRONTEND_KNOCK_H
#define ROOST_FRONTEND_KNOCK_H

#include "conn.h"

/* Zero-initialise. */
struct fe_knock {
	struct conn *conn;
	bool is_unanswered; /* it has begun, and no greeting has arrived */
};

/* An empty ADDRESS never answers. */
void fe_knock_begin(struct fe_knock *k, struct loop *l, const char *address, uint64_t timeout_ms);
void fe_knock_end(struct fe_knock *k);

#endif
