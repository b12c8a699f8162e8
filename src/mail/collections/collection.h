/* collection.h - calendars and address books (docs/internals/dav.md). Each is a mailbox with a type, and each resource
 * is a message in Cyrus's form. The master keeps an index of the names, UIDs and times in memory, which follows the
 * mailbox's modseqs.
 *
 * All functions run on the thread of a task, with no view open, and their results are in the task's arena. Only those
 * that say so check rights. An operation id may be NULL; with one, a repetition gets the first result. */
#ifndef ROOST_MAIL_COLLECTIONS_COLLECTION_H
#define ROOST_MAIL_COLLECTIONS_COLLECTION_H

#include "collection_rights.h"
#include "dav_path.h"
#include "dav_xml.h"
#include "ical.h"
#include "mail_task.h"
#include "store_records.h"

enum collection_role { COLLECTION_PLAIN, COLLECTION_HOME, COLLECTION_INBOX, COLLECTION_OUTBOX };

struct collection {
	struct mailbox mailbox; /* as it was found; without keywords */
	struct bytes id;        /* its MAILBOXID */
	enum mailbox_type type;
	enum collection_role role;
	acl_rights_t rights; /* of the task's user, with Cyrus's digits. The owner has all */
	bool is_own;
	struct bytes sync_token, ctag;
	/* Set only for the book of colleague_book.h, which has no mailbox. It can be read, but not changed. */
	const struct colleague_cards *colleagues;
};

/* Look up a home or a collection, whatever the user's rights are. It does not load the index. Errors: NO_MAILBOX;
 * GROUPS_UNKNOWN. */
bool collection_find(struct mail_task *t, struct bytes name, struct collection *c_r, struct mail_error *e);
/* All collections in the home of TYPE in the tree ROOT, likewise. */
bool collection_list(struct mail_task *t, struct bytes root, enum mailbox_type type, struct collection **list_r,
                     size_t *count_r, struct mail_error *e);
/* Create the home of TYPE in the user's tree ROOT if it is missing, with the default collection; and for calendars any
 * missing inbox and outbox. It is cheap if there is nothing to do, and ignores quotas. Errors: NO_MAILBOX without an
 * INBOX; CANNOT if a mail folder has the name. */
bool collection_provide(struct mail_task *t, struct bytes root, enum mailbox_type type, struct mail_error *e);
/* Create NAME with its ATTRIBUTES. Its owner gets all rights, and a calendar gives anyone COLLECTION_FREE_BUSY. Errors:
 * those of mail_create(). */
bool collection_create(struct mail_task *t, struct bytes name, struct attribute_changes attributes,
                       const struct operation_id *operation, struct mail_error *e);
/* It is kept for `roost undelete`, as a folder is. Its jobs move to the outbox. It takes the lock of its tree.
 * Errors: CANNOT for a user's last address book. */
bool collection_delete(struct mail_task *t, const struct collection *c, const struct operation_id *operation,
                       struct mail_error *e);
/* Give the collection FROM the name TO in the same home. The caller holds the lock of its tree. Errors: EXISTS. */
bool collection_rename(struct mail_task *t, struct bytes from, struct bytes to, const struct operation_id *operation,
                       struct mail_error *e);
/* Replace the entries of the ACL if they still are those of C, here and at the directory. Errors: IN_USE. */
bool collection_set_acl(struct mail_task *t, const struct collection *c, struct bytes entries,
                        const struct operation_id *operation, struct mail_error *e);

/* ---- properties, as Cyrus stores them: annotations, of which a guest's own hide the shared ones ---- */

bool collection_properties(struct mail_task *t, const struct collection *c, struct dav_stored_property **list_r,
                           size_t *count_r, struct mail_error *e);
/* The value of one as plain text; empty if it has none or cannot be read. */
struct bytes collection_property(struct mail_task *t, const struct collection *c, const char *ns, const char *name);
/* The attribute for a property with the XML CONTENT, or for its removal if that is NULL. USER is empty if it is shared.
 */
struct attribute_change collection_property_change(struct bytes user, const char *ns, const char *name,
                                                   const struct bytes *content, struct arena *a);
/* Make any changes of attributes together, and change the ctag. */
bool collection_set_attributes(struct mail_task *t, const struct collection *c, struct attribute_changes changes,
                               const struct operation_id *operation, struct mail_error *e);
/* Any attribute of the collection; empty if there is none. */
bool collection_attribute(struct mail_task *t, const struct collection *c, struct bytes user, struct bytes name,
                          struct bytes *value_r, struct mail_error *e);
/* Read and write an attribute of COLLECTION_USER that holds a number, and that clients do not see. 0: there is none. */
bool collection_mark(struct mail_task *t, const struct collection *c, const char *name, uint64_t *value_r,
                     struct mail_error *e);
bool collection_set_mark(struct mail_task *t, const struct collection *c, const char *name, uint64_t value,
                         struct mail_error *e);

/* ---- resources ---- */

#define RESOURCE_ETAG_SIZE 41

