/* contact_index.c - the address books of an account and the ids of their cards, without reading any card. */
#include <stdlib.h>
#include <string.h>

#include "arena_grow.h"
#include "colleague_book.h"
#include "contacts_private.h"

/* A type in the ledger whose only object has the stamp for which the cards were last recorded. */
#define CONTACTS_STAMP_TYPE "ContactCard.stamp"
/* One object stands for all colleagues in the ledger, so that their cards take no space in each reader's account. */
#define COLLEAGUES_LEDGER_ID "colleagues"

static bool begin_contacts(struct call *c)
{
	struct collection *book = arena_alloc(&c->task.arena, sizeof(*book));
	struct mail_error e;
	const bool has_book = colleague_book_find(&c->task, c->root, book, &e);

	if (!has_book && e.code != MAIL_NO_MAILBOX)
		return call_fail_with(c, &e);
	c->contacts = arena_zalloc(&c->task.arena, sizeof(*c->contacts));
	c->contacts->colleagues = has_book ? book : NULL;
	return true;
}

/* The stored books, and then the colleagues. */
static bool list_contact_books(struct call *c, struct collection **books_r, size_t *count_r)
{
	struct mail_error e;
	size_t cap;

	if (!collection_list(&c->task, c->root, MAILBOX_ADDRESSBOOK, books_r, count_r, &e))
		return call_fail_with(c, &e);
	if (c->contacts == NULL && !begin_contacts(c))
		return false;
	if (c->contacts->colleagues == NULL)
		return true;
	cap = *count_r;
	*books_r = arena_grow(&c->task.arena, *books_r, *count_r, &cap, sizeof(**books_r));
	(*books_r)[(*count_r)++] = *c->contacts->colleagues;
	return true;
}

struct contacts *contacts_refresh(struct call *c)
{
	struct buffer tokens = { 0 };
	struct collection *books;
	struct contacts *all;
	size_t count, kept = 0;
	uint64_t stamp;

	if (!list_contact_books(c, &books, &count))
		return NULL;
	for (size_t i = 0; i < count; i++) {
		if (!access_grants(MAY_LIST_AND_READ, books[i].rights))
			continue;
		buffer_add_bytes32(&tokens, books[i].id);
		buffer_add_bytes32(&tokens, books[i].sync_token);
		books[kept++] = books[i];
	}
	stamp = entry_hash(buffer_bytes(&tokens));
	buffer_fini(&tokens);
	all = c->contacts;
	if (all->stamp != stamp)
		all->cards = NULL;
	all->books = books;
	all->book_count = kept;
	all->stamp = stamp;
	return all;
}

struct contacts *contacts_of(struct call *c)
{
	return c->contacts != NULL ? c->contacts : contacts_refresh(c);
}

const struct collection *contacts_book(struct call *c, struct bytes id)
{
	const struct contacts *all = contacts_of(c);

	id = jmap_resolve_id(c, id);
	for (size_t i = 0; all != NULL && i < all->book_count; i++) {
		if (bytes_equal(all->books[i].id, id))
			return &all->books[i];
	}
	return NULL;
}

/* ---- cards ---- */

void contact_id_of(struct bytes uid, char id_r[CONTACT_ID_LENGTH + 1])
{
	uint64_t hash = entry_hash(uid);

	id_r[0] = 'K';
	for (size_t i = CONTACT_ID_LENGTH - 1; i > 0; i--, hash >>= 4)
		id_r[i] = "0123456789abcdef"[hash & 15];
	id_r[CONTACT_ID_LENGTH] = '\0';
}

static struct bytes uid_of_place(const struct contact *x, struct arena *a)
{
	return bytes_of(arena_printf(a, "%016llx-%016llx", (unsigned long long)entry_hash(x->book->id),
	                             (unsigned long long)entry_hash(x->resource->name)));
}

static int compare_contact_ids(const void *left, const void *right)
{
	return memcmp(((const struct contact *)left)->id, ((const struct contact *)right)->id, CONTACT_ID_LENGTH);
}

static int compare_contacts(const void *left, const void *right)
{
	const struct contact *a = left, *b = right;
	const int order = compare_contact_ids(a, b);

	if (order != 0)
		return order;
	if (a->book->mailbox.uidvalidity != b->book->mailbox.uidvalidity)
		return a->book->mailbox.uidvalidity < b->book->mailbox.uidvalidity ? -1 : 1;
	return a->book != b->book ? bytes_compare(a->book->id, b->book->id)
	                          : bytes_compare(a->resource->name, b->resource->name);
}

