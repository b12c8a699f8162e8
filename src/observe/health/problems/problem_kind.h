/* problem_kind.h - the table of all kinds of problems that the status can report. Pure.
 *
 * A row in one of the files problems_*.inc has this form:
 *
 *   PROBLEM(NAME, SEVERITIES, EFFECTS, TITLE, END_TITLE, MEANING, optional fields of struct problem_kind)
 *
 * It defines PROBLEM_NAME, which a judge needs to report the problem. NAME is released, and never changes. After an
 * edit, run: docs/reference/generate-problems > docs/reference/problems.md */
#ifndef ROOST_HEALTH_PROBLEM_KIND_H
#define ROOST_HEALTH_PROBLEM_KIND_H

#define PROBLEM_MAX_TITLE 72 /* bytes; a title has at most 60 unless its subject would get fewer than 24 */

enum problem_id {
#define PROBLEM(name, ...) PROBLEM_##name,
#include "problems.inc"
#undef PROBLEM
	PROBLEM_COUNT
};

enum problem_severities { AS_NOTICE = 1, AS_WARNING = 2, AS_CRITICAL = 4 };

/* What a problem means for users and for mail. A set of these is summed up by its worst member of each group. A row
 * must name each effect that cannot be ruled out, because a set without any says that all is served and safe. */
enum problem_effect {
	NO_EFFECT = 0,
	USERS_UNKNOWN = 1 << 0,  /* the service could not be checked */
	USERS_PERHAPS = 1 << 1,  /* some requests would fail, but nothing shows whether anybody makes them */
	USERS_SLOW = 1 << 2,     /* users wait */
	USERS_SOME = 1 << 3,     /* some users, or some of their requests, are not served */
	USERS_UNSERVED = 1 << 4, /* most users of a server or of the site are not served */
	MAIL_DELAYED = 1 << 5,   /* mail may wait, in a queue or at its sender */
	MAIL_UNKNOWN = 1 << 6,   /* nothing shows that all mail is safe */
	MAIL_AT_RISK = 1 << 7,   /* there is a reason to expect that mail is lost or bounced */
};

/* What a problem's subject must have to do with a host, for the problem to be a part of that host's outage. */
enum outage_subject {
	OUTAGE_NONE,
	OUTAGE_HOST,             /* it is the host */
	OUTAGE_DAEMON,           /* it is a daemon on the host */
	OUTAGE_DIRECTORY,        /* the host has the only mupdate server */
	OUTAGE_BACKUP_COPY,      /* any subject, if the host has backups */
	OUTAGE_COPIED_QUEUE,     /* any subject, if one of the host's servers has no second copy */
	OUTAGE_BACKED_UP_SERVER, /* it is a server that depends on the host for its backups */
	OUTAGE_TRAINING_SERVER,  /* it is a server whose lessons wait for the host's spam filter */
};

struct problem_kind {
	const char *name;
	unsigned severities; /* enum problem_severities: those that it can have */
	unsigned effects;    /* enum problem_effect */
	/* "{}" stands for the subject, and "{1}" and "{2}" for its parts between slashes. */
	const char *title, *end_title;
	const char *meaning; /* in Markdown, with links relative to docs/reference/ */

	unsigned if_critical; /* further effects of a critical problem */
	bool is_measured;     /* it reports what users get, whatever the cause */
	/* Only a warning is a part of an outage (health_outages.c). */
	enum outage_subject begins_outage_of;
	enum outage_subject symptom_of;        /* the absent host's problem replaces it */
	enum outage_subject likely_symptom_of; /* it may have another cause too, so it remains as a notice */
	enum outage_subject recovery_of;       /* it is shown, but the alerts count it as the same outage */
};

struct problem_text {
	char text[PROBLEM_MAX_TITLE + 1];
};

const struct problem_kind *problem_kind(enum problem_id id);

/* The following functions take the kind by its name, which may have come from another release. For an unknown one,
 * they use a row with the name "", general titles and unknown effects. None returns NULL. */

const struct problem_kind *problem_kind_named(const char *kind);
/* "Host mx2 is down". A long subject is cut, and control characters are replaced. */
struct problem_text problem_title(const char *kind, const char *subject);
/* "Host mx2 is back". It is true only if the problem was solved, and not if a worse one has replaced it or its subject
 * was removed. */
struct problem_text problem_end_title(const char *kind, const char *subject);
/* A title that is in no row. PATTERN has the form of theirs. */
struct problem_text problem_fill_title(const char *pattern, const char *subject);
/* The place in the manual, relative to docs/: "reference/problems.md#host_down". */
struct problem_text problem_page(const char *kind);

/* Sums up a set of enum problem_effect: "Users are served, and no mail is lost." */
struct problem_sentence {
	char text[128];
} problem_effect_sentence(unsigned effects);

#endif
