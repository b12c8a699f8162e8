/* kept_resources.c - a removed resource has a tombstone, and a replaced version has none. */
#include "kept_resources.h"

#include "dav_records.h"
#include "imap_flags.h"
#include "import.h"
#include "index.h"
#include "index_attribute.h"

static struct bytes collection_note(const struct kept_resources *k, const char *user, const char *name)
{
	const struct attribute of = { .user = bytes_of(user), .name = bytes_of(name) };
	struct bytes value;

	return index_attribute(k->txn, k->collection, &of, &value) == KV_OK ? value : BYTES_NONE;
}

void kept_resources_begin(struct kv_txn *t, mailbox_id_t mailbox, struct kept_resources *k_r)
{
	struct index_scan scan;
	struct attribute of;
	struct mailbox m;

	*k_r = (struct kept_resources){ .txn = t };
	if (index_mailbox(t, mailbox, &m) != KV_OK || !dav_holds_resources(m.acl))
		return;
	k_r->collection = mailbox;
	if (!bytes_to_u64(collection_note(k_r, COLLECTION_USER, DAV_FLOOR), UINT64_MAX, &k_r->floor))
		k_r->floor = 0;
	if (!bytes_to_u64(collection_note(k_r, IMPORT_USER, IMPORT_LAST_UID), UINT32_MAX, &k_r->last_imported))
		k_r->last_imported = 0;
	index_scan_mailbox_attributes(t, mailbox, 1, &scan);
	while (index_next_attribute(&scan, &of)) {
		struct cursor c = cursor_of(of.value);
		struct bytes name;

		if (bytes_equal_str(of.user, COLLECTION_USER) && bytes_equal_str(of.name, DAV_FACTS) &&
		    dav_take_resource_name(&c, &name))
			(void)map_put(&k_r->live_names, name, k_r);
	}
	index_scan_close(&scan);
}

bool kept_resources_offer(const struct kept_resources *k, const struct message *m)
{
	const struct tombstone_key key = tombstone_key_of(m->uid);
	struct tombstone t;

	if (k->collection == 0)
		return true;
	if ((m->flags & IMAP_FLAG_DELETED) != 0)
		return false;
	if (tombstone_read(collection_note(k, TOMBSTONES_USER, key.text), &t))
		return map_get(&k->live_names, t.name) == NULL;
	return m->uid <= k->last_imported || m->modseq <= k->floor;
}

void kept_resources_end(struct kept_resources *k)
{
	map_fini(&k->live_names);
}
