/* schedule_inbox.c - what is kept of received messages: copies in the inbox, and histories as attributes of the outbox.
 */
#include "scheduler.h"

#include "clock.h"

#define SCHEDULE_HISTORY_PAGES 64

#define INBOX_MAX_MESSAGES 100
#define INBOX_MAX_BYTES (2u << 20)
#define INBOX_MAX_SECONDS (30 * 86400)
/* Each removal is a commit, so an inbox that was imported shrinks gradually. */
#define INBOX_MAX_REMOVALS 20

static uint64_t hash_of_both(struct bytes first, struct bytes second)
{
	struct buffer text = { 0 };
	uint64_t hash;

	buffer_add_bytes32(&text, first);
	bytes_lower(text.p + 4, first);
	buffer_add(&text, second);
	hash = entry_hash(buffer_bytes(&text));
	buffer_fini(&text);
	return hash;
}

static bool find_own_collection(struct scheduler *s, const char *segment, struct collection *c_r, struct mail_error *e)
{
	return collection_find(s->task, dav_collection_name(s->root, MAILBOX_CALENDAR, segment, s->arena), c_r, e);
}

bool schedule_history_load(struct scheduler *s, struct bytes uid, struct bytes party, struct schedule_history *h,
                           struct mail_error *e)
{
	h->key = hash_of_both(party, uid);
	h->name = bytes_of(arena_printf(s->arena, "history/%u", (unsigned)(h->key % SCHEDULE_HISTORY_PAGES)));
	if (!find_own_collection(s, DAV_OUTBOX, &h->outbox, e) ||
	    !collection_attribute(s->task, &h->outbox, BYTES_LIT(COLLECTION_USER), h->name, &h->page, e))
		return false;
	h->entries = itip_history_read(h->page, h->key, s->arena);
	return true;
}

bool schedule_history_save(struct scheduler *s, const struct schedule_history *h, struct mail_error *e)
{
	struct attribute_change change = { .user = BYTES_LIT(COLLECTION_USER), .name = h->name, .is_set = true };
	struct buffer page = { 0 };
	bool ok;

	if (!h->entries.has_changed)
		return true;
	itip_history_write(&page, h->page, h->key, &h->entries);
	change.value = buffer_bytes(&page);
	ok = collection_set_attributes(s->task, &h->outbox, (struct attribute_changes){ .at = &change, .count = 1 },
	                               NULL, e);
	buffer_fini(&page);
	return ok;
}

/* Make room for a message of SIZE bytes. */
static bool prune_inbox(struct scheduler *s, const struct collection *inbox, size_t size, struct mail_error *e)
{
	const int64_t oldest = clock_wall_s() - INBOX_MAX_SECONDS;
	struct resource_list all;

	if (!collection_resources(s->task, inbox, NULL, &all, e))
		return false;
	for (size_t i = 0; i < all.count; i++)
		size += all.at[i].size;
	for (size_t i = 0; i < all.count && i < INBOX_MAX_REMOVALS; i++) {
		if (all.count - i < INBOX_MAX_MESSAGES && size <= INBOX_MAX_BYTES &&
		    all.at[i].message.internaldate >= oldest)
			break;
		if (!collection_remove(s->task, inbox, &all.at[i], BYTES_NONE, NULL, e))
			return false;
		size -= all.at[i].size;
	}
	return true;
}

bool schedule_inbox_add(struct scheduler *s, const struct schedule_delivery *d, const struct resource_facts *facts,
                        struct mail_error *e)
{
	const char *name = arena_printf(s->arena, "%016llx.ics", (unsigned long long)hash_of_both(d->id, d->text));
	struct collection inbox;
	struct resource_put put = { .collection = &inbox, .name = bytes_of(name), .data = d->text, .facts = *facts };
	struct resource *existing;

	if (!find_own_collection(s, DAV_INBOX, &inbox, e) ||
	    !collection_resource(s->task, &inbox, put.name, &existing, e))
		return false;
	if (existing != NULL)
		return true;
	if (!prune_inbox(s, &inbox, d->text.n, e))
		return false;
	if (collection_put(s->task, &put, 1))
		return true;
	*e = put.error;
	return false;
}
