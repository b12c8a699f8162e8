/* undump.h - the XFER of a Cyrus without X-REPLICATION (docs/reference/cyrus.md). Its files are turned into the
 * values of replication, and stored by the commands of that. The rules of receiver_private.h hold. */
#ifndef ROOST_BACKEND_RECEIVE_UNDUMP_H
#define ROOST_BACKEND_RECEIVE_UNDUMP_H

#include "receiver_private.h"

#include "cyrus_files.h"

/* A mailbox that LOCALCREATE has announced. */
struct dump {
	struct bytes name, partition; /* in r->dump_arena, as this struct */
	struct buffer acl;            /* what SETACL has said */
	enum mailbox_type type;       /* once it has come */
	bool has_come;
	bool is_waiting; /* for the INBOX, which comes last */
	bool is_written; /* the standby copy of that name is this XFER's */

	/* Until it is stored. */
	struct arena arena;
	struct map files; /* name -> its SHA-1 in hexadecimal, by which the spool finds it */
	struct cyrus_header header;
	struct cyrus_index index;
	struct csync_value *annotations, *quota; /* QUOTA NULL: it is no quota root */
};

/* undump_read.c */
/* Read the rest of the command. */
bool dump_read(struct receiver *r, struct dump *d);
/* A file of at most MAX bytes, in D's arena; empty if it was not sent. */
bool dump_file(struct receiver *r, struct dump *d, struct bytes name, size_t max, struct bytes *file_r);
bool dump_refuse(struct receiver *r, const struct dump *d, const char *why);
void dump_drop_files(struct dump *d);
/* Put a value at the front of the list or map TO (NULL: none). TEXT is copied. */
struct csync_value *dump_put(struct arena *a, struct csync_value *to, const char *key, enum csync_kind kind);
void dump_put_text(struct arena *a, struct csync_value *to, const char *key, struct bytes text);

/* undump_mailbox.c */
/* SEEN is the owner's seen file; NULL: it does not come. */
bool dump_store(struct receiver *r, struct dump *d, const struct cyrus_db *seen);
bool dump_store_acl(struct receiver *r, const struct dump *d);

/* undump_user.c: the INBOX, the folders that wait for it, and the user's files. */
bool dump_store_user(struct receiver *r, struct dump *inbox);

#endif
