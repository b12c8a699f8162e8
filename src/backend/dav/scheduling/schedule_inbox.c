/* schedule_inbox.c - what is kept of received messages: copies in the inbox, histories as attributes of the outbox,
 * and a limited amount of events from strangers. */
#include "scheduler.h"

#include "backend_private.h"
#include "clock.h"
#include "domains.h"
#include "time_trust.h"

#define SCHEDULE_HISTORY_PAGES 64

#define INBOX_MAX_MESSAGES 100
#define INBOX_MAX_BYTES (2u << 20)
#define INBOX_MAX_SECONDS (30 * 86400)
/* Each removal is a commit, so an inbox that was imported shrinks gradually. */
#define INBOX_MAX_REMOVALS 20

/* For the resources of a calendar or inbox that strangers have written and the user has not changed since. */
#define UNANSWERED_MAX_CURRENT 1000 /* those that are recent or still to come */
#define UNANSWERED_MAX_BYTES (64u << 20)
#define UNANSWERED_QUOTA_DIVISOR 10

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
	const int64_t oldest = time_trust_cutoff(INBOX_MAX_SECONDS);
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
	const char *prefix = schedule_is_from_stranger(s->backend, s->root, d) ? SCHEDULE_MAIL_PREFIX : "";
	const char *name = arena_printf(s->arena, "%s%016llx.ics", prefix,
	                                (unsigned long long)hash_of_both(d->id, d->text));
	struct collection inbox;
	struct resource_put put = { .collection = &inbox, .name = bytes_of(name), .data = d->text, .facts = *facts };
	struct resource *existing;

	if (!find_own_collection(s, DAV_INBOX, &inbox, e) ||
	    !collection_resource(s->task, &inbox, put.name, &existing, e))
		return false;
	if (existing != NULL)
		return true;
	if (!prune_inbox(s, &inbox, d->text.n, e) || !schedule_check_room_for_mail(s, &put, e))
		return false;
	if (collection_put(s->task, &put, 1))
		return true;
	*e = put.error;
	return false;
}

/* ---- the limits for strangers ---- */

/* Only a client's change has a REQUEST. */
static bool is_unanswered(struct bytes name, uint64_t request)
{
	return request == 0 && bytes_starts(name, BYTES_LIT(SCHEDULE_MAIL_PREFIX));
}

bool schedule_is_unanswered(const struct resource *r)
{
	return is_unanswered(r->name, r->request);
}

static void lower_to_share(const struct quota_limits *limits, uint64_t max[QUOTA_RESOURCES])
{
	for (size_t i = 0; i < QUOTA_RESOURCES; i++) {
		const uint64_t unit = i == QUOTA_STORAGE ? 1024 : 1;

		if (limits->is_limited[i] && limits->limit[i] / UNANSWERED_QUOTA_DIVISOR < max[i] / unit)
			max[i] = limits->limit[i] * unit / UNANSWERED_QUOTA_DIVISOR;
	}
}

static void lower_to_share_of_quota(struct scheduler *s, const struct collection *c, uint64_t max[QUOTA_RESOURCES])
{
	struct store_view *v = backend_view(s->backend, NULL);
	struct quota q;

	if (v != NULL && store_view_quota_of(v, c->mailbox.name, &q, NULL) == STORE_OK)
		lower_to_share(&q.limits, max);
	store_view_close(&v);
	if (domains_quota_of(s->backend->domains, c->mailbox.name, &q))
		lower_to_share(&q.limits, max);
}

bool schedule_check_room_for_mail(struct scheduler *s, const struct resource_put *put, struct mail_error *e)
{
	const int64_t now = clock_wall_s();
	uint64_t max[QUOTA_RESOURCES] = { [QUOTA_STORAGE] = UNANSWERED_MAX_BYTES, [QUOTA_MESSAGE] = UINT32_MAX };
	uint64_t bytes = put->data.n, count = 0, current = 0;
	struct resource_list all;

	if (!is_unanswered(put->name, put->request) || (put->replaced != NULL && put->data.n <= put->replaced->size))
		return true;
	if (!collection_resources(s->task, put->collection, NULL, &all, e))
		return false;
	for (size_t i = 0; i < all.count; i++) {
		const struct resource *r = &all.at[i];

		if (!schedule_is_unanswered(r) || bytes_equal(r->name, put->name))
			continue;
		bytes += r->message.size;
		count++;
		current += r->facts.last >= now || r->message.internaldate >= now - INBOX_MAX_SECONDS;
	}
	lower_to_share_of_quota(s, put->collection, max);
	/* The reserve lets known meetings be moved and cancelled. */
	if (put->replaced != NULL
	            ? bytes <= 2 * max[QUOTA_STORAGE]
	            : bytes <= max[QUOTA_STORAGE] && count < max[QUOTA_MESSAGE] && current < UNANSWERED_MAX_CURRENT)
		return true;
	return mail_fail(e, MAIL_LIMIT, "the calendar has too many unanswered invitations from strangers");
}
