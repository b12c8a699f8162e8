/* health.h - the one judgement of a murder: facts go in, problems come out, the worst first. Pure.
 *
 * The facts are a roster (peer/roster.h):
 *
 *   {"daemons": [{"kind", "server", "name", "at", "up", "self", "expected"}],
 *    "servers": [{"name", "epoch", "master", "in_sync"}], "mupdate_server", "awaited", "disconnected"}
 *
 * A daemon that was asked has either "status", its /status.json, with "heard", the asker's clock at that moment; or
 * "silence", why there is none. Any fact may be missing or of another type: what is not known raises no alarm.
 *
 * Each problem has a row in the table of problem_kind.h. For a problem P of the report H, a display or an alert uses:
 *
 *   problem_title(p->kind, p->subject).text       Host mx2 is down
 *   problem_end_title(p->kind, p->subject).text   Host mx2 is back
 *   problem_page(p->kind).text                    reference/problems.md#host_down
 *   p->text, p->advice                            the details, and the next step
 *   problem_effect_sentence(h->effects).text      Users are served, and no mail is lost.
 *
 * These need only the kind and the subject, so they also work for a problem that was stored or has arrived as JSON,
 * even if its kind is unknown. health_report_json() has them as "title", "end_title" and "page" of each problem, and
 * as "title" and "effect" of the report. */
#ifndef ROOST_HEALTH_H
#define ROOST_HEALTH_H

#include "arena.h"
#include "json_get.h"
#include "problem_kind.h"

enum health_severity {
	HEALTH_OK,
	HEALTH_NOTICE,   /* worth knowing */
	HEALTH_WARNING,  /* mail flows, but one more failure or some time would stop it */
	HEALTH_CRITICAL, /* users or mail are affected */
};

enum health_role { HEALTH_MEMBER, HEALTH_FRONTEND, HEALTH_MUPDATE };
enum health_life { HEALTH_UNKNOWN, HEALTH_UP, HEALTH_DOWN };

/* In all structs texts are never NULL unless that is said, and hold no control characters. */
struct health_problem {
	enum health_severity severity;
	const char *kind, *subject; /* together they are unique */
	const char *text, *advice;
	/* An earlier problem of the same severity already states its cause and its advice. The text for people leaves
	 * it out, or has only its title if it is a further effect. */
	bool repeats;
};

enum health_host_state {
	HEALTH_HOST_UNKNOWN,
	HEALTH_HOST_UP,
	HEALTH_HOST_DOWN,
	HEALTH_HOST_MAINTENANCE,
	HEALTH_HOST_INVITED, /* and has not joined yet */
	HEALTH_HOST_BEHIND,  /* the plan */
};

/* A host of the site's plan. */
struct health_host {
	int64_t id;
	const char *name;
	const char *operand;  /* the name for a command line, or "NAME" if a shell could misread it */
	const char *frontend; /* "": it has none */
	const char *error;    /* why it cannot follow the plan; "" otherwise */
	struct {
		const char *server, *name;
	} * members;
	const char **addresses;
	size_t member_count, address_count;
	bool has_mupdate, has_backups, is_in_maintenance, has_joined, is_behind;
	bool is_rebooting;     /* it has announced a shutdown, which still counts as a maintenance */
	enum health_life life; /* up if any of its daemons is */
	enum health_host_state state;
	bool is_absent;       /* its state explains why its daemons are down */
	bool is_applying;     /* a change of the plan, which explains why its daemons restart */
	bool is_silent;       /* it counts as up, but none of its daemons answers */
	const char *symptoms; /* the texts of the warnings that these two explain; NULL: there are none */
	int64_t lost_s;       /* as of a daemon */
	enum health_severity severity;
};

struct health_daemon {
	enum health_role role;
	struct health_host *host; /* NULL: the plan does not have it, or there is none */
	const char *server, *name;
	const char *at, *admin; /* all addresses (services.h); that of its status, or "" */
	bool is_listed;         /* by the mupdate server; else only a term or a partner names it */
	bool is_joined;         /* connected to the mupdate server; of that one: the asker is */
	bool is_self, is_cyrus, is_remote;
	bool is_expected;              /* the mupdate server may just have restarted, so its absence proves nothing */
	bool is_starting, is_stopping; /* its state is about to change, so its connections are not judged */
	json_t *page;                  /* NULL: it was not asked, or is silent */
	const char *silence;           /* why; "" otherwise */
	bool is_unresolved;            /* the cause is a failed lookup of its name */
	enum health_life life;
	enum health_life cyrus_life; /* by the mupdate server's checks; LIFE stays unknown for Cyrus */
	bool is_sync_known;          /* of a Cyrus member: its pair sends reports */
	int64_t lost_s;              /* for how long the mupdate server has missed it, at least; 0: not known */
	int64_t ahead_s;             /* its clock, against most others */
	enum health_severity severity;
};

struct health_server {
	const char *name, *master, *in_sync;
	int64_t epoch;
	struct health_daemon *members;
	size_t count;
	struct health_daemon *serving; /* NULL: nobody, or Cyrus */
	const char *successor;         /* of a hand-over that has just been granted; NULL: there is none */
	bool is_listed, is_cyrus, is_awaited, is_forgotten;
	bool is_cyrus_down;            /* its master fails the mupdate server's checks */
	bool are_backups_out_of_reach; /* only some members keep them, and each of those is down or has none yet */
	enum health_severity severity;
};

/* All is owned, and lives until health_fini(). */
struct health {
	struct arena arena;
	json_t *facts;
	struct health_problem *problems;           /* the worst first, and effects before causes */
	struct health_server *servers;             /* by name */
	struct health_daemon *daemons;             /* by role, server and name */
	struct health_daemon *frontends, *mupdate; /* among them */
	struct health_host *hosts;                 /* in the order of the plan */
	size_t problem_count, server_count, daemon_count, frontend_count, host_count;
	const json_t *plan;    /* the newest "site_hosts" of any page; NULL: the site has no such records */
	const char *unchecked; /* the text of the first check that could not be made; NULL: there is none */
	bool awaits_probes;    /* a frontend has no outcome for a master yet, so it is worth asking again */
	unsigned effects;      /* enum problem_effect, of all problems, including those that an absent host replaces */
	enum health_severity severity;
};

#define HEALTH_EACH(item, array, count) for (typeof(*(array)) *item = (array); item < (array) + (count); item++)

/* Judge FACTS, of which a reference is kept. */
void health_judge(json_t *facts, struct health *h_r);
void health_fini(struct health *h);
/* Whether P is a measured effect on users, rather than a cause. */
bool health_is_effect(const struct health_problem *p);

/* The rule for certificates alone, for /readyz, which cannot wait for other facts. */
bool health_certificate_is_valid(int64_t not_before, int64_t not_after, int64_t now);
/* Where the status of a roster's DAEMON is, in A. "" unless it is a plain host and port, as it becomes part of URLs. */
const char *health_admin_address(struct arena *a, const json_t *daemon);

/* Like json_get_number(), but cut to 0..2^50, so that sums do not overflow. */
int64_t health_count(const json_t *value);
int64_t health_number(const json_t *object, const char *key);

#endif