/* CardDAV allows one UID in several address books. Each id changes until it is unique. */
static void separate_duplicate_contacts(struct contact *cards, size_t count, struct arena *a)
{
	for (unsigned round = 0, changed = 1; changed > 0 && round < 8; round++) {
		qsort(cards, count, sizeof(*cards), compare_contacts);
		changed = 0;
		for (size_t i = count; i-- > 1;) {
			if (compare_contact_ids(&cards[i], &cards[i - 1]) != 0)
				continue;
			cards[i].is_duplicate = cards[i - 1].is_duplicate = true;
			contact_id_of(bytes_of(arena_printf(a, "%u\n%.*s", round,
			                                    BYTES_FMT(uid_of_place(&cards[i], a)))),
			              cards[i].id);
			changed++;
		}
	}
}

struct contacts *contacts_with_cards(struct call *c)
{
	struct contacts *all = contacts_of(c);
	struct arena *a = &c->task.arena;
	struct resource_list *lists;
	struct mail_error e;
	size_t count = 0;

	if (all == NULL || all->cards != NULL)
		return all;
	lists = arena_array(a, all->book_count + 1, sizeof(*lists));
	for (size_t i = 0; i < all->book_count; i++) {
		if (!collection_resources(&c->task, &all->books[i], NULL, &lists[i], &e) && e.code != MAIL_NO_MAILBOX) {
			(void)call_fail_with(c, &e);
			return NULL;
		}
		count += lists[i].count;
	}
	all->cards = arena_array(a, count + 1, sizeof(*all->cards));
	all->card_count = 0;
	for (size_t i = 0; i < all->book_count; i++) {
		for (size_t k = 0; k < lists[i].count; k++) {
			struct contact *x = &all->cards[all->card_count++];
			const struct bytes uid = lists[i].at[k].facts.uid;

			*x = (struct contact){ .book = &all->books[i], .resource = &lists[i].at[k] };
			x->uid = uid.n > 0 ? vobject_unescape(uid, a) : uid_of_place(x, a);
			contact_id_of(x->uid, x->id);
		}
	}
	separate_duplicate_contacts(all->cards, count, a);
	return all;
}

const struct contact *contacts_card(struct call *c, struct bytes id)
{
	const struct contacts *all = id.n == CONTACT_ID_LENGTH ? contacts_with_cards(c) : NULL;
	struct contact key = { 0 };

	if (all == NULL)
		return NULL;
	memcpy(key.id, id.p, id.n);
	return bsearch(&key, all->cards, all->card_count, sizeof(key), compare_contact_ids);
}

/* ---- states ---- */

/* Returns their number. A colleague's id counts too, because a card with the same UID changes it. */
static size_t list_tracked_contacts(const struct contacts *all, struct ledger_item *items)
{
	struct ledger_item colleagues = { .id = BYTES_LIT(COLLEAGUES_LEDGER_ID) };
	size_t count = 0;

	for (const struct contact *x = all->cards; x < all->cards + all->card_count; x++) {
		const struct bytes id = bytes_make(x->id, CONTACT_ID_LENGTH);
		const uint64_t version = entry_hash(bytes_of(x->resource->etag));

		if (x->book->colleagues != NULL)
			colleagues.hash += version ^ entry_hash(id);
		else
			items[count++] = (struct ledger_item){ .id = id, .hash = version ^ entry_hash(x->book->id) };
	}
	if (count < all->card_count)
		items[count++] = colleagues;
	return count;
}

bool contacts_track(struct call *c)
{
	const struct contacts *all = contacts_refresh(c);
	struct ledger *l = jmap_ledger(c);
	struct ledger_item stamp = { .id = BYTES_LIT("all") }, *items;
	struct arena a = { 0 };
	struct mail_error e;
	bool ok;

	if (all == NULL || l == NULL)
		return false;
	stamp.hash = all->stamp;
	if (ledger_has_tracked(l, CONTACTS_STAMP_TYPE, &stamp))
		return true;
	if (contacts_with_cards(c) == NULL)
		return false;
	items = arena_array(&a, all->card_count + 1, sizeof(*items));
	ok = (ledger_track(l, "ContactCard", items, list_tracked_contacts(all, items), &e) &&
	      ledger_track(l, CONTACTS_STAMP_TYPE, &stamp, 1, &e)) ||
	     call_fail_with(c, &e);
	arena_fini(&a);
	return ok;
}

/* The method itself refuses a state that is missing or unknown. */
bool contacts_check_changes_are_known(struct call *c, const char *argument)
{
	const struct bytes since = json_get_bytes(c->head.arguments, argument);
	struct ledger_changes changes = { 0 };
	struct arena a = { 0 };
	bool are_known = true;

	if (!contacts_track(c))
		return false;
	(void)ledger_changes(jmap_ledger(c), "ContactCard", since, SIZE_MAX, &a, &changes);
	for (size_t i = 0; are_known && i < changes.count; i++)
		are_known = strcmp(changes.at[i].id, COLLEAGUES_LEDGER_ID) != 0;
	arena_fini(&a);
	return are_known || call_fail(c, "cannotCalculateChanges", "The book of colleagues has changed.");
}
