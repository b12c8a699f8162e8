/* reading_private.h - what the files of this folder share. */
#ifndef ROOST_BACKEND_JMAP_READING_PRIVATE_H
#define ROOST_BACKEND_JMAP_READING_PRIVATE_H

#include "email_object.h"
#include "jmap_body.h"

#define JMAP_MAX_UPLOADS 4096 /* that are kept for one user in one account */

/* For struct jmap_handler. */
bool jmap_email_get(struct jmap_call *c, const struct jmap_type *type);
bool jmap_email_parse(struct jmap_call *c, const struct jmap_type *type);
bool jmap_blob_get(struct jmap_call *c, const struct jmap_type *type);
bool jmap_blob_lookup(struct jmap_call *c, const struct jmap_type *type);
bool jmap_blob_upload(struct jmap_call *c, const struct jmap_type *type);
bool jmap_upload(struct jmap_call *c, const struct jmap_type *type);
bool jmap_download(struct jmap_call *c, const struct jmap_type *type);

/* ---- jmap_blob.c ---- */

/* Fail the call if it is abandoned, or if WORK or the SIZE of its response is over the limit. */
bool reading_may_continue(struct jmap_call *c, uint64_t work, size_t size);
/* Append ID to the elements of a JSON array. */
void reading_add_id(struct buffer *to, struct bytes id);

/* ---- email_get.c ---- */

/* Read the arguments of email_request.h, and prepare a writer for them. False: the call has failed. */
bool reading_begin_emails(struct jmap_call *c, bool is_get, struct buffer *to, struct email_writer *w_r);

/* ---- upload_store.c ---- */

/* Append RANGE of the user's upload ID. */
enum blob_result upload_read(struct jmap_call *c, struct bytes id, struct body_range range, struct buffer *to);
/* Whether M, a message of a mailbox for uploads, is an upload of any user and not one of Cyrus's. */
bool upload_is_ours(struct store_view *v, const struct message *m);
/* Remove COUNT messages of MAILBOX, with no view open. */
bool upload_remove(struct mail_task *t, mailbox_id_t mailbox, const struct uid_range *uids, size_t count,
                   struct mail_error *e);

#endif
