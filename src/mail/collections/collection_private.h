/* collection_private.h - what the files of this folder share. */
#ifndef ROOST_MAIL_COLLECTIONS_COLLECTION_PRIVATE_H
#define ROOST_MAIL_COLLECTIONS_COLLECTION_PRIVATE_H

#include "collection.h"
#include "dav_records.h"
#include "map.h"

/* The attribute of COLLECTION_USER that changes with the properties. The others are in dav_records.h. */
#define COLLECTION_STAMP "stamp"

/* ---- collection_find.c ---- */

/* A view with the common modseqs, in which *M_R is the mailbox of C as it is now. NULL with E. */
struct store_view *collection_view(struct mail_task *t, const struct collection *c, struct mailbox *m_r,
                                   struct mail_error *e);
/* Close *V. False with E if a read has failed. */
bool collection_close_view(struct store_view **v, struct mail_error *e);
/* An attribute of MAILBOX, or of its message UID, which V lends. Empty: there is none, or the view has failed. */
struct bytes collection_value(struct store_view *v, mailbox_id_t mailbox, uint32_t uid, const char *user,
                              struct bytes name);
struct attribute_change collection_own_attribute(const char *name, struct bytes value);

/* ---- collection_step.c ---- */

/* Up to two intents that keep their order, and normally share a commit. The operation id is that of the second. */
struct collection_step {
	struct mail_step step;
	struct intent first, second;
	bool has_first;
	struct mail_error first_error; /* the result of the second is in STEP, without lists */
	uint32_t first_uid;            /* that the second has added */
	unsigned open;
};
void collection_step_init(struct collection_step *s, const struct operation_id *operation);
/* Run one step, and copy its error. */
bool collection_run(struct mail_task *t, struct mail_step *s, struct mail_error *e);

bool collection_submit(struct mail_task *t, const struct intent *in, const struct operation_id *operation,
                       struct mail_error *e);
bool collection_operation_is_done(struct mail_task *t, const struct operation_id *operation, bool *is_done_r,
                                  struct mail_error *e);
struct intent collection_attribute_intent(mailbox_id_t mailbox, struct attribute_changes changes);

/* ---- sync_token.c ---- */

/* A position in the changes of a mailbox. */
struct sync_position {
	modseq_t modseq; /* the client has all changes up to this one, */
	uint32_t uid;    /* but of this one only those up to that UID; 0: all */
	modseq_t base;   /* it needs no removals up to this one, since its first sync began then */
};
/* The token without its prefix, in A. */
struct bytes sync_token_text(struct store_view *v, const struct mailbox *m, struct sync_position at, struct arena *a);
struct bytes sync_token_of(struct store_view *v, const struct mailbox *m, struct sync_position at, struct arena *a);
/* *IMPORTED_R is 0 if the token has no such part. */
bool sync_token_parse(struct bytes token, uint64_t *uidvalidity_r, struct sync_position *at, modseq_t *imported_r);
/* Errors: CANNOT. */
bool sync_token_read(struct store_view *v, const struct mailbox *m, struct bytes token, struct sync_position *at_r,
                     struct mail_error *e);

/* ---- tombstones.c ---- */

/* The name of the removed message UID, which V lends; empty if it was replaced or has been forgotten. */
struct bytes tombstone_name(struct store_view *v, mailbox_id_t mailbox, uint32_t uid);
/* Make room among the tombstones of C, and fill an intent that adds those of COUNT RESOURCES. */
bool tombstones_prepare(struct mail_task *t, const struct collection *c, const struct resource *resources, size_t count,
                        struct intent *intent_r, struct mail_error *e);

/* ---- resource_message.c ---- */

/* The message of PUT, and all of *R_R except its struct message. Both are in A. */
struct bytes resource_message_write(const struct resource_put *put, const char *server, int64_t now,
                                    struct resource *r_r, struct arena *a);
