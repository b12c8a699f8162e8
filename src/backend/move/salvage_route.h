/* salvage_route.h - decides where a salvaged item belongs whose mailbox is no longer on its partition. Any thread. */
#ifndef ROOST_BACKEND_MOVE_SALVAGE_ROUTE_H
#define ROOST_BACKEND_MOVE_SALVAGE_ROUTE_H

#include "backend_private.h"
#include "salvage_item.h"

struct salvage_route {
	enum {
		SALVAGE_ROUTE_HERE,    /* merge it on its partition */
		SALVAGE_ROUTE_LATER,   /* the registry or the store cannot be asked now */
		SALVAGE_ROUTE_NOWHERE, /* its owner is deleted or unknown */
		SALVAGE_ROUTE_AWAY,    /* to the following */
	} kind;
	const char *server;
	struct bytes mailbox, inbox; /* their present names; INBOX is empty for a shared folder */
};

/* The texts of the result are allocated in A. */
struct salvage_route salvage_route_find(struct backend *b, size_t partition, const struct salvage_item *item,
                                        bool is_forced, struct arena *a);

#endif
