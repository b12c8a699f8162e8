/* archive_round.h - a round of the master over its objects and its mailboxes. On a pool thread.
 *
 * A function that returns false ends the round, and has set its WHY. */
#ifndef ROOST_MEMBER_ARCHIVE_ROUND_H
#define ROOST_MEMBER_ARCHIVE_ROUND_H

#include "archiver_private.h"

/* An object is complete when it reaches either limit. The second bounds the turn that journals the places. */
#define OBJECT_MAIL_BYTES (16u << 20)
#define OBJECT_MESSAGES 2048

struct archive_round {
	struct archiver *archiver;
	const struct archive_plan *plan;
	uint64_t label_ms; /* when the label was last checked */
	struct fault *why;
	struct fault skipped; /* the latest message that could not be read */
};

/* ---- archive_round.c ---- */

/* Wait as long as compact_rate requires for BYTES. False: this member is no longer the master, or the plan has changed.
 */
bool round_pause(struct archive_round *r, uint64_t bytes);
/* archiver_submit(), if the archive is usable. A clock that is far off fails that test, so it dates no record. */
bool round_submit(struct archive_round *r, const struct intent_archive *in);
/* Whether the keeper has found the object NUMBER damaged. */
bool round_is_damaged(struct archive_round *r, lsn_t number);
/* Whether archive_rewrite_after_s forbids rewriting the object only to save space or requests. */
bool round_is_young(const struct archive_round *r, const struct archive_record *record);

/* ---- archive_upload.c ---- */

/* Store the COUNT BODIES, of which only the LSNs count, in new objects. With REPLACES, some are or were archived. */
bool round_upload(struct archive_round *r, const struct archived_body *bodies, size_t count, bool replaces);
/* Make local copies of the BODIES of the object FROM. */
bool round_recall(struct archive_round *r, struct archive_record *from, const struct archived_body *bodies,
                  size_t count);

/* ---- archive_survey.c ---- */

/* Advance unused objects towards their deletion. */
bool round_retire(struct archive_round *r);
/* Rewrite or recall the objects that need it. */
bool round_revise(struct archive_round *r);

/* ---- archive_scan.c ---- */

bool round_archive_mailboxes(struct archive_round *r);

#endif
