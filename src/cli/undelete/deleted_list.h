/* deleted_list.h - the deleted mailboxes that the servers keep. The directory does not know them, so every master is
 * asked. Blocks. */
#ifndef ROOST_CLI_DELETED_LIST_H
#define ROOST_CLI_DELETED_LIST_H

#include "masters.h"
#include "names.h"

struct deleted_mailbox {
	struct bytes internal, external; /* the name under which it is kept */
	struct bytes name;               /* that it had; part of INTERNAL */
	struct bytes title;              /* of a calendar or an address book; see undelete_items.h */
	int64_t time;
	uint64_t messages, size;
	const char *server;
	bool is_wanted;    /* for the caller */
	const char *owner; /* see undelete_owner.h */
};

struct deleted_list {
	struct masters masters;     /* its arena holds the list */
	struct names names;         /* an administrator's */
	struct deleted_mailbox *at; /* in the order of their former names, and then of their times */
	size_t count, cap;
	bool is_incomplete; /* a server could not be asked */
};

/* Find those that were called ROOT (internal) or were below it. A server that cannot be asked is named on standard
 * error. The caller ends with masters_close() in either case. */
bool deleted_list_read(struct deleted_list *l, const struct config *config, struct bytes root, struct fault *why);
/* The name of INTERNAL in commands to the masters; it belongs to L. */
struct bytes deleted_list_external(struct deleted_list *l, struct bytes internal);

#endif
