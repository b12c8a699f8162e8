/* metadata.h - entries of METADATA (RFC 5464) as responses, some at a time: for GETMETADATA and for LIST (RFC 9590). */
#ifndef ROOST_BACKEND_IMAP_METADATA_H
#define ROOST_BACKEND_IMAP_METADATA_H

#include "imap_session.h"
#include "mail_metadata.h"

struct metadata_rows {
	mailbox_id_t mailbox;        /* 0: the server */
	struct server_entries *site; /* NULL: the entries are in the store */
	struct bytes external;
	bool is_one_by_one;  /* one entry in each response: cyradm misreads more if one is a literal */
	unsigned attributes; /* not 0: the responses are those of GETANNOTATION, with these (enum annotation_attribute)
	                      */
	bool has_maxsize;
	uint64_t maxsize;
	struct metadata_row {
		struct attribute of; /* without its value */
		bool is_named;       /* by the command: NIL is said where it is not there */
	} * at;
	size_t count, cap, next;
	uint64_t longest; /* of the values that were left out for MAXSIZE; 0: none */
};

/* Which rows ARGS asks for: MAILBOX is INTERNAL, EXTERNAL to the client (all empty, 0: the server). All lives in A. */
void metadata_collect(struct session *s, struct store_view *v, struct arena *a, mailbox_id_t mailbox,
                      struct bytes internal, struct bytes external, const struct metadata_args *args,
                      struct metadata_rows *rows_r);
/* Append responses for some more of them. False: it was not all. */
bool metadata_write(struct session *s, struct store_view *v, struct metadata_rows *rows, struct buffer *to);

#endif
