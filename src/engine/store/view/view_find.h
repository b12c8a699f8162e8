/* view_find.h - what concerns one user, tree or MAILBOXID, at a cost that does not depend on the others.
 *
 * The results live in A, and what they point to is lent until the view is closed. After a failure they are incomplete,
 * and store_view_has_failed() is true. V is a view of one partition unless a function's comment allows more. */
#ifndef ROOST_STORE_VIEW_FIND_H
#define ROOST_STORE_VIEW_FIND_H

#include "store_view.h"

struct config;
struct prefetch;

/* As store_view_names() for ROOT and the names below it, so user.al does not include user.alice. The scope is ignored.
 * Any view. */
void store_view_tree(struct store_view *v, struct bytes root, struct view_names *it_r);

/* A list_domains_fn (list_ranges.h), whose argument is any view. */
bool store_view_find_domains(void *view, struct buffer *to);
/* Returns whether they are in memory. */
bool prefetch_domains(struct prefetch *p);

/* Candidates, which the caller checks. They include deleted mailboxes, but not those that view_names_next() hides. */
struct found_mailboxes {
	mailbox_id_t *ids;
	size_t count;
};
/* Those whose ACL may grant or deny rights to USER, in any spelling that CONFIG, which may be NULL, allows. */
struct found_mailboxes store_view_find_rights(struct store_view *v, const struct config *config, struct bytes user,
                                              struct arena *a);
/* Those that may have this MAILBOXID. Any view. */
struct found_mailboxes store_view_find_mailboxid(struct store_view *v, struct bytes mailboxid, struct arena *a);
/* Those directly below an INBOX whose last level is LEVEL, which begins with '#'. Any view. */
struct found_mailboxes store_view_find_homes(struct store_view *v, struct bytes level, struct arena *a);

/* List up to MAX mailboxes that were deleted before BEFORE, the oldest first, and return their number. *OLDEST_R is the
 * time of the oldest of all deleted mailboxes, or INT64_MAX. */
size_t store_view_find_deleted(struct store_view *v, int64_t before, mailbox_id_t *ids_r, size_t max,
                               int64_t *oldest_r);
/* Step to the deleted mailbox that precedes *TIME and *ID in that order. *TIME becomes 0 if there is none. False: the
 * index of deletions is not built yet. */
bool store_view_previous_deleted(struct store_view *v, int64_t *time, mailbox_id_t *id);
/* Copies that moves have left (names_is_stale()) count as deleted before this time. */
#define STALE_BEFORE 86400
/* The first deleted mailboxes, by time and by name. */
void prefetch_deleted(struct prefetch *p);

/* A walk over records. Callers read none of its fields, and end it with view_found_end(). */
struct view_found {
	struct store_view *view;
	const struct bytes *places;
	size_t count, next;
	struct bytes user, root;
	struct index_scan scan;
};
/* USER's subscriptions, and everybody's in the tree ROOT, which may be empty. */
void store_view_find_subscriptions(struct store_view *v, struct bytes user, struct bytes root, struct arena *a,
                                   struct view_found *it_r);
bool view_found_subscription(struct view_found *it, struct bytes *user_r, struct bytes *name_r);
/* The attributes of USER, who is a client or remains, at the partition and at all mailboxes and messages, in
 * the order of the index. */
void store_view_find_attributes(struct store_view *v, struct bytes user, struct arena *a, struct view_found *it_r);
/* The notes of imports (import_records.h) that may be about the reader USER, or a mailbox of the tree ROOT. */
void store_view_find_import_notes(struct store_view *v, struct bytes user, struct bytes root, struct arena *a,
                                  struct view_found *it_r);
bool view_found_attribute(struct view_found *it, mailbox_id_t *mailbox_r, struct attribute *of_r);
void view_found_end(struct view_found *it);
/* What is needed to change one of USER's attributes of the server. */
void prefetch_changed_attribute(struct prefetch *p, struct bytes user, struct bytes name);

/* The users under which the remains of ACCOUNT (empty: of all) may have attributes or \Seen flags. */
const struct bytes *store_view_find_remains(struct store_view *v, struct bytes account, struct arena *a,
                                            size_t *count_r);

#endif