/* This precedes the text of a job. A master keeps the type of a mailbox only while its messages have file names. */
#define JOB_PREFIX "Content-Disposition: inline; filename=job; roost-job=true\r\n"
#define JOB_PREFIX_SIZE (sizeof(JOB_PREFIX) - 1)
/* A message from elsewhere. PERSONAL is the owner's annotation CYRUS_PERSONAL_DATA, and may be empty. */
#define CYRUS_PERSONAL_DATA "/vendor/cmu/cyrus-httpd/<http://cyrusimap.org/ns/>per-user-calendar-data"
struct stored_resource {
	struct bytes message, personal;
};
/* Append its data. This is needed if data_offset is 0. */
void resource_message_data(struct stored_resource stored, struct buffer *to);
/* Fill *R_R as above. The name is empty if it has none. False: it is a job. */
bool resource_message_read(struct stored_resource stored, enum mailbox_type type, struct resource *r_r,
                           struct arena *a);
/* Whether the result depends on its annotations, so that it cannot have a record. */
bool resource_message_is_personal(struct bytes message);
/* The attribute DAV_FACTS. *R_R borrows from RECORD. */
struct attribute_change resource_record_write(const struct resource *r, struct arena *a);
bool resource_record_read(struct bytes record, struct resource *r_r);

/* ---- collection_jobs.c ---- */

struct place_message collection_job_message(struct mail_task *t, const struct collection *in, struct bytes text,
                                            int64_t now);
/* Fill an intent that adds JOB to the outbox in the tree of C, and removes the message UID of C unless that is 0. */
bool collection_job_replaces(struct mail_task *t, const struct collection *c, uint32_t uid, struct bytes job,
                             struct intent *intent_r, struct mail_error *e);
bool collection_move_jobs(struct mail_task *t, const struct collection *c, struct mail_error *e);

/* ---- resource_read.c ---- */

/* Read the complete message M into A. Errors: as for collection_read(). */
bool resource_read_stored(struct mail_task *t, const struct message *m, struct stored_resource *stored_r,
                          struct arena *a, struct mail_error *e);
/* A copy of R with its texts in A. */
struct resource resource_copy(const struct resource *r, struct arena *a);

/* ---- colleague_cards.c and colleague_book.c ---- */

/* Tasks share it, so nobody changes it. */
struct colleague_cards {
	struct bytes domain;
	struct resource_list list;
	struct map by_name;
	uint64_t *digests; /* of the first 0, 1, ... cards, up to all of them */
	uint64_t bytes;
};
/* The result lasts as long as the task. NULL with E: UNAVAILABLE. */
const struct colleague_cards *colleague_cards_of(struct mail_task *t, struct bytes domain, struct mail_error *e);

#define COLLEAGUE_BOOK_PROPERTIES 2
/* Their contents are plain text that needs no escapes. */
struct dav_stored_property *colleague_book_properties(const struct colleague_cards *cards, struct arena *a);
/* As collection_changes(). *CHANGES_R is zeroed. */
bool colleague_book_changes(const struct colleague_cards *cards, struct bytes token, size_t max,
                            struct collection_changes *changes_r, struct arena *a, struct mail_error *e);

/* ---- resource_index.c and index_cache.c ---- */

struct indexed_resource {
	struct resource r; /* its texts are in TEXT */
	struct list in_index;
	bool was_parsed; /* it has no record, as after an undeletion */
	bool is_hidden;  /* a newer one has its name or its UID */
	uint8_t text[];
};

struct resource_index {
	struct list visible, hidden; /* in the order of their arrival */
	struct map by_number;        /* all, by the UID of their message */
	struct map by_name, by_uid;  /* the visible ones */
	size_t size;                 /* bytes of memory */
	bool has_unique_uids;

	/* What it reflects. */
	epoch_t epoch;
	uint32_t uidvalidity;
	modseq_t modseq; /* 0: it is not loaded */
};

void resource_index_clear(struct resource_index *x);
/* Bring X up to date. Returns the open view that it now reflects, with *M_R; or NULL with E. */
struct store_view *resource_index_follow(struct resource_index *x, struct mail_task *t, const struct collection *c,
                                         struct mailbox *m_r, struct mail_error *e);

/* An index that is locked, and the view that it reflects. Nothing may wait while it is open. */
struct open_index {
	struct resource_index *index;
	struct store_view *view;
	struct mailbox mailbox;
};
bool resource_index_open(struct mail_task *t, const struct collection *c, struct open_index *o_r, struct mail_error *e);
/* False with E if a read of the view has failed. */
bool resource_index_close(struct mail_task *t, struct open_index *o, struct mail_error *e);

#endif
