/* move_jobs.h - have mailboxes move to other servers, a number at a time, and wait for them. */
#ifndef ROOST_VERBS_MOVE_JOBS_H
#define ROOST_VERBS_MOVE_JOBS_H

#include "config.h"
#include "fault.h"
#include "mupdate_client.h"
#include "printer.h"

#define MOVES_AT_ONCE 2 /* the default of --at-once */
/* clang-format off */
#define OPTION_CONCURRENT_MOVES \
	{ .name = "--at-once", .value = "N", .min = 1, .max = 100, \
	  .help = "Move N users concurrently. The default is 2, and the maximum is 100." }
/* clang-format on */

/* All that SOURCE has at and below ROOT (internal) goes to TARGET, "server" or "server!partition"; or, where it is on
 * its way already, to another. */
struct move_wish {
	char *root, *source, *target; /* owned; SOURCE is NULL: where ROOT is */
	char *label;                  /* owned; ROOT in UTF-8 */
	enum { MOVE_WAITS, MOVE_ASKED, MOVE_OPEN, MOVE_OVER } state;
	uint64_t told_ms;       /* when its progress was printed last */
	char *failure;          /* owned; why it was not made, if it is over */
	char *damaged;          /* owned; names the messages that have arrived damaged; NULL: none */
	uint64_t copied, total; /* bytes, as last reported */
	bool is_told;           /* what it waits for was printed */
	char *job;              /* its id; while it is only asked for, that of the job that EARLY_END is about */
	char *early_end;        /* why a job of this tree was not done, or "", if it has ended before the answer */
};
struct move_wishes {
	struct move_wish *at;
	size_t count, room;
	struct printer *out; /* for the progress */
	bool is_quiet;       /* nothing is printed */
	size_t moved;        /* the number of moves that were made */
};
void move_wishes_add(struct move_wishes *w, const char *root, const char *source, const char *target);
void move_wishes_fini(struct move_wishes *w);

/* Have them made in this order, AT_ONCE at a time, and print how they get on. Blocks the calling thread. Who is
 * interrupted leaves what has begun under way; the same wish again waits for it. Their deleted folders follow them.
 * False with WHY: some could not be made. */
bool move_jobs_run(const struct config *config, struct move_wishes *w, size_t at_once, struct fault *why);
/* The same as round ROUND, from 0, of emptying NAME. The caller repeats it until W is empty. */
bool move_jobs_drain(const struct config *config, const char *name, size_t round, struct move_wishes *w, size_t at_once,
                     struct fault *why);
/* Give up the move of ROOT. False with WHY: also where there is none, or it is made. */
bool move_job_cancel(const struct config *config, const char *root, struct fault *why);

/* A move's target, as "server" or "server!partition", and a description of its progress. The caller frees both. */
char *move_job_target(const struct user_job_line *job);
char *move_job_progress(const struct user_job_line *job);

#endif
