/* archiver_private.h - the archiver's state and its jobs, which run on pool threads and may block for long.
 *
 * A job reads the index in brief snapshots. For everything else that belongs to the writer, including struct archiver,
 * it uses archiver_call(). So there are no locks, and the writer never waits for the archive. */
#ifndef ROOST_MEMBER_ARCHIVER_PRIVATE_H
#define ROOST_MEMBER_ARCHIVER_PRIVATE_H

#include "archive.h"
#include "archive_verify.h"
#include "archiver.h"
#include "backoff.h"
#include "number_set.h"
#include "store_archived.h"
#include "store_stubs.h"
#include "writer.h"

#define ARCHIVE_BATCH 64 /* records that are handled together */

struct archiver;

struct archive_job {
	struct archiver *archiver;
	const char *name;
	bool (*run)(struct archiver *a, struct fault *why); /* on a pool thread */
	void (*end)(struct archiver *a);                    /* on the loop; may be NULL */
	bool is_running;
	struct backoff backoff;
	uint64_t not_before_ms;
	struct fault failure; /* of the last run */
	struct fault why;     /* the thread's */
};

/* archive_scrub.c. Times are in seconds since 1970. */
struct check_progress {
	uint64_t identity; /* of the archive that was checked */
	struct check_pass {
		uint64_t began;
		lsn_t after;       /* the last record that it has checked; 0: it is not in progress */
		uint64_t complete; /* when the last complete pass began; 0: there was none */
	} headers, contents;
	uint64_t period_began, period_bytes; /* the present day of archive_verify_budget */
};

/* What a member tells the others. */
struct archive_report {
	uint64_t identity;           /* of its archive */
	lsn_t done;                  /* it has acted on all changes up to this entry, */
	lsn_t first_open, last_open; /* except for some records with numbers in this range */
	uint64_t asked;              /* identifies its request for a thorough round; 0: it has none */
	uint64_t served;             /* the receiver's request that the sender has completed, */
	lsn_t served_lsn;            /* with the changes up to this entry */
	struct check_progress checks;
	uint64_t damage_hash; /* of the numbers of its damaged objects, which follow the report; 0: it has none */
};

struct archive_peer {
	struct archive_report heard, sent;
	uint64_t heard_ms, sent_ms;
	struct fault heard_failure; /* of the round in HEARD.served */
	uint64_t serving, served;   /* its requests, of the running round and of the last */
	size_t reads;               /* of objects that it has asked for */
};

/* archive_keeper.c. The job has it while it runs. */
struct archive_keeper {
	bool is_loaded;
	struct archive_progress progress, saved;
	struct number_set open;     /* records that have to be tried again */
	struct number_set damaged;  /* those of them whose objects are missing or changed */
	struct number_set spoiled;  /* damaged ones that were downloaded, and are left out of the passes for now */
	struct number_set recorded; /* the damaged ones in the file of findings */
	struct number_set reported; /* suspects that the loop has added for this run */
	struct number_set verified; /* records whose objects were read completely, and have copies to release */
	uint64_t spoiled_bytes;     /* that this run has downloaded */
	lsn_t retry_from;           /* the next of OPEN in the current pass; 0: there is no pass */
	struct fault damage;        /* the latest */
	uint64_t suspects;          /* the position for archive_next_suspect() */
	uint64_t findings;          /* the archive_findings_version() that it has read */
	bool is_held;               /* the packs were held in this pass */

	/* Set by the loop for each run. */
	uint64_t site, generation;
	struct storage_standing standing;
	lsn_t safe; /* no entry up to here can be taken back */
	bool checks_label;
	bool follows_master; /* in the same archive, where the master has read each new object back */
	bool renews_label;   /* with the newest key, for `roost compact` */
};

struct archive_scrub {
	struct check_progress shown; /* the loop's copy */
	struct check_progress heard; /* the furthest that other members have got in the same archive */
	uint64_t contents_ms;        /* when verify_rate allows the next step */

	/* The job has the rest while it runs. */
	bool is_loaded;
	struct check_progress progress;
	struct check_pass *pass; /* of this step; NULL: it only loads the progress */
	uint64_t site;
	lsn_t followed; /* the keeper has checked the changes up to this entry */
	uint64_t step_bytes;
	uint64_t next_size; /* of the object for which the budget was too small */
	struct number_set found;
};

/* Each may have one fetch running. A reader's is not limited by the rate for copies. */
enum fetch_purpose { FETCH_FOR_KEEPER, FETCH_FOR_READER, FETCH_PURPOSES };

/* What a round does. */
struct archive_plan {
	bool archives;    /* it looks for old mail */
	bool erases;      /* it rewrites all objects that have dead mail */
	bool is_thorough; /* it also rewrites those with older keys, leaves no mail for later, and has no rate */
	bool recalls;
	uint64_t site;
	uint64_t purge; /* store_erasure_request() at its beginning */
};

struct archiver {
	/* Constant. */
	struct member_partition *partition;
	struct writer *writer;
	struct store *store;
	struct archive *archive; /* NULL: none is configured */

