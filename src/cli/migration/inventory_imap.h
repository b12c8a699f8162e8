/* inventory_imap.h - take an inventory over IMAP, from Cyrus 2.4 or later and from Roost. It changes nothing there. */
#ifndef ROOST_VERBS_COMPARE_INVENTORY_IMAP_H
#define ROOST_VERBS_COMPARE_INVENTORY_IMAP_H

#include "import_link.h"
#include "inventory.h"
#include "names.h"

/* Set the first four fields, which are borrowed, and zero the rest. */
struct inventory_reader {
	struct inventory *inventory;
	struct import_link *link; /* logged in as the user of NAMES */
	struct names names;       /* namespace and separator are replaced by the server's */
	struct bytes root;        /* internal */

	/* Results, in the inventory's arena. */
	struct inventory_folder {
		struct bytes external, internal;
	} * folders;
	size_t folder_count, message_count;

	/* The reader's own. */
	size_t folder_cap;
	struct bytes capabilities, other_prefixes[2];
	const struct inventory_folder *folder; /* being read */
	struct buffer fields;                  /* of that folder */
	uint64_t exists, fetched;
};

/* Add the folders at and below the root with their messages, and for a user the subscriptions. What the server refuses
 * to show of a folder becomes an INVENTORY_UNREAD field. False with WHY: the inventory is incomplete. */
bool inventory_read_imap(struct inventory_reader *r, struct fault *why);

#endif
