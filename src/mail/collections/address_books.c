/* address_books.c - finds address books by their role or their name. */
#include "address_books.h"

#include "collection_private.h"
#include "view_others.h"

/* An attribute of the home: the last level of the default book's name. */
#define DEFAULT_BOOK_ATTRIBUTE "default"

static struct bytes last_level_of_book(struct bytes name)
{
	return bytes_from(name, bytes_rfind(name, '.') + 1);
}

bool address_book_set_default(struct mail_task *t, const struct collection *book, const struct operation_id *operation,
                              struct mail_error *e)
{
	const struct attribute_change change = collection_own_attribute(DEFAULT_BOOK_ATTRIBUTE,
	                                                                last_level_of_book(book->mailbox.name));
	struct collection home;

	return collection_find(t, names_above(book->mailbox.name), &home, e) &&
	       collection_set_attributes(t, &home, (struct attribute_changes){ .at = &change, .count = 1 }, operation,
	                                 e);
}

bool address_book_follow_rename(struct mail_task *t, struct bytes from, struct bytes to,
                                const struct operation_id *operation, struct mail_error *e)
{
	struct collection home, book;
	struct bytes chosen;

	if (!collection_find(t, names_above(from), &home, e) ||
	    !collection_attribute(t, &home, BYTES_LIT(COLLECTION_USER), BYTES_LIT(DEFAULT_BOOK_ATTRIBUTE), &chosen, e))
		return false;
	if (!bytes_equal(chosen.n > 0 ? chosen : BYTES_LIT(DAV_DEFAULT), last_level_of_book(from)))
		return true;
	return collection_find(t, to, &book, e) && address_book_set_default(t, &book, operation, e);
}

/* How well the book M fits; 0: not at all. */
typedef unsigned book_rank_fn(struct store_view *v, const struct mailbox *m, struct bytes wanted, struct arena *a);

static bool find_best_book(struct store_view *v, struct bytes home, book_rank_fn *rank_of, struct bytes wanted,
                           struct mailbox *m_r, struct arena *a)
{
	mailbox_id_t id, best = 0;
	unsigned best_rank = 0, rank;
	struct view_names it;
	struct bytes name;

	store_view_names(v, bytes_of(arena_printf(a, "%.*s.", BYTES_FMT(home))), &it);
	while (view_names_next(&it, &name, &id)) {
		if (dav_is_collection(name, NULL) && store_view_mailbox_by_id(v, id, m_r, NULL) == STORE_OK &&
		    mailbox_type_of(m_r->acl) == MAILBOX_ADDRESSBOOK &&
		    (rank = rank_of(v, m_r, wanted, a)) > best_rank) {
			best = id;
			best_rank = rank;
		}
	}
	view_names_end(&it);
	return best != 0 && store_view_mailbox_by_id(v, best, m_r, NULL) == STORE_OK;
}

static unsigned rank_as_default(struct store_view *v, const struct mailbox *m, struct bytes chosen, struct arena *a)
{
	const struct bytes level = last_level_of_book(m->name);

	return bytes_equal(level, chosen) ? 3 : bytes_equal_str(level, DAV_DEFAULT) ? 2 : 1;
}

bool address_book_default(struct store_view *v, struct bytes root, struct mailbox *m_r)
{
	struct arena a = { 0 };
	const struct bytes home = dav_home_name(root, MAILBOX_ADDRESSBOOK, &a);
	const bool is_found = store_view_mailbox(v, home, m_r, NULL) == STORE_OK &&
	                      find_best_book(v, home, rank_as_default,
	                                     collection_value(v, m_r->id, 0, COLLECTION_USER,
	                                                      BYTES_LIT(DEFAULT_BOOK_ATTRIBUTE)),
	                                     m_r, &a);

	arena_fini(&a);
	return is_found;
}

static unsigned rank_by_name(struct store_view *v, const struct mailbox *m, struct bytes name, struct arena *a)
{
	const struct bytes entry = collection_property_change(BYTES_NONE, NS_DAV, "displayname", NULL, a).name;

	if (bytes_equal(dav_segment_of(m->name, a), name))
		return 2;
	return name.n > 0 && bytes_equal_nocase(collection_value(v, m->id, 0, "", entry), name);
}

bool address_book_named(struct store_view *v, struct bytes root, struct bytes name, struct mailbox *m_r)
{
	struct arena a = { 0 };
	const bool is_found = find_best_book(v, dav_home_name(root, MAILBOX_ADDRESSBOOK, &a), rank_by_name, name, m_r,
	                                     &a);

	arena_fini(&a);
	return is_found;
}