	struct archive_job keeper_job, round_job, claims_job, check_job, borrow_job;
	struct archive_peer peers[REPLICA_MEMBERS_MAX]; /* this member reports to itself too */
	struct archive_totals totals;
	uint64_t generation; /* counts archiver_restart() */
	uint64_t site, site_ms;
	atomic_bool awaits_adoption; /* from STANDING; jobs may read it */
	struct storage_standing standing;
	bool is_recalling;
	uint64_t site_requests;
	uint64_t opened_ms;
	uint64_t checked_ms; /* when the keeper last had nothing left to check */

	struct archive_keeper keeper;
	struct number_set uploaded, suspects; /* for the keeper's next run */
	struct number_set damaged;            /* these two as of its last run */
	struct fault damage;
	bool has_label;
	uint64_t label_ms, retry_ms, findings_ms;
	struct backoff retries;
	uint64_t spoiled_paid_ms; /* when archive_verify_budget will have covered the downloads of damaged objects */
	bool expects_repairs;     /* the next pass reads them all regardless */
	struct object_store *backup_store; /* while the keeper reads from it */

	struct archive_scrub check;

	struct archive_plan plan;              /* constant while the round runs */
	uint64_t retire_ms, scan_ms, erase_ms; /* when the last rounds of each kind ended */
	bool has_scanned;
	uint64_t erased_purge;
	struct fault skipped;    /* a message that the last rounds could not read */
	struct fault served_why; /* the result of the last thorough round */
	lsn_t served_lsn;
	bool has_claims_to_check;

	struct catch_up_request {
		uint64_t heard_ms; /* from the master, or when it was made */
		bool is_answered;
		lsn_t lsn; /* up to which the keeper must follow */
		struct fault failure;
	} catch_up;

	struct object_fetch *fetch[FETCH_PURPOSES]; /* archive_peers.c */
	uint64_t fetches;
};

/* ---- archive_job.c ---- */

bool archive_job_may_start(const struct archive_job *j);
void archive_job_start(struct archive_job *j);

/* The rest is for jobs. Call FN on the writer loop, and return its result; false if the member stops. */
typedef bool archiver_fn(struct archiver *a, void *arg);
bool archiver_call(struct archiver *a, archiver_fn *fn, void *arg);
/* Repeat that until FN returns true. False: TIMEOUT_MS have passed, or the member stops. */
bool archiver_await(struct archiver *a, archiver_fn *fn, void *arg, uint64_t timeout_ms);
/* Journal IN, and wait for its commit. False with WHY. */
bool archiver_submit(struct archiver *a, const struct intent_archive *in, struct fault *why);

/* ---- archiver.c ---- */

/* Start the jobs that are due, and send the reports that have changed. */
void archiver_advance(struct archiver *a);
/* Whether this member is a replica that uses the same archive as its master. */
bool archiver_shares_with_master(const struct archiver *a);

/* ---- archive_peers.c ---- */

void archive_peers_report(struct archiver *a);
/* Those of MEMBERS that have not acted on R yet. */
member_set_t archive_members_behind(const struct archiver *a, member_set_t members, const struct archive_record *r);
/* For a job: get O from a member that has another archive. False: none has an intact copy. */
bool archive_fetch(struct archiver *a, const struct archive_object *o, enum fetch_purpose purpose, struct buffer *to);

/* ---- archive_keeper.c, archive_round.c, archive_claims.c ---- */

/* Start the job if it is due. */
void archive_keeper_advance(struct archiver *a);
bool archive_keeper_run(struct archiver *a, struct fault *why);
void archive_keeper_end(struct archiver *a);
void archive_keeper_fini(struct archive_keeper *k);

void archive_round_advance(struct archiver *a);
bool archive_round_run(struct archiver *a, struct fault *why);
void archive_round_end(struct archiver *a);

bool archive_claims_run(struct archiver *a, struct fault *why);

/* ---- archive_scrub.c ---- */

void archive_scrub_advance(struct archiver *a);
bool archive_scrub_run(struct archiver *a, struct fault *why);
void archive_scrub_end(struct archiver *a);
void archive_scrub_write(struct buffer *to, const struct check_progress *p);
/* Take note of another member's progress at C, so that the checks continue after a failover. False: it is missing. */
bool archive_scrub_hear(struct archiver *a, struct cursor *c);
/* Append the ages of the last complete passes to a JSON object, and whether one is overdue. */
void archive_scrub_status(const struct archiver *a, struct buffer *to);

/* ---- archive_repair.c ---- */

/* For the keeper: replace O from the cache, another member or the backups, and then do archive_verify(). If there is no
 * intact copy, the result is ARCHIVE_BROKEN, and WHY is unchanged. */
enum archive_verdict archive_repair(struct archiver *a, const struct archive_object *o,
                                    const struct archived_body *bodies, size_t count, struct fault *why);
/* Get an object for which a reader waits from another member. */
bool archive_borrow_run(struct archiver *a, struct fault *why);

/* ---- archive_access.c ---- */

/* Whether this cluster may use the archive. With MAY_CREATE, a missing label is written. False with WHY. */
bool archive_check_label(struct archiver *a, uint64_t site, bool may_create, struct archive_label *label_r,
                         struct fault *why);
/* Store LABEL under the newest key, unless it has that, or the archive may belong to another cluster. False with WHY.
 */
bool archive_rekey_label(struct archiver *a, const struct archive_label *label, struct fault *why);
/* Whether a backup with a hold at the time HOLD may need the released object R. */
bool archive_is_held(const struct archiver *a, const struct archive_record *r, int64_t hold);

#endif
