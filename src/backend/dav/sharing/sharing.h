/* sharing.h - who else may use a collection, and its secret address. These functions run on a task's thread, and check
 * that its user may administer the collection. */
#ifndef ROOST_BACKEND_DAV_SHARING_H
#define ROOST_BACKEND_DAV_SHARING_H

#include "collection.h"

#define COLLECTION_MAX_SHARES 200

enum share_access { SHARE_NONE, SHARE_READ, SHARE_WRITE };

struct collection_share {
	struct bytes identifier; /* as in an ACL: a user, "group:NAME" or "anyone" */
	enum share_access access;
};

/* Those who can read C, except its owner. */
size_t collection_shares(struct mail_task *t, const struct collection *c, struct collection_share **list_r);
/* The identifier of the user or group NAME, which may also be a user's address. Errors: CANNOT if there is none in the
 * domain of the task's user; UNAVAILABLE. */
bool collection_find_sharee(struct mail_task *t, struct bytes name, struct bytes *identifier_r, struct mail_error *e);
/* Make COUNT CHANGES together. Their identifiers are as for collection_find_sharee(), but an existing entry can always
 * be removed. Errors: DENIED, CANNOT, LIMIT, IN_USE. */
bool collection_share(struct mail_task *t, const struct collection *c, const struct collection_share *changes,
                      size_t count, const struct operation_id *operation, struct mail_error *e);
/* Replace all ENTRIES of the ACL, within the limit. It checks neither rights nor identifiers. */
bool collection_replace_shares(struct mail_task *t, const struct collection *c, struct bytes entries,
                               const struct operation_id *operation, struct mail_error *e);

/* A guest removes C from their home. That needs no right. Their own share ends; one through a group is hidden until
 * they get a share of their own, or their groups get other rights. */
bool collection_leave(struct mail_task *t, const struct collection *c, const struct operation_id *operation,
                      struct mail_error *e);
bool collection_was_left(struct mail_task *t, const struct collection *c);

/* The path of the feed of the calendar C; empty if it has none. */
bool collection_feed_path(struct mail_task *t, const struct collection *c, struct bytes *path_r, struct mail_error *e);
/* Give it a new secret address, or none. The previous one stops working. */
bool collection_set_feed(struct mail_task *t, const struct collection *c, bool has_feed,
                         const struct operation_id *operation, struct mail_error *e);

#endif
