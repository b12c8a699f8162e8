/* trace_search.h - the lines of a record that match any of some terms (docs/internals/formats.md "Trace record"). */
#ifndef ROOST_TRACE_SEARCH_H
#define ROOST_TRACE_SEARCH_H

#include "fault.h"
#include "map.h"
#include "trace_line.h"

#define TRACE_TERMS_MAX 4096
#define TRACE_FEW_TERMS 8
/* A daemon names these terms in a field of its responses, because releases up to 0.5.0 refuse them. */
#define TRACE_FOLDED_TERMS_FIELD "Roost-Terms"
#define TRACE_FOLDED_TERMS "sender judged subject recipient"

/* Zeroed at first. */
struct trace_search {
	struct arena arena;
	struct map terms;                       /* those that are compared exactly, by their escaped value */
	struct map senders, judged, recipients; /* sets of folded addresses and domains */
	struct bytes subject;                   /* folded */
	size_t count, exact_count;
	struct bytes first[TRACE_FEW_TERMS];  /* values of exact terms */
	bool wants_refusals, wants_recording; /* a term is of a user; of a recording */
	struct buffer folded;                 /* a field of the current line */

	/* answered: */
	struct buffer found; /* lines with their ends; gaps are always among them */
	bool is_cut;         /* they were too many, and the older ones are left out */
	uint64_t oldest_us;  /* of the record; 0: it is empty */
};

/* TERM is "name VALUE", "user NAME", "from ADDRESS", "sender SENDER", "judged SENDER", "subject TEXT", "mailbox NAME",
 * "message NAME UID" or "recording ACCOUNT". False: it is not, it is a second subject, or there are TRACE_TERMS_MAX. */
bool trace_search_add(struct trace_search *s, struct bytes term);
/* Read the daemon's trace in DIR; with a term of a recording, only its recordings. Blocks. */
bool trace_search_run(struct trace_search *s, const char *dir, struct fault *why);
/* Leaves it zeroed. */
void trace_search_fini(struct trace_search *s);

#endif
