/* view_find.c - reads the records at the places that index_mentions.h proposes. */
#include "view_find.h"

#include "arena_grow.h"
#include "import_records.h"
#include "index_attribute.h"
#include "index_grants.h"
#include "index_mentions.h"
#include "names.h"
#include "prefetch_private.h"
#include "sieve_records.h"
#include "store_view_private.h"
#include "user_name.h"

#define PREFETCHED_DELETED 100

bool store_view_find_domains(void *view, struct buffer *to)
{
	const struct store_view *v = view;
	struct arena a = { 0 };
	struct mention_places places = { .arena = &a };

	for (; v != NULL && index_grants_are_complete(v->txn); v = v->next)
		index_find_all_mentions(v->txn, MENTION_DOMAIN, &places);
	for (size_t i = 0; i < places.count; i++)
		buffer_add(to, places.at[i]);
	arena_fini(&a);
	return v == NULL;
}

bool prefetch_domains(struct prefetch *p)
{
	bool are_present = true;

	for (const struct store_view *part = p->view; part != NULL; part = part->next) {
		const struct index_probe probe = prefetch_probe(p, part);

		are_present = index_probe_mentions(&probe, MENTION_DOMAIN, BYTES_NONE) && are_present;
	}
	return are_present;
}

struct mailbox_finder {
	struct arena *arena;
	struct found_mailboxes found;
	size_t cap;
};

static void propose_mailbox(struct mailbox_finder *f, const struct store_view *part, mailbox_id_t id)
{
	struct mailbox m;
	const enum kv_result r = index_mailbox(part->txn, id, &m);

	/* A damaged record is proposed, so that the caller notices it. */
	if (r == KV_NOT_FOUND || (r == KV_OK && (names_is_moving(m.name) || bytes_equal_str(m.name, OUTBOX_NAME))))
		return;
	f->found.ids = arena_grow(f->arena, f->found.ids, f->found.count, &f->cap, sizeof(id));
	f->found.ids[f->found.count++] = tagged(part->number, id);
}

struct found_mailboxes store_view_find_rights(struct store_view *v, const struct config *config, struct bytes user,
                                              struct arena *a)
{
	struct mention_places places = { .arena = a };
	struct mailbox_finder f = { .arena = a };
	struct buffer other = { 0 };

	index_find_rights(v->txn, user, &places);
	if (config != NULL && user_name_other_form(config, user, &other))
		index_find_rights(v->txn, buffer_bytes(&other), &places);
	buffer_fini(&other);
	for (size_t i = 0; i < places.count; i++)
		propose_mailbox(&f, v, index_place_mailbox(places.at[i]));
	return f.found;
}

static void propose_mentioning(struct mailbox_finder *f, const struct store_view *part, enum mention_kind kind,
                               struct bytes name)
{
	struct mention_places places = { .arena = f->arena };

	index_find_mentions(part->txn, kind, name, &places);
	for (size_t i = 0; i < places.count; i++)
		propose_mailbox(f, part, index_place_mailbox(places.at[i]));
}

struct found_mailboxes store_view_find_homes(struct store_view *v, struct bytes level, struct arena *a)
{
	struct mailbox_finder f = { .arena = a };

	for (; v != NULL; v = v->next)
		propose_mentioning(&f, v, MENTION_HOME, level);
	return f.found;
}

/* A MAILBOXID that was made here needs no key, because it has the mailbox's number (mailbox_object_id()). */
struct found_mailboxes store_view_find_mailboxid(struct store_view *v, struct bytes mailboxid, struct arena *a)
{
	const struct bytes digits = bytes_from(bytes_sub(mailboxid, 0, bytes_find(mailboxid, '-')), 1);
	struct mailbox_finder f = { .arena = a };
	uint64_t number;

	for (; v != NULL; v = v->next) {
		if (bytes_to_u64(digits, UINT64_MAX, &number))
			propose_mailbox(&f, v, number);
		propose_mentioning(&f, v, MENTION_MAILBOXID, mailboxid);
	}
	return f.found;
}

static mailbox_id_t deleted_mailbox_at(struct bytes place)
{
	return index_place_mailbox(bytes_from(place, sizeof(int64_t)));
}

/* The callers destroy mail, so the time is taken from the mailbox's own record. */
size_t store_view_find_deleted(struct store_view *v, int64_t before, mailbox_id_t *ids_r, size_t max, int64_t *oldest_r)
{
	struct arena a = { 0 };
	struct mention_places places = { .arena = &a };
	size_t count = 0;

	*oldest_r = INT64_MAX;
	index_find_deleted(v->txn, before, max, &places);
	for (size_t i = 0; i < places.count; i++) {
		struct mailbox m;
		int64_t time;

		if (index_mailbox(v->txn, deleted_mailbox_at(places.at[i]), &m) != KV_OK ||
		    !names_is_deleted(m.name, NULL, &time))
			continue;
		*oldest_r = time < *oldest_r ? time : *oldest_r;
		if (count == max || time >= before)
			break;
		ids_r[count++] = m.id;
	}
	arena_fini(&a);
	return count;
}

