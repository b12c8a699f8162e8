/* judge_outcomes.c - reports the users who are not served, or are served slowly, from the frontends' tables of
 * outcomes. Each server, and the logins, get at most one problem. It runs last, so that it can name a known cause. */
#include <string.h>

#include "health_private.h"

#define RELIEF_WARNED_S 1800 /* long enough for an alert */
#define RELIEF_REPORTED_S 86400

/* The worst comes first. */
static const struct outcome_rule {
	const char *state;
	enum health_severity severity;
	bool is_delay;
	enum problem_id kind;
	const char *who, *verb;
	enum problem_id login_kind;
	const char *login_text;
} outcome_rules[] = {
	{ "failing", HEALTH_CRITICAL, false, PROBLEM_users_not_served, "The users", "have not been served",
	  PROBLEM_logins_failing, "Logins have been failing" },
	{ "partial", HEALTH_WARNING, false, PROBLEM_some_users_not_served, "Some users", "have not been served",
	  PROBLEM_some_logins_failing, "Some logins have been failing" },
	{ "slow", HEALTH_WARNING, true, PROBLEM_service_slow, "The users", "have been served slowly",
	  PROBLEM_logins_slow, "Logins have been slow" },
};

enum { EXPLAINS_FAILURES = 1, EXPLAINS_DELAYS = 2, EXPLAINS_LOGINS = 4, OF_ANY_COPY = 8, OF_ANY_SUBJECT = 16 };

/* The likeliest comes first. This list only chooses the explanation; an effect is reported without one too. */
static const struct known_cause {
	enum problem_id kind;
	unsigned traits;
} known_causes[] = {
	{ PROBLEM_no_master, EXPLAINS_FAILURES | EXPLAINS_DELAYS },
	{ PROBLEM_members_awaited, EXPLAINS_FAILURES },
	{ PROBLEM_login_process_down, EXPLAINS_FAILURES | EXPLAINS_LOGINS },
	{ PROBLEM_certificate_invalid, EXPLAINS_FAILURES },
	{ PROBLEM_ticket_key_differs, EXPLAINS_FAILURES },
	{ PROBLEM_frontend_isolated, EXPLAINS_FAILURES },
	{ PROBLEM_store_failed, EXPLAINS_FAILURES },
	{ PROBLEM_no_room, EXPLAINS_FAILURES },
	{ PROBLEM_too_few_copies, EXPLAINS_FAILURES },
	{ PROBLEM_connections_full, EXPLAINS_FAILURES },
	{ PROBLEM_naming_differs, EXPLAINS_FAILURES | EXPLAINS_LOGINS | OF_ANY_SUBJECT },
	{ PROBLEM_archive_unavailable, EXPLAINS_FAILURES | EXPLAINS_DELAYS },
	{ PROBLEM_member_slow, EXPLAINS_FAILURES | EXPLAINS_DELAYS | OF_ANY_COPY },
	{ PROBLEM_lookup_failed, EXPLAINS_LOGINS },
	{ PROBLEM_accounts_outdated, EXPLAINS_LOGINS },
	{ PROBLEM_login_process_cut_off, EXPLAINS_LOGINS },
};

/* The sum of the frontends' rows that have one state. */
struct user_effect {
	const struct outcome_rule *rule;
	struct health_server *server; /* NULL: it concerns logins */
	const char *frontends, *services, *why;
	int64_t since_s, users, mean_ms; /* the highest: a user may be in several rows */
	struct health_requests requests;
	bool is_refusing, is_recurring, probe_fails;
};

/* LIST has names between commas and slashes, like a problem's subject. */
static bool lists_name(const char *list, const char *name)
{
	for (size_t n; *list != '\0'; list += n + (list[n] != '\0')) {
		n = strcspn(list, ", /");
		if (n > 0 && bytes_equal_str(bytes_make(list, n), name))
			return true;
	}
	return false;
}

