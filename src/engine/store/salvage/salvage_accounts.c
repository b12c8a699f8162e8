/* salvage_accounts.c - an INBOX that got its name within the suffix may be another person's than the one in the index.
 */
#include "salvage_accounts.h"

#include "account_records.h"
#include "alloc.h"
#include "index.h"
#include "index_attribute.h"
#include "map.h"
#include "names.h"

static uint64_t account_of_tree(struct kv_txn *t, struct bytes name, const struct map *new_inboxes)
{
	const struct attribute stamp = { .user = BYTES_LIT(ACCOUNT_USER), .name = BYTES_LIT(ACCOUNT_STAMP) };
	uint8_t id[sizeof(uint64_t)];
	struct bytes value;
	mailbox_id_t inbox;

	while (names_above(name).n > 0)
		name = names_above(name);
	if (!names_is_user_root(name) || map_get(new_inboxes, name) != NULL || index_name(t, name, &inbox) != KV_OK ||
	    index_attribute(t, inbox, &stamp, &value) != KV_OK ||
	    !bytes_read_hex(bytes_sub(value, 0, 2 * sizeof(id)), id, sizeof(id)))
		return 0;
	return bytes_read_be(bytes_make(id, sizeof(id)));
}

struct salvage_item *salvage_accounts_add(struct kv_txn *t, const struct salvage_item *items, size_t count)
{
	struct salvage_item *copy = must_calloc(count + 1, sizeof(*copy));
	struct map new_inboxes = { 0 };

	for (size_t i = 0; i < count; i++) {
		copy[i] = items[i];
		if ((items[i].kind == SALVAGE_MAILBOX || items[i].kind == SALVAGE_RENAME) &&
		    names_is_user_root(items[i].name))
			(void)map_put(&new_inboxes, items[i].name, copy);
	}
	for (size_t i = 0; i < count; i++) {
		if (salvage_item_names_account(&copy[i]))
			copy[i].modseq = account_of_tree(t, copy[i].name, &new_inboxes);
	}
	map_fini(&new_inboxes);
	return copy;
}
