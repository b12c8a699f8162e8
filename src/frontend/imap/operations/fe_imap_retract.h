/* fe_imap_retract.h - remove the messages that a failed COPY, MOVE or REPLACE has added on another server. Private to
 * frontend/imap/. */
#ifndef ROOST_FRONTEND_IMAP_FE_IMAP_RETRACT_H
#define ROOST_FRONTEND_IMAP_FE_IMAP_RETRACT_H

#include "fe_imap_command.h"
#include "seqset.h"

/* The number of ranges in a set that the frontend composes. Every backend accepts it, even with the lowest
 * imap_max_list and imap_max_line. */
#define FE_MAX_RANGES 16

/* Messages that the command at hand has added to its target. Everything is in the command's arena. */
struct fe_copies {
	struct bytes name, internal; /* the target, as the client named it and in internal form */
	char server[LOCATIONS_SERVER_MAX];
	struct bytes id; /* its MAILBOXID, which identifies it after a rename; empty: not known */
	uint32_t uidvalidity;
	struct seq_range *uids;
	size_t count, cap;
	struct fe_copies *next; /* more of them, in a mailbox that has taken over the name */
};

/* An empty list for the mailbox NAME (INTERNAL) on SERVER. */
struct fe_copies *fe_copies_new(struct fe_imap *s, struct bytes name, struct bytes internal, const char *server);
/* Add the messages of TEXT, "uidvalidity set". False: it is malformed, or C has another UIDVALIDITY; C is unchanged. */
bool fe_copies_add(struct fe_imap *s, struct fe_copies *c, struct bytes text);
/* Forget the first COUNT messages of C: they stay. */
void fe_copies_keep(struct fe_copies *c, size_t count);

/* Replace the present operation by one that removes C, then answer the client with STATUS and TEXT (in the command's
 * arena, or static). The answer mentions it if messages could not be removed. */
void fe_retract_and_fail(struct fe_imap *s, struct fe_copies *c, const char *status, const char *text);

#endif
