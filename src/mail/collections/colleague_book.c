/* colleague_book.c - presents the cards of a domain's colleagues as a collection.
 *
 * The book has no history. A sync token has a number of cards and the digest of that many first cards, so it stays
 * valid for as long as cards are only appended. That covers both the pages of a first sync and new users, who come
 * last. After any other change the token is refused, and the client lists the book again. */
#include "colleague_book.h"

#include "colleagues.h"
#include "collection_private.h"
#include "registry.h"

#define COLLEAGUES_TOKEN_PREFIX "data:,colleagues-"

static struct bytes token_of_first_colleagues(const struct colleague_cards *cards, size_t count, struct arena *a)
{
	return bytes_of(arena_printf(a, COLLEAGUES_TOKEN_PREFIX "%zu-%016llx", count,
	                             (unsigned long long)cards->digests[count]));
}

static struct bytes domain_of_colleague_book(struct mail_task *t, struct bytes root)
{
	const struct names *n = &t->user.names;
	struct registry_txn *txn;
	struct bytes domain;

	if (!names_is_owner(n, root, n->user))
		return BYTES_NONE;
	txn = registry_read();
	domain = arena_copy(&t->arena, colleagues_domain_of(txn, t->user.server->cfg, n->user));
	registry_end(&txn);
	return domain;
}

bool colleague_book_find(struct mail_task *t, struct bytes root, struct collection *c_r, struct mail_error *e)
{
	const struct bytes domain = domain_of_colleague_book(t, root);
	const struct colleague_cards *cards;

	if (domain.n == 0)
		return mail_fail(e, MAIL_NO_MAILBOX, "there is no such collection");
	cards = colleague_cards_of(t, domain, e);
	if (cards == NULL)
		return false;
	*c_r = (struct collection){ .id = BYTES_LIT("colleagues"),
		                    .type = MAILBOX_ADDRESSBOOK,
		                    .role = COLLECTION_PLAIN,
		                    .rights = ACL_LOOKUP | ACL_READ,
		                    .is_own = true,
		                    .colleagues = cards };
	c_r->mailbox.name = dav_collection_name(root, MAILBOX_ADDRESSBOOK, DAV_COLLEAGUES, &t->arena);
	c_r->mailbox.exists = (uint32_t)cards->list.count;
	c_r->mailbox.bytes = cards->bytes;
	/* It counts as the newest book, so a user's copy of a card keeps its id in JMAP. */
	c_r->mailbox.uidvalidity = UINT32_MAX;
	c_r->sync_token = token_of_first_colleagues(cards, cards->list.count, &t->arena);
	c_r->ctag = bytes_from(c_r->sync_token, sizeof(COLLEAGUES_TOKEN_PREFIX) - 1);
	return true;
}

struct dav_stored_property *colleague_book_properties(const struct colleague_cards *cards, struct arena *a)
{
	struct dav_stored_property *list = arena_array(a, COLLEAGUE_BOOK_PROPERTIES, sizeof(*list));
	const char *description = arena_printf(a, "The people and addresses of %.*s", BYTES_FMT(cards->domain));

	list[0] = (struct dav_stored_property){ NS_DAV, "displayname", BYTES_LIT("Colleagues") };
	list[1] = (struct dav_stored_property){ NS_CARDDAV, "addressbook-description", bytes_of(description) };
	return list;
}

/* *KNOWN_R is the number of cards that the client has. */
static bool read_colleagues_token(const struct colleague_cards *cards, struct bytes token, uint64_t *known_r,
                                  struct arena *a)
{
	struct bytes rest = bytes_from(token, sizeof(COLLEAGUES_TOKEN_PREFIX) - 1);

	if (!bytes_to_u64(bytes_cut(&rest, '-'), cards->list.count, known_r))
		return false;
	return bytes_equal(token, token_of_first_colleagues(cards, *known_r, a));
}

bool colleague_book_changes(const struct colleague_cards *cards, struct bytes token, size_t max,
                            struct collection_changes *changes_r, struct arena *a, struct mail_error *e)
{
	uint64_t known = 0;
	size_t count;

	if (token.n > 0 && !read_colleagues_token(cards, token, &known, a))
		return mail_fail(e, MAIL_CANNOT, "the book of colleagues has changed; list it again");
	count = cards->list.count - known;
	changes_r->has_more = count > max;
	if (changes_r->has_more)
		count = max;
	if (count > 0)
		changes_r->changed = (struct resource_list){ cards->list.at + known, count };
	changes_r->token = token_of_first_colleagues(cards, known + count, a);
	return true;
}
