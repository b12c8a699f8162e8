/* change_survey.h - how far the partitions of this member have come in the log of changes (change.h). */
#ifndef ROOST_BACKEND_ACCOUNTS_CHANGE_SURVEY_H
#define ROOST_BACKEND_ACCOUNTS_CHANGE_SURVEY_H

#include "change.h"
#include "holds.h"
#include "intent_batch.h"

/* What a partition journals about its position. */
struct partition_mark {
	uint64_t applied;     /* the number of the last change */
	lsn_t restored_lsn;   /* of the last restore that has been noticed */
	uint64_t restored_at; /* changes up to this number are older than that restore */
	bool is_recovering;   /* it has not caught up since */
};

/* With so many, the position is journaled before anything else is done. */
#define MAX_UNRECORDED_CHANGES 1000

/* The master's position in memory, which may be ahead of the journal's. Zero-initialize. */
struct change_position {
	struct partition_mark marks[PARTITIONS_MAX];
	size_t unrecorded; /* changes that were passed since the marks were journaled */
	uint64_t cleared;  /* forgotten_users.h has replaced the forgotten changes up to this one */
};

struct change_survey {
	/* Set by the caller. */
	struct backend *backend;
	bool is_fresh;                   /* read the marks from the journals */
	bool finds_holds;                /* fill HOLDS */
	struct change_position position; /* it is advanced past changes that do not concern this server */
	lsn_t followed[PARTITIONS_MAX];  /* restores up to these LSNs are ignored */
	uint64_t first_job;              /* the lowest change of an open job that is yet to be applied; 0: none */

	bool is_ok;      /* the stores and the registry could be read */
	bool is_current; /* registry_is_current(), or the next */
	/* The registry cannot be written, so the directory's jobs stand in for the changes that it lacks. Otherwise a
	 * full disk could not be relieved by deleting or moving users. */
	bool follows_jobs;
	bool lacks_registry; /* and the copy has never been complete */
	bool are_kept;       /* the registry or the journal shows that the cluster keeps accounts */
	bool is_recovering;
	uint64_t last;      /* of the log */
	uint64_t cursor;    /* all partitions have applied the changes up to here */
	uint64_t forgotten; /* change_last_forgotten() */
	bool has_gap;       /* a partition lacks forgotten changes, and nothing has replaced them yet */
	bool has_next;
	struct change next; /* in ARENA */
	struct held_trees holds;
	struct arena arena;
};

/* Not on a loop. The caller ends with change_survey_fini(). */
void change_survey_run(struct change_survey *s);
void change_survey_fini(struct change_survey *s);

/* The last LSN that STORE has got from a backup; 0: it was never restored. V is a view of it. A restore of
 * this member alone, up to FOLLOWED, does not count. */
lsn_t change_last_restore(const struct store *store, struct store_view *v, lsn_t followed);
/* Add the intents that journal the marks of all B's partitions. */
void change_position_record(const struct change_position *p, const struct backend *b, struct intent_batch *batch);
/* False for a move between other servers. */
bool change_concerns_server(const struct change *c, const struct backend *b);
/* Whether the lower-case SERVER of a record is this one. */
bool is_this_server(const struct backend *b, const char *server);

#endif