static const char *service_title(const char *service)
{
	static const char *const titles[][2] = { { "imap", "IMAP" },
		                                 { "lmtp", "deliveries" },
		                                 { "pop3", "POP3" },
		                                 { "sieve", "ManageSieve" },
		                                 { "http", "HTTP" } };

	for (size_t i = 0; i < sizeof(titles) / sizeof(titles[0]); i++) {
		if (strcmp(titles[i][0], service) == 0)
			return titles[i][1];
	}
	return service;
}

static bool has_outcome(const json_t *row, const struct health_server *s, const char *state)
{
	return strcasecmp(json_get_text(row, "server"), s != NULL ? s->name : "") == 0 &&
	       strcmp(json_get_text(row, "state"), state) == 0;
}

/* On a quiet site, one user can be most of those who make requests. That says little about the others, unless the
 * probes fail too. For logins, a user is an address, which many may share. */
static bool affects_only_one_user(const json_t *page, const json_t *row, const struct health_server *s)
{
	const json_t *reach = s != NULL ? json_object_get(json_object_get(page, "reaches"), s->name) : NULL;

	if (s == NULL || health_number(row, "users") != 1)
		return false;
	if (json_get_flag(row, "probe_fails"))
		return false;
	return !json_is_false(json_object_get(reach, "ok")); /* 0.5.0 reports only this about its probes */
}

static bool belongs_to_effect(const struct user_effect *e, const json_t *page, const json_t *row)
{
	if (has_outcome(row, e->server, "failing") && affects_only_one_user(page, row, e->server))
		return e->rule->kind == PROBLEM_some_users_not_served;
	return has_outcome(row, e->server, e->rule->state);
}

static void keep_highest(int64_t *highest, const json_t *row, const char *key)
{
	if (health_number(row, key) > *highest)
		*highest = health_number(row, key);
}

/* Returns whether PAGE has a row for E. Its requests are added to SUM. */
static bool add_outcome_rows(struct health *h, struct user_effect *e, const json_t *page, struct health_requests *sum)
{
	bool is_affected = false;
	const json_t *row;
	size_t i;

	json_array_foreach (json_object_get(page, "outcomes"), i, row) {
		const char *service = service_title(json_get_text(row, "service"));

		if (!belongs_to_effect(e, page, row))
			continue;
		is_affected = true;
		if (!lists_name(e->services, service))
			e->services = health_join(h, e->services, service);
		if (e->why[0] == '\0')
			e->why = json_get_text(row, "why");
		keep_highest(&e->since_s, row, "since_s");
		keep_highest(&e->users, row, "users");
		keep_highest(&e->mean_ms, row, "mean_ms");
		health_add_requests(sum, row);
		e->is_refusing |= json_get_flag(row, "refusing");
		e->probe_fails |= json_get_flag(row, "probe_fails");
		e->is_recurring |= json_get_flag(row, "recurring");
	}
	return is_affected;
}

/* Only the login process sees the checks that hang there, but the frontend counts all requests. */
static void add_frontend_outcomes(struct health *h, struct user_effect *e, struct health_daemon *f)
{
	struct health_requests ignored = { 0 };

	if (!add_outcome_rows(h, e, f->page, &e->requests) &&
	    (e->server != NULL || !add_outcome_rows(h, e, json_object_get(f->page, "login_process"), &ignored)))
		return;
	e->frontends = health_join(h, e->frontends, f->name);
	if (e->server == NULL)
		health_raise(&f->severity, e->rule->severity);
}

static bool is_on_path(struct health *h, const struct user_effect *e, const char *subject, unsigned traits)
{
	const struct health_server *s = e->server;

	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		if (lists_name(e->frontends, f->name) && lists_name(subject, f->name))
			return true;
	}
	if (s == NULL)
		return false;
	HEALTH_EACH (m, s->members, s->count) {
		const char *name = health_name(h, m);

		if (lists_name((traits & OF_ANY_COPY) != 0 ? s->in_sync : s->master, m->name) &&
		    (strcmp(subject, name) == 0 || lists_name(subject, name)))
			return true;
	}
	return strcmp(subject, s->name) == 0;
}

