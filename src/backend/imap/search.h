/* search.h - evaluating a search program over the selected mailbox, some milliseconds at a time, so that a search
 * through bodies does not stall the other clients of the loop. For SEARCH and all that begins with one. */
#ifndef ROOST_BACKEND_IMAP_SEARCH_H
#define ROOST_BACKEND_IMAP_SEARCH_H

#include "imap_session.h"

/* A search's work on the pool (search_offload.h). */
struct search_offload {
	struct search_job *job; /* NULL: none is under way */
	lsn_t failed_body;      /* the body that the last job could not read; 0: none */
	enum store_result result;
	struct fault why;
};

struct search {
	const struct selected *selected; /* where; lent */
	struct search_key *program;
	size_t at, end;      /* indices into box->uids still to be looked at */
	bool stops_at_first; /* set by the caller: one is enough */
	int64_t now;         /* for OLDER and YOUNGER */
	lsn_t tried;         /* the body that was last given to be repaired */
	size_t from, range;  /* AT was FROM at the beginning, and RANGE messages were to be looked at */
	unsigned parts; /* set by the caller: the work that the client is told about is so many times that; 0: as 1 */

	struct search_plan *plans; /* of the keys with strings: search_prefilter.h */
	bool has_asked, is_fuzzy;
	uint32_t indexed; /* the plans hold for messages below this UID */
	struct search_offload apart;
	uint32_t undecided_uid; /* the message whose evaluation was interrupted; 0: none */
	uint64_t attempt;       /* counts evaluations of messages; the plans' scores are valid for one */

	uint32_t *found; /* what matches: indices, ascending; owned, freed with the command */
	uint8_t *scores; /* of each, 1 to 100; NULL unless the program has a FUZZY key (RFC 6203); owned as FOUND is */
	size_t count, cap;
	modseq_t highest, first, last; /* modseqs: the highest of all found, those of the first and the last */
};

enum search_state {
	SEARCH_GOES_ON, /* return CMD_WANT_TURN, then search_run() again */
	SEARCH_WAITS,   /* return CMD_WANT_COMMIT: command->resume is called when a message is repaired or was looked at
	                   apart, or the index has answered */
	SEARCH_ENDED,
	SEARCH_FAILED, /* the tagged answer is set, or the session has left the mailbox: return CMD_DONE */
};

enum search_verdict {
	SEARCH_MISS,
	SEARCH_HIT,
	SEARCH_NEEDS_TIME, /* ask again for this message in a later step */
	SEARCH_NEEDS_POOL, /* the same, but session_wake() is called first */
};

/* Prepare SR for search_matches() with C's program: sets are resolved and strings folded. SR must outlive A. False: a
 * string is not of the charset. */
bool search_prepare(struct search *sr, const struct selected *selected, struct imap_command *c, struct arena *a);
/* Whether the message MSG of mailbox M, with that number, matches. One that cannot be read does not. Partial results
 * are kept for one message, sr->undecided_uid; set that to 0 if the message has changed. */
enum search_verdict search_matches(struct session *s, struct search *sr, struct store_view *v, const struct mailbox *m,
                                   const struct message *msg, uint32_t number, uint64_t until_ns);

/* Begin with the command's program and charset, in the selected mailbox. False: the tagged answer is set. */
bool search_begin(struct session *s, struct command *cmd, struct search *sr);
/* The same in BOX, with the program of C; what is needed for that, and SR's own, lives in A. */
bool search_begin_in(struct session *s, struct command *cmd, struct search *sr, const struct selected *selected,
                     struct imap_command *c, struct arena *a);
/* Tell how far the command is: DONE of TOTAL in the part of its work that is number PART, the search being number 0. */
void search_tell_progress(struct session *s, struct command *cmd, const struct search *sr, unsigned part, size_t done,
                          size_t total);
enum search_state search_run(struct session *s, struct command *cmd, struct search *sr);

#endif
