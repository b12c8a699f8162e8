/* address_books.h - a user's default address book, and the addresses in a book. Except for the first two, these
 * functions need no task, so that Sieve scripts can use them. They check no rights. */
#ifndef ROOST_MAIL_COLLECTIONS_ADDRESS_BOOKS_H
#define ROOST_MAIL_COLLECTIONS_ADDRESS_BOOKS_H

#include "collection.h"

bool address_book_set_default(struct mail_task *t, const struct collection *book, const struct operation_id *operation,
                              struct mail_error *e);
/* After the book FROM was renamed to TO: let it remain the default if it was. */
bool address_book_follow_rename(struct mail_task *t, struct bytes from, struct bytes to,
                                const struct operation_id *operation, struct mail_error *e);
/* The book of the tree ROOT that was made the default; or else DAV_DEFAULT; or else the first. False: there is none, or
 * V has failed. */
bool address_book_default(struct store_view *v, struct bytes root, struct mailbox *m_r);
/* The book whose path ends with NAME, or else the first with that displayname in any ASCII case. False: as above. */
bool address_book_named(struct store_view *v, struct bytes root, struct bytes name, struct mailbox *m_r);

#define ADDRESS_LIST_MAX_BYTES (4u << 20)

/* The addresses of recently used books. Any thread. Freeing sets *CACHE to NULL. */
struct address_cache *address_cache_new(void);
void address_cache_free(struct address_cache **cache);
/* The mail addresses of BOOK's cards, for as long as A lives. Cards that are new since the last call are read, which
 * blocks, until the monotonic time UNTIL_NS. NULL with WHY; or with its kind FAULT_NONE if the time is up, and then the
 * next call continues. */
const struct book_addresses *address_book_addresses(struct address_cache *cache, struct store_view *v,
                                                    const struct mailbox *book, uint64_t until_ns, struct arena *a,
                                                    struct fault *why);
/* All addresses, each followed by a line feed. */
struct bytes book_addresses_text(const struct book_addresses *l);
/* The one that equals ADDRESS in any ASCII case; empty if there is none. */
struct bytes book_addresses_find(const struct book_addresses *l, struct bytes address);

#endif
