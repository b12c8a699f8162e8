/* colleague_book.h - the read-only address book of a user's domain (docs/internals/dav.md). It is a struct collection
 * without a mailbox, whose cards are derived from the registry and kept in memory. collection_find() and
 * collection_list() do not return it, so exports, backups and the choice of a default book never see it. */
#ifndef ROOST_MAIL_COLLECTIONS_COLLEAGUE_BOOK_H
#define ROOST_MAIL_COLLECTIONS_COLLEAGUE_BOOK_H

#include "collection.h"

#define COLLEAGUE_BOOK_REFUSAL "the book of colleagues is read-only, because it follows the domain's accounts"

/* Let the cards follow the registry; free them after registry_stop(). On the main thread. */
void colleague_books_start(void);
void colleague_books_close(void);

/* The book in the tree ROOT. Its cards stay as they are until the task ends. Errors: NO_MAILBOX if it is turned off, or
 * the tree is not the user's own; UNAVAILABLE. */
bool colleague_book_find(struct mail_task *t, struct bytes root, struct collection *c_r, struct mail_error *e);

#endif
