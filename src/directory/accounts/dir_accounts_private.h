/* dir_accounts_private.h - the state that the files of this folder share. On the loop unless noted. */
#ifndef ROOST_DIRECTORY_DIR_ACCOUNTS_PRIVATE_H
#define ROOST_DIRECTORY_DIR_ACCOUNTS_PRIVATE_H

#include "account_expiry.h"
#include "dir_accounts.h"
#include "inbox_plan.h"
#include "job_log.h"
#include "registry.h"

#define ACCOUNTS_RETRY_MS 1000
#define ACCOUNTS_MAX_QUEUED 100000 /* users who await a check; beyond that, a scan finds them */
#define ACCOUNTS_ROUND 256         /* users who are checked in one turn of the loop */
/* Most writes are deferred only until their check, so the users of a server that is down must leave room for them. */
#define ACCOUNTS_MAX_DEFERRED 10000
#define ACCOUNTS_MAX_DEFERRED_WITH_WRITES 20000

/* Changes of the registry that the loop has yet to see. LOCK guards the rest. */
struct registry_news {
	pthread_mutex_t lock;
	struct buffer keys; /* one a line */
	bool is_posted, has_become_current, has_overflowed;
};

enum scan_phase { SCAN_IDLE, SCAN_MAILBOXES, SCAN_ACCOUNTS };

struct dir_accounts {
	struct directory *dir;
	struct registry_news news;
	bool has_been_current, are_kept;
	uint64_t current_since_ms; /* the first time in this process */
	bool is_working;           /* in a run of the job */
	struct fault failure;      /* of the last update that has failed */
	uint64_t failing_until_ms;
	struct buffer held; /* ids of sessions, 8 bytes each */

	bool have_daemons_changed;
	size_t site_updates; /* in progress */
	uint64_t site_retry_ms;

	struct {
		uint64_t started_us; /* of this process, by the wall clock */
		bool has_recorded_start, is_due, is_writing;
		uint64_t retry_ms; /* 0: nothing is deferred */
	} events;

	struct map reports; /* by server: see dir_inbox_scan.c */
	struct map checks;  /* struct inbox_check by user */
	struct list queue;  /* those that are due */
	struct list urgent; /* the same for deleted INBOXes. They come first, before a new name could be adopted */
	struct list delayed;
	struct list deleting;           /* those that may turn out to be renames */
	struct map ending;              /* users whose deletion or rename is being committed */
	struct map submitted_deletions; /* users whose INBOX the writer may have deleted without reporting it yet */
	struct map expected;            /* struct expectation by the old INBOX */
	struct map contests;            /* by user: see dir_contests.c */
	size_t inbox_updates;           /* in progress */
	struct {
		enum scan_phase phase;
		struct buffer at;
		bool is_wanted;
		bool is_resumed;       /* a note replaces the scan of this start */
		bool has_lost_check;   /* one has failed for good, and only a scan repeats it */
		struct map deferred;   /* users who are checked again after a report of their server */
		struct map overflowed; /* servers of the users who did not fit; a report of theirs causes a scan */
		uintptr_t reported;    /* bits of the servers whose deferred users are due */
	} scan;

	struct {
		bool is_due;       /* the registry may list one */
		uint64_t retry_ms; /* UINT64_MAX during an update */
	} purges;

	struct {
		bool has_asked; /* this process has begun a round */
		bool has_news, is_updating;
		uint64_t round_ms, resume_ms;
		uint64_t agreed;                    /* the horizon of the last complete round */
		struct account_expiry expiry, next; /* the registry's thread uses them during an update */
	} forgetting;

	struct {
		struct buffer user; /* the registry's thread reads it during the update */
		bool is_updating, has_failed;
	} seat; /* see dir_seats.c */

	uint64_t lost_moves_retry_ms; /* UINT64_MAX while a record is being removed */
	struct map jobs;              /* struct tracked_job by id */
};

/* dir_accounts.c */
/* Whether the cluster keeps accounts, and they can be changed now. */
bool accounts_are_ready(const struct dir_accounts *a);
/* Look for work after DELAY_MS at the latest. */
void accounts_wake(struct dir_accounts *a, uint64_t delay_ms);
void accounts_read_news(struct dir_accounts *a);
/* As registry_update(), but DONE is called on the loop. */
void accounts_update(struct dir_accounts *a, registry_update_fn *fn, registry_done_fn *done, void *arg);
/* S takes no commands until the next look for work. */
void accounts_hold(struct dir_accounts *a, struct dir_session *s);