struct resource {
	struct bytes name;
	char etag[RESOURCE_ETAG_SIZE]; /* usually the message's SHA-1 in hexadecimal; no quotes */
	struct bytes schedule_tag;     /* without quotes; may be empty */
	struct resource_facts facts;
	uint32_t size;          /* of the data */
	uint64_t request;       /* as in struct resource_put */
	struct message message; /* its internal date is the time of the last change */
	uint32_t data_offset;
	const uint8_t *text; /* the data of a colleague's card, which has no message and no date; otherwise NULL */
};

struct resource_list {
	struct resource *at;
	size_t count;
};

/* These see the collection as it is now, which may be newer than C. *R_R is NULL if there is none. */
bool collection_resource(struct mail_task *t, const struct collection *c, struct bytes name, struct resource **r_r,
                         struct mail_error *e);
bool collection_resource_with_uid(struct mail_task *t, const struct collection *c, struct bytes uid,
                                  struct resource **r_r, struct mail_error *e);
/* The resources with COUNT NAMES, in that order; a missing one has an empty name. */
bool collection_named_resources(struct mail_task *t, const struct collection *c, const struct bytes *names,
                                size_t count, struct resource_list *list_r, struct mail_error *e);
/* All resources, oldest first; or those whose facts allow an instance within RANGE, unless that is NULL. The
 * caller must not change them. */
bool collection_resources(struct mail_task *t, const struct collection *c, const struct ical_range *range,
                          struct resource_list *list_r, struct mail_error *e);
/* Append the data of R. Errors: EXPUNGED, if it has been removed since and is not kept; DAMAGED; UNAVAILABLE. */
bool collection_read(struct mail_task *t, const struct resource *r, struct buffer *to, struct mail_error *e);

struct collection_changes {
	struct resource_list changed;
	struct bytes *removed; /* names */
	size_t removed_count;
	struct bytes token;
	bool has_more;
};
/* At most MAX changes since TOKEN (RFC 6578), which is empty at first. The cost depends on their number, and the index
 * is not loaded if there are none. Errors: CANNOT if the token is malformed, too old, or of a history that was lost. */
bool collection_changes(struct mail_task *t, const struct collection *c, struct bytes token, size_t max,
                        struct collection_changes *changes_r, struct mail_error *e);

/* Let collection_changes() list R again, although it has not changed. It needs no lock. */
bool collection_touch(struct mail_task *t, const struct collection *c, const struct resource *r, struct mail_error *e);

/* ---- changing resources ---- */

/* Whoever changes resources holds the lock of their tree from the first lookup to the commit, which keeps names and
 * UIDs unique. Readers do not wait for it. A task holds at most one, but may take that again. Sets *LOCK to NULL; NULL
 * is allowed. */
struct collection_lock *collection_lock(struct mail_task *t, struct bytes root);
void collection_unlock(struct collection_lock **lock);

/* A *job* is work that a change causes, such as sending invitations. It is a message that is added in the same journal
 * entry as the change, and is no resource. It has \Deleted, so mailbox.deleted shows whether there may be any, and the
 * mark of calendar_job.h. */
struct resource_put {
	const struct collection *collection;
	struct bytes name, data;
	struct resource_facts facts;
	struct bytes schedule_tag;
	uint64_t request;                /* a hash by which a repetition of the request is recognized; 0: none */
	const struct resource *replaced; /* it is removed in the same entry; NULL: none */
	const struct collection
		*replaced_in; /* NULL: COLLECTION. Its removal is recorded if its place or name differs */
	struct bytes job;     /* the text of a job's message; may be empty */
	bool ignores_quota;
	bool keeps_etag_stem; /* of REPLACED; see dav_condition.h */
	struct operation_id operation;

	/* The result. Errors: OVER_QUOTA, NO_SPACE, LIMIT, NO_MAILBOX; EXPUNGED if REPLACED is gone. */
	struct mail_error error;
	char etag[RESOURCE_ETAG_SIZE];
};
/* Store COUNT resources, which share commits. Each succeeds or fails alone. Returns whether all have succeeded. */
bool collection_put(struct mail_task *t, struct resource_put *puts, size_t count);
/* Remove R, and remember its name for collection_changes(). No quota prevents it. JOB is added to the owner's outbox.
 */
bool collection_remove(struct mail_task *t, const struct collection *c, const struct resource *r, struct bytes job,
                       const struct operation_id *operation, struct mail_error *e);
/* Whether OPERATION has taken effect. If it was a put, *R_R is its resource unless that has changed again. */
bool collection_was_done(struct mail_task *t, const struct operation_id *operation, bool *was_done_r,
                         struct resource **r_r, struct mail_error *e);

/* ---- jobs ---- */

/* The oldest MAX jobs in C. Only their message, their size and, as their name, the value of their mark are set.
 * collection_read() returns their text. It does not load the index. */
bool collection_jobs(struct mail_task *t, const struct collection *c, size_t max, struct resource_list *list_r,
                     struct mail_error *e);
/* Add a job with TEXT to the outbox in the tree of C. No quota prevents it. */
bool collection_add_job(struct mail_task *t, const struct collection *c, struct bytes text,
                        const struct operation_id *operation, struct mail_error *e);
/* Remove JOB. It succeeds also if that is no longer there, and needs no lock. */
bool collection_end_job(struct mail_task *t, const struct resource *job, struct mail_error *e);

#endif
