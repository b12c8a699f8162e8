/* judge_crashes.c - reports recent crashes with their suspects, and why members have exited. Most daemons report the
 * same list, so any that answers is enough. */
#include "judge_crashes.h"

#include <string.h>

#include "health_private.h"
#include "released_texts.h"

#define CRASH_WARNS_S 3600

static const char *describe_suspect(struct health *h, const json_t *s)
{
	const char *what = json_get_text(s, "what"), *user = json_get_text(s, "user");

	return health_say(h, "%s%s%s%s%s", json_get_text(s, "kind"), what[0] != '\0' ? " " : "", what,
	                  user[0] != '\0' ? " of user " : "", user);
}

/* A frontend of an earlier release holds nothing, and neither does one without a working queue service. */
static bool do_all_frontends_hold(const struct health *h)
{
	size_t holding = 0;

	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		if (json_get_flag(json_object_get(f->page, "queue"), "holds_left_out"))
			holding++;
		else if (f->life != HEALTH_DOWN)
			return false;
	}
	return holding > 0;
}

/* ADVICE, with the fate of the deferred message. */
static const char *advise_on_delivery(struct health *h, const char *advice)
{
	if (do_all_frontends_hold(h))
		return health_say(
			h,
			"The hosts' Postfix holds the message, but any other MTA will bounce it. %s. Then find it with `roost queue list --state held`, and run: roost queue release ID",
			advice);
	h->effects |= MAIL_AT_RISK;
	return health_say(h, "The MTA bounces the message when its queue lifetime ends, unless it is on hold there. %s",
	                  advice);
}

static void judge_suspect(struct health *h, const json_t *s, int64_t now)
{
	const char *id = json_get_text(s, "id"), *daemon = json_get_text(s, "daemon");
	const int64_t age_s = now > health_number(s, "time") ? now - health_number(s, "time") : 0;
	const long long count = health_number(s, "crashes");
	const char *retry = id[0] == '\0' || json_get_flag(s, "local") ? "--all" : id;
	const char *last = health_say(h, "%s crashed %s ago (%s%s)", daemon, health_duration(h, age_s),
	                              json_get_text(s, "cause"),
	                              count > 1 ? health_say(h, ", %lld crashes in all", count) : "");
	struct health_finding p = { HEALTH_WARNING, PROBLEM_daemon_crashed,
		                    health_say(h, "%s", id[0] != '\0' ? id : daemon), last, "" };

	if (json_get_flag(s, "left_out")) {
		p.kind = PROBLEM_input_left_out;
		p.text = health_say(h, "The %s is left out: %s", describe_suspect(h, s), last);
		p.advice = health_say(h, "Report this bug. When it is fixed, run: roost crash retry %s", retry);
		if (strcmp(json_get_text(s, "kind"), "delivery") == 0)
			p.advice = advise_on_delivery(h, p.advice);
	} else {
		const bool was_signalled = released_text_is(bytes_of(json_get_text(s, "cause")),
		                                            RELEASED_SIGNAL_FROM_OUTSIDE);

		p.severity = age_s < CRASH_WARNS_S ? HEALTH_WARNING : HEALTH_NOTICE;
		if (id[0] != '\0')
			p.text = health_say(h, "%s in the %s", last, describe_suspect(h, s));
		p.advice = health_say(h, "Read its log, and %s. To dismiss this, run: roost crash retry %s",
		                      was_signalled ? "find out whether systemd's watchdog or a person sent the signal"
		                                    : "report the bug",
		                      retry);
	}
	health_add(h, p);
}

static void judge_exit_of(struct health *h, struct health_daemon *m, const json_t *exits)
{
	const char *why = json_get_text(json_object_get(exits, m->name), "why");
	struct health_problem *down;

	if (m->role != HEALTH_MEMBER || m->life != HEALTH_DOWN || why[0] == '\0')
		return;
	down = health_find(h, PROBLEM_member_down, health_name(h, m));
	if (down != NULL)
		down->advice = "A restart will not help until the cause of its exit is removed.";
	health_blame(h, m, HEALTH_WARNING, PROBLEM_member_exited, health_say(h, "%s has exited: %s", m->name, why),
	             health_say(h, "Correct this on %s, and then start it.", health_host(h, m)));
}

void judge_crashes(struct health *h)
{
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		const json_t *suspects = json_object_get(d->page, "crashes"),
			     *exits = json_object_get(d->page, "exits");

		for (size_t i = 0; i < json_array_size(suspects); i++)
			judge_suspect(h, json_array_get(suspects, i), health_number(d->page, "time"));
		for (size_t i = 0; exits != NULL && i < h->daemon_count; i++)
			judge_exit_of(h, &h->daemons[i], exits);
	}
}
