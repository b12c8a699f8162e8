/* outcomes_private.h - the table, for the files of this folder. */
#ifndef ROOST_FRONTEND_OUTCOMES_PRIVATE_H
#define ROOST_FRONTEND_OUTCOMES_PRIVATE_H

#include "complaint_line.h"
#include "fe_knock.h"
#include "outcome_trend.h"
#include "outcomes.h"

#define PROBED_KINDS 2
/* A probe that has failed or hung for this long counts. */
#define PROBE_LASTING_MS 3000

struct probe_state {
	uint64_t began_ms;   /* of the running one; 0: there is none */
	uint64_t ended_ms;   /* 0: none has ended in this term */
	uint64_t failing_ms; /* when the first of the failed ones began; 0: the last one has succeeded */
	uint64_t failed_ms;  /* when one has last failed */
	uint64_t shed_ms;    /* when a limit has last refused one */
	uint64_t asked_ms;   /* when it was last wanted */
	bool was_slow;       /* the last one has failed only after a wait */
	bool was_refused;    /* one of the failed ones has found the frontend's account rejected */
	bool is_wanted;
	char why[OUTCOME_WHY_SIZE];
};

struct table_row {
	struct shared_outcomes shared;
	/* The present or last trouble, which continues across a failover that does not help. */
	uint64_t since_ms, seen_ms;
	struct outcome_trend trend; /* only for the status */
};

struct partner_check {
	char member[LOCATIONS_SERVER_MAX]; /* empty: none is being checked */
	size_t turn;
	uint64_t began_ms;
	uint64_t silent_ms;  /* for how long this check has found the member silent */
	struct map silences; /* the sum of that for the failed checks of this trouble, by member */
	uint64_t trusted_ms; /* from when the member may be named; 0: it has not greeted yet */
	struct fe_knock knocks[TRAFFIC_KINDS];
};

struct server_outcomes {
	struct outcomes *owner;
	char name[LOCATIONS_SERVER_MAX];
	atomic_bool is_doubted;
	struct table_row *rows[TRAFFIC_KINDS]; /* NULL: unused so far */
	struct probe_state probes[PROBED_KINDS];
	bool exists;
	uint64_t trial_ms; /* when a delivery was last let through although it was hopeless */
	uint64_t term_ms;  /* when the term began, as far as this process knows */
	uint64_t step_ms;  /* when a late login or probe has last advanced in this term, or 0 */
	bool has_changed;  /* it is not the first one */
	bool has_trouble;  /* it is reviewed frequently; only the home loop writes this */

	/* Only the home loop uses these. */
	uint64_t doubted_ms;
	struct partner_check partner;
	uint64_t voting_ms; /* since when it complains or abstains; 0: it does neither */
	enum complaint_stance stance;
	uint64_t objected_ms;
	struct {
		uint64_t at_ms, since_ms, kinds;
	} received; /* the last complaint of any frontend */
};

struct outcomes {
	struct frontend *fe;
	const struct outcomes_hooks *hooks;
	struct timer *timer;
	atomic_bool is_cut_off;
	atomic_bool has_trouble; /* false: no server can be hopeless */
	atomic_uint silent_loops;

	/* Guards the rest and the servers. It is taken before a row's lock, and before that of the locations. */
	pthread_mutex_t lock;
	struct map servers; /* struct server_outcomes by its name in lower case */
	struct table_row *logins;
	uint64_t asked_ms;    /* when a question for the status has last caused a probe */
	uint64_t reviewed_ms; /* when the home loop has last reviewed the servers */
	uint64_t pinged_ms;   /* when the loops were last asked for a sign of life */
	uint64_t isolated_ms; /* since when no server has been reached, or 0 */
	bool is_running;
};

/* A row's requests and probes together. */
struct row_verdict {
	struct outcome_verdict v;
	bool is_known, is_overloaded, is_hopeless;
	bool is_shedding; /* the overload is a limit that refuses probes, and not only late answers */
	bool probe_fails, probe_fails_quickly;
	char why[OUTCOME_WHY_SIZE];
};

/* All of these need the lock. */

/* outcomes.c */
struct server_outcomes *outcomes_server(struct outcomes *o, struct bytes name);
struct row_verdict outcomes_judge(struct server_outcomes *s, enum traffic_kind kind, uint64_t now_ms);
struct row_verdict outcomes_judge_logins(struct outcomes *o, uint64_t now_ms);
void outcomes_reset_row(struct table_row *row);
bool outcomes_is_probed(const struct outcomes *o, enum traffic_kind kind);
bool outcomes_has_hung_loop(const struct outcomes *o, uint64_t now_ms);
/* Whether the last probe's failure may only show that the term had not begun yet. */
bool outcomes_probe_was_early(const struct server_outcomes *s, enum traffic_kind kind);

/* outcomes_probe.c, without the lock: the on_trouble() of a struct server_outcomes. */
void outcomes_doubt_server(void *server);

/* outcomes_complaint.c, on the home loop. The first returns whether it has to be called again soon. */
bool outcomes_consider_complaint(struct server_outcomes *s, uint64_t now_ms);
void outcomes_end_complaint(struct server_outcomes *s);

#endif