/* dir_site.c */
void site_work(struct dir_accounts *a);

/* dir_wall.c. LACKING has the members and frontends that cannot work with restricted backends, as JSON strings. The
 * functions add the other daemons to it. */
void wall_work(struct dir_accounts *a, struct registry_txn *t, struct buffer *lacking);
void wall_json(struct dir_accounts *a, struct registry_txn *t, struct buffer *lacking, struct buffer *to);

/* dir_events.c */
void events_work(struct dir_accounts *a);

/* dir_inboxes.c */
/* Compare the account of USER with the record of the INBOX, after DELAY_MS. */
void inboxes_check(struct dir_accounts *a, struct bytes user, uint64_t delay_ms);
void inboxes_check_owner(struct dir_accounts *a, struct bytes mailbox);
/* The INBOX FROM has been renamed to TO, or deleted if TO is empty, without the registry. */
void inboxes_follow(struct dir_accounts *a, struct bytes from, struct bytes to);
/* C is a decided CHANGE_RECORD. */
void inboxes_noted(struct dir_accounts *a, const struct dir_change *c);
/* A new INBOX must not inherit an account that is about to be deleted or renamed. ADMISSION_HELD makes that check due;
 * ADMISSION_REFUSED means that it cannot be done now. */
enum admission inboxes_admit_name(struct dir_accounts *a, struct bytes user);
/* Whether SESSION reserves INBOX for a rename that is not a job. */
bool inboxes_is_rename(struct dir_accounts *a, uint64_t session, struct bytes inbox);
void inboxes_work(struct dir_accounts *a);
void inboxes_fini(struct dir_accounts *a);

/* dir_seats.c */
/* S may create the INBOX of USER by all other rules. The results are those of dir_accounts_admit(). */
enum admission seats_admit(struct dir_session *s, struct registry_txn *t, struct bytes user, const char **refusal_r);

/* dir_renames.c */
/* Whether S may reserve NAME, which is not an INBOX. The results are those of dir_accounts_admit(). */
enum admission renames_admit(const struct dir_session *s, struct bytes name, const char **refusal_r);

/* dir_contests.c */
/* C is a refused write of an INBOX. */
void contests_note_refusal(struct dir_accounts *a, const struct dir_change *c);
/* Whether HOME has the INBOX of USER, and has yet to get its record, which is INBOX now. */
bool contests_await_home(struct dir_accounts *a, struct bytes user, struct bytes home, const struct record *inbox);
void contests_fini(struct dir_accounts *a);

/* dir_inbox_scan.c */
/* The account and the INBOX of USER may differ until the server ONE or OTHER has reported. Either may be empty.
 * LIMIT is the number of deferred users at which no more are remembered. */
void scan_defer(struct dir_accounts *a, struct bytes user, struct bytes one, struct bytes other, size_t limit);
/* They agree. */
void scan_settle(struct dir_accounts *a, struct bytes user);
/* C is a decided CHANGE_TOLD. */
void scan_note_report(struct dir_accounts *a, const struct dir_change *c);
/* What the directory's records prove about SERVER. */
struct server_facts scan_server_facts(struct dir_accounts *a, struct bytes server);
bool scan_has_work(const struct dir_accounts *a);
/* Queue some checks. */
void scan_work(struct dir_accounts *a);
void scan_fini(struct dir_accounts *a);

/* dir_scan_note.c */
/* Queue the checks that the last process has left in place of a scan, if its note is valid. */
void scan_resume(struct dir_accounts *a);

/* dir_lost_moves.c */
/* Remove the record of a lost move whose servers have reported. */
void lost_moves_work(struct dir_accounts *a);

/* dir_purges.c */
void purges_work(struct dir_accounts *a);

/* dir_forgetting.c */
void forgetting_work(struct dir_accounts *a);
/* Append "horizon_held_by" to a JSON object. */
void forgetting_json(struct dir_accounts *a, struct buffer *to);

/* dir_job_sync.c */
/* The registry has, or had, the job ID. */
void jobs_track(struct dir_accounts *a, struct bytes id);
void jobs_noted(struct dir_accounts *a, struct dir_change *c);
/* Repair the differences between the directory's jobs and the registry's. Returns whether the directory's may be sent
 * to a member. IS_URGENT: a member is waiting for that. */
bool jobs_sync(struct dir_accounts *a, bool is_urgent);
void jobs_fini(struct dir_accounts *a);

#endif