static struct health_problem *likeliest_cause(struct health *h, const struct user_effect *e)
{
	const unsigned wanted = e->server == NULL   ? EXPLAINS_LOGINS
	                        : e->rule->is_delay ? EXPLAINS_DELAYS
	                                            : EXPLAINS_FAILURES;

	HEALTH_EACH (c, known_causes, sizeof(known_causes) / sizeof(known_causes[0])) {
		HEALTH_EACH (p, h->problems, h->problem_count) {
			if ((c->traits & wanted) != 0 && strcmp(p->kind, problem_kind(c->kind)->name) == 0 &&
			    ((c->traits & OF_ANY_SUBJECT) != 0 || is_on_path(h, e, p->subject, c->traits)))
				return p;
		}
	}
	return NULL;
}

static const char *describe_effect(struct health *h, const struct user_effect *e)
{
	const struct health_requests *r = &e->requests;
	const long long count = e->rule->is_delay ? r->late : r->failed + r->unanswered;
	const char *since = health_duration(h, e->since_s), *extent = "";

	if (e->is_recurring)
		since = health_say(h, "%s, on and off", since);
	if (e->users > 0)
		extent = health_say(h, "at least %lld %s%s", (long long)e->users, e->server != NULL ? "user" : "client",
		                    e->users == 1 ? "" : "s");
	if (count > 0)
		extent = health_join(h, extent,
		                     health_say(h, "%lld of %lld requests in the last minute", count,
		                                (long long)r->total));
	if (e->rule->is_delay && e->mean_ms > 0)
		extent = health_join(h, extent,
		                     health_say(h, "mean wait %s", health_latency_text(h, (double)e->mean_ms)));
	if (extent[0] == '\0')
		extent = "found by probes";
	if (e->server == NULL)
		return health_say(h, "%s for %s (at %s; %s)", e->rule->login_text, since, e->frontends, extent);
	return health_say(h, "%s of %s %s for %s (%s through %s; %s)", e->rule->who, e->server->name, e->rule->verb,
	                  since, e->services, e->frontends, extent);
}

static const char *advise_failover(struct health *h, const struct health_server *s)
{
	const char *advice = "";
	int64_t wait_s = 0;

	HEALTH_EACH (m, s->members, s->count) {
		keep_highest(&wait_s, m->page, "relief_wait_s");
		if (m != s->serving && m->life == HEALTH_UP && lists_name(s->in_sync, m->name))
			advice = health_say(h, " If only that host is at fault, run: roost failover %s", s->name);
	}
	if (wait_s == 0)
		return advice;
	return health_say(h, " The role has moved recently, and will not move automatically for %s.%s",
	                  health_duration(h, wait_s), advice);
}

static const char *advise_without_cause(struct health *h, const struct user_effect *e)
{
	const struct health_server *s = e->server;

	if (s == NULL)
		return "Read the logs of the frontend and its login process, and check the source of the accounts.";
	if (s->serving == NULL)
		return health_say(h, "Read the logs of %s, and check the network to it.", s->name);
	if (e->rule->kind == PROBLEM_some_users_not_served && e->users == 1 && !e->probe_fails)
		return health_say(
			h,
			"Only one user is known to be affected, so the cause may be in their mail or mailbox. "
			"The log of %s names the user and the error.",
			s->serving->name);
	return health_say(h, "Read the log of %s, and check its disks, its load and the network from %s.%s",
	                  s->serving->name, e->frontends, advise_failover(h, s));
}

