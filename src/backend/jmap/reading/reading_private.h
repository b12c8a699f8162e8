/* reading_private.h - what the files of this folder share. */
#ifndef ROOST_BACKEND_JMAP_READING_PRIVATE_H
#define ROOST_BACKEND_JMAP_READING_PRIVATE_H

#include "email_object.h"
#include "jmap_body.h"

/* For struct call_handler. */
bool jmap_email_get(struct call *c);
bool jmap_email_parse(struct call *c);
bool jmap_blob_get(struct call *c);
bool jmap_blob_lookup(struct call *c);
bool jmap_blob_upload(struct call *c);
bool jmap_upload(struct call *c);
bool jmap_download(struct call *c);

/* ---- jmap_blob.c ---- */

/* A range of a blob to read. */
struct blob_slice {
	struct body_range range;
	struct buffer *to;
	uint64_t *work; /* the bytes that are examined are added to it */
	uint64_t size;  /* the result: of the whole blob */
	/* For repeated reads of one email: the first fills this empty handle, and the others use it. May be NULL. */
	struct body_handle *message;
};
/* Like jmap_blob_read(). It reads only the range, unless the blob is a part of a message. */
enum blob_result blob_read_slice(struct call *c, struct bytes id, struct blob_slice *s);
/* Whether a blob of SIZE ends before RANGE does; or before it begins, if it has the length of BODY_ALL. */
bool blob_ends_before(uint64_t size, struct body_range range);
/* Charge the call for the SIZE of its response. Fail it if it is abandoned, or if WORK or SIZE is over the limit. */
bool reading_may_continue(struct call *c, uint64_t work, size_t size);
/* Append ID to the elements of a JSON array. */
void reading_add_id(struct buffer *to, struct bytes id);

/* ---- email_get.c ---- */

/* Read the arguments of email_request.h, and prepare a writer for them. False: the call has failed. */
bool reading_begin_emails(struct call *c, bool is_get, struct buffer *to, struct email_writer *w_r);
/* email_write_content(). False: the call has failed. */
bool reading_write_content(struct call *c, struct email_writer *w, const struct email_source *s);
/* Append each mailbox of EMAIL once: its id as a JSON string, and SUFFIX. */
void reading_add_mailboxes(struct buffer *to, const struct ledger *l, const struct ledger_email *email,
                           const char *suffix);

/* ---- upload_store.c ---- */

/* Read S of the user's upload ID. */
enum blob_result upload_read(struct call *c, struct bytes id, struct blob_slice *s);
/* What an upload of SIZE counts against jmap_upload_quota. */
uint64_t upload_weight(uint64_t size);
/* Whether M, a message of a mailbox for uploads, is an upload of any user and not one of Cyrus's. */
bool upload_is_ours(struct store_view *v, const struct message *m);

#endif
