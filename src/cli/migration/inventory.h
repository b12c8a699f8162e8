/* inventory.h - what one server shows of a user or a shared tree, as text that can be saved and compared.
 *
 * An inventory is a list of items: folders, messages, subscriptions and scripts. An item has a key, such as
 * "user.fred.Sent: UID 3", and fields with a name and a value. */
#ifndef ROOST_VERBS_COMPARE_INVENTORY_H
#define ROOST_VERBS_COMPARE_INVENTORY_H

#include "arena.h"
#include "buffer.h"
#include "fault.h"
#include "printer.h"

/* The name of a field that says which part of an item could not be read. It always counts as a difference. */
#define INVENTORY_UNREAD "not compared"
#define INVENTORY_SPECIAL_USE "/private/specialuse"

/* Zero-initialise. */
struct inventory {
	struct arena arena;
	struct inventory_item {
		const char *key, *fields;
	} * items;
	size_t count, cap;
};

/* Append a field to FIELDS. Its name is KIND and NAME together. A long VALUE is replaced by its size and hash. */
void inventory_field(struct buffer *fields, const char *kind, struct bytes name, struct bytes value);
/* Add the item OWNER, or with KIND the item "OWNER: KIND NAME". FIELDS is freed. */
void inventory_add(struct inventory *inv, struct bytes owner, const char *kind, struct bytes name,
                   struct buffer *fields);

/* SUBJECT names the tree and its reader; a file about another subject is refused, as is one that is cut short. */
bool inventory_save(const struct inventory *inv, const char *path, const char *subject, struct fault *why);
bool inventory_load(struct inventory *inv, const char *path, const char *subject, struct fault *why);

/* Add each difference to the list in OUT (differences.h), and return their number. Sorts both inventories. IGNORES_NEW:
 * messages above the source's last UID, and the higher UIDNEXT that they cause, are no difference. */
size_t inventory_compare(struct inventory *source, struct inventory *here, bool ignores_new, struct printer *out);

#endif
