/* move_reports.h - the target's master reports each commit that it has a marker of (move_marker.h), and that the
 * directory does not list. The report of its mailboxes waits for that, because it allows the directory to thaw the
 * source.
 *
 * On the first shard's loop, unless a function says otherwise. */
#ifndef ROOST_BACKEND_MOVE_REPORTS_H
#define ROOST_BACKEND_MOVE_REPORTS_H

#include "move_marker.h"

struct move_reports *move_reports_new(struct backend *b);
/* When the loops have ended. Sets *R to NULL; NULL is allowed. */
void move_reports_free(struct move_reports **r);

/* The member's event. Any thread. */
void move_reports_set_serving(struct move_reports *r, bool serves);
/* The directory has sent a list of its jobs, which may be another directory's. */
void move_reports_note_list(struct move_reports *r);
/* The directory has announced the end of the committed move JOB (move_marker_job()). */
void move_reports_note_end(struct move_reports *r, struct bytes job);

/* An attempt is about to store MARKER, which is copied, and to give the mailboxes their names. It calls
 * move_reports_end_settling() when it ends. */
struct arrived_tree *move_reports_begin_settling(struct move_reports *r, const struct move_marker *marker);
void move_reports_end_settling(struct arrived_tree *tree);

/* Send the reports that are due, and remove obsolete markers. The caller has taken all news of the directory. */
void move_reports_run(struct move_reports *r, uint64_t tenure);
/* Whether move_reports_run() has to be called again soon. */
bool move_reports_have_work(const struct move_reports *r);
/* Whether a move of ROOT to this server may have committed, and is not over. */
bool move_reports_concern(const struct move_reports *r, struct bytes root);

/* Whether the mailboxes may be reported now. If not, backend_compare_list() is called when they may. Any thread. */
bool move_reports_are_complete(struct move_reports *r);

#endif