static void report_effect(struct health *h, const struct user_effect *e)
{
	struct health_problem *cause = likeliest_cause(h, e);
	bool repeats = false;
	struct health_finding p = { e->rule->severity, e->rule->login_kind, "murder", describe_effect(h, e),
		                    cause != NULL ? cause->advice : advise_without_cause(h, e) };

	if (cause != NULL)
		p.text = health_say(h, "%s. Likely cause: %s", p.text, cause->text);
	if (e->is_refusing)
		p.advice = health_say(h, "Requests get a temporary error immediately. %s", p.advice);
	if (e->why[0] != '\0' && !e->rule->is_delay)
		p.advice = health_say(h, "The last failure: %s. %s", e->why, p.advice);
	if (e->server != NULL) {
		p.kind = e->rule->kind;
		p.subject = e->server->name;
		health_raise(&e->server->severity, p.severity);
	}
	if (cause != NULL && cause->severity == p.severity) {
		repeats = cause->repeats; /* an earlier effect has the same cause */
		cause->repeats = true;
	}
	health_add(h, p);
	if (repeats)
		health_find(h, p.kind, p.subject)->repeats = true;
}

/* S is NULL for logins. Returns whether users are affected. */
static bool judge_service(struct health *h, struct health_server *s)
{
	HEALTH_EACH (rule, outcome_rules, sizeof(outcome_rules) / sizeof(outcome_rules[0])) {
		struct user_effect e = { .rule = rule, .server = s, .frontends = "", .services = "", .why = "" };

		HEALTH_EACH (f, h->frontends, h->frontend_count)
			add_frontend_outcomes(h, &e, f);
		if (e.frontends[0] != '\0') {
			report_effect(h, &e);
			return true;
		}
	}
	return false;
}

static void judge_unknown_service(struct health *h, const struct health_server *s)
{
	const json_t *row;
	size_t i;

	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		json_array_foreach (json_object_get(f->page, "outcomes"), i, row) {
			if (!has_outcome(row, s, "unknown") || f->is_stopping)
				continue;
			h->awaits_probes = true;
			health_note_unchecked(h, f, PROBLEM_service_unchecked,
			                      health_say(h, "%s does not know yet whether %s serves its users", f->name,
			                                 s->name),
			                      "Ask again in a few seconds.");
		}
	}
}

/* The former master gets no requests, so nothing shows whether its fault is gone. */
static void judge_relief(struct health *h, struct health_server *s)
{
	const json_t *last = s->serving != NULL ? json_object_get(s->serving->page, "last_failover") : NULL;
	const int64_t ago_s = health_number(last, "ago_s");
	const char *former = json_get_text(last, "from");

	if (ago_s >= RELIEF_REPORTED_S)
		return;
	/* The former master's own warning lasts as long as its disk is full. */
	if (strcmp(json_get_text(last, "reason"), "no_room") == 0) {
		health_blame_server(h, s, HEALTH_NOTICE, PROBLEM_master_relieved,
		                    health_say(h, "%s was replaced %s ago because its disk was nearly full", former,
		                               health_duration(h, ago_s)),
		                    health_say(h,
		                               "Make room on the disk of %s, so that it can keep its copy of the mail.",
		                               former));
		return;
	}
	if (!json_get_flag(last, "unserved"))
		return;
	health_blame_server(
		h, s, ago_s < RELIEF_WARNED_S ? HEALTH_WARNING : HEALTH_NOTICE, PROBLEM_master_relieved,
		health_say(h, "%s was replaced %s ago because it did not serve its users, and may still be faulty",
	                   former, health_duration(h, ago_s)),
		health_say(
			h,
			"Look for frontend.server.unserved in a frontend's log, and repair the cause. To try %s again, run: roost failover %s",
			former, s->name));
}

void judge_outcomes(struct health *h)
{
	(void)judge_service(h, NULL);
	HEALTH_EACH (s, h->servers, h->server_count) {
		if (!s->is_forgotten && !judge_service(h, s) && (s->serving != NULL || s->is_cyrus))
			judge_unknown_service(h, s);
		judge_relief(h, s);
	}
}