bool store_view_previous_deleted(struct store_view *v, int64_t *time, mailbox_id_t *id)
{
	return index_previous_deleted(v->txn, time, id);
}

void prefetch_deleted(struct prefetch *p)
{
	const struct index_probe probe = prefetch_probe(p, p->view);
	struct arena a = { 0 };
	struct mention_places places = { .arena = &a };
	struct mailbox m;

	(void)index_probe_names(&probe, BYTES_LIT("DELETED."));
	if (index_probe_mentions(&probe, MENTION_DELETED, BYTES_NONE) && index_grants_are_complete(probe.txn))
		index_find_deleted(probe.txn, INT64_MAX, PREFETCHED_DELETED, &places);
	for (size_t i = 0; i < places.count; i++)
		(void)prefetch_record(p, deleted_mailbox_at(places.at[i]), &m);
	arena_fini(&a);
}

void store_view_find_subscriptions(struct store_view *v, struct bytes user, struct bytes root, struct arena *a,
                                   struct view_found *it_r)
{
	struct mention_places places = { .arena = a };

	index_find_subscribers(v->txn, user, root, &places);
	*it_r = (struct view_found){
		.view = v, .places = places.at, .count = places.count, .user = user, .root = root
	};
	index_scan_subscriptions_at(v->txn, places.at[it_r->next++], &it_r->scan);
}

bool view_found_subscription(struct view_found *it, struct bytes *user_r, struct bytes *name_r)
{
	for (;;) {
		while (index_next_subscription(&it->scan, user_r, name_r)) {
			if (bytes_equal(*user_r, it->user) || (it->root.n > 0 && names_is_in_tree(*name_r, it->root)))
				return true;
		}
		if (it->next == it->count)
			return false;
		index_scan_subscriptions_at(it->view->txn, it->places[it->next++], &it->scan);
	}
}

void store_view_find_attributes(struct store_view *v, struct bytes user, struct arena *a, struct view_found *it_r)
{
	struct mention_places places = { .arena = a };

	index_find_mentions(v->txn, MENTION_PRIVATE, user, &places);
	*it_r = (struct view_found){ .view = v, .places = places.at, .count = places.count, .user = user };
	index_scan_user_attributes(v->txn, 0, &(struct attribute){ .user = user }, &it_r->scan);
}

void store_view_find_import_notes(struct store_view *v, struct bytes user, struct bytes root, struct arena *a,
                                  struct view_found *it_r)
{
	const struct attribute seen = { .user = bytes_of(arena_printf(a, IMPORT_SEEN_BY "%.*s", BYTES_FMT(user))) };
	struct mention_places places = { .arena = a };

	index_find_mentions(v->txn, MENTION_IMPORT, user, &places);
	index_find_mentions(v->txn, MENTION_IMPORT, names_top(root), &places);
	*it_r = (struct view_found){ .view = v, .places = places.at, .count = places.count };
	index_scan_user_attributes(v->txn, 0, &seen, &it_r->scan);
}

bool view_found_attribute(struct view_found *it, mailbox_id_t *mailbox_r, struct attribute *of_r)
{
	while (!index_next_attribute(&it->scan, of_r)) {
		if (it->next == it->count)
			return false;
		index_scan_attributes_at(it->view->txn, it->places[it->next++], it->user, &it->scan);
	}
	*mailbox_r = index_scanned_mailbox(&it->scan);
	return true;
}

void view_found_end(struct view_found *it)
{
	index_scan_close(&it->scan);
}

/* One user has a bucket of the journaled registry, which grows with the site. No limit makes a change read it. */
void prefetch_changed_attribute(struct prefetch *p, struct bytes user, struct bytes name)
{
	const struct index_probe probe = prefetch_probe(p, p->view);

	if (record_kind_of(user) == RECORD_REGISTRY)
		index_probe_server_attribute(&probe, user, name);
	else
		index_probe_server_attributes(&probe, user);
}

const struct bytes *store_view_find_remains(struct store_view *v, struct bytes account, struct arena *a,
                                            size_t *count_r)
{
	struct mention_places places = { .arena = a };

	if (account.n > 0)
		index_find_mentions(v->txn, MENTION_REMAINS, account, &places);
	else
		index_find_all_mentions(v->txn, MENTION_REMAINS, &places);
	*count_r = places.count;
	return places.at;
}
