/* outbox_file.h - a job of the kind OUTBOX_FILE, on the server that has it and on the one that has its mailbox. */
#ifndef ROOST_BACKEND_SIEVE_OUTBOX_FILE_H
#define ROOST_BACKEND_SIEVE_OUTBOX_FILE_H

#include "outbox_private.h"

/* A filing, as the arguments of XFILE. An empty mailbox is the user's INBOX, whatever its rights and quota. */
enum xfile_word { XFILE_ID, XFILE_USER, XFILE_MAILBOX, XFILE_FLAGS, XFILE_DATE, XFILE_MESSAGE, XFILE_WORDS };
/* The id of a notice about a submission is this, the submission's id, a dot and a number. */
#define XFILE_NOTICE "notice."
/* The id of a job that has a `delivery` is this, the job's own id, a dot and that delivery. */
#define XFILE_DELIVERY "of."

/* Do it, on whichever server. Within a job's turn. */
enum attempt outbox_file(struct outbox *o, const struct bytes words[XFILE_WORDS], struct arena *a, struct fault *why);
/* The intent that does it here; it borrows from WORDS and lives in A. Parses the message: not on a loop. */
enum attempt outbox_file_prepare(struct backend *b, const struct bytes words[XFILE_WORDS], struct arena *a,
                                 struct intent *in_r, struct fault *why);
/* What that intent's RESULT comes to. */
enum attempt outbox_file_result(enum store_result result, struct fault *why);

/* The internal name of the INBOX of a job's USER, in A or part of USER. */
struct bytes outbox_file_inbox(const struct backend *b, struct bytes user, struct arena *a);
/* The names and rights of a job's USER. A shared folder has those of "anyone". */
struct mail_user outbox_file_user(struct backend *b, struct bytes user);
/* Give T those of FLAGS, which are separated by blanks and borrowed, that RIGHTS allow. */
void outbox_file_flags(struct append_target *t, struct bytes flags, acl_rights_t rights, struct arena *a);
/* The id, in A, of a filing by JOB that knows its DELIVERY, which is in hexadecimal. */
struct bytes outbox_file_delivery_id(struct arena *a, struct bytes job, struct bytes delivery);

#endif
