/* judge_slow_members.c - reports the members that their master has found slow or flapping. */
#include <string.h>

#include "health_private.h"

static const struct {
	const char *cause, *symptom, *advice;
} slow_causes[] = {
	{ "disk", "a sync of its disk takes", "Check its disks, and what else uses them." },
	{ "pauses", "its process pauses for", "Check its host for a lack of processor time or memory." },
	{ "network", "the network to its partners adds", "Check the network between the members, at both ends." },
};

/* The followers have a copy of the verdicts, which helps when a slow master's page does not arrive. */
static const json_t *slow_member_record(const struct health_server *s, const char *name)
{
	const json_t *page = s->serving != NULL ? s->serving->page : NULL;

	HEALTH_EACH (m, s->members, s->count) {
		if (page == NULL && bytes_has_word(bytes_of(s->in_sync), bytes_of(m->name)))
			page = m->page;
	}
	return json_object_get(json_object_get(page, "slow_members"), name);
}

bool health_is_kept_out(const struct health_server *s, const struct health_daemon *m)
{
	return json_get_flag(slow_member_record(s, m->name), "kept_out");
}

static const char *slow_member_effect(struct health *h, const struct health_server *s, const struct health_daemon *m)
{
	const long long protected_s = health_number(slow_member_record(s, m->name), "protected_ms") / 1000;

	if (protected_s > 0 && bytes_has_word(bytes_of(s->in_sync), bytes_of(m->name)))
		return health_say(h, "it stays for another %lld s, because an operator has promoted it", protected_s);
	if (strcmp(s->master, m->name) == 0)
		return "it is still the master";
	if (bytes_has_word(bytes_of(s->in_sync), bytes_of(m->name)))
		return "it is still in the in-sync set";
	if (s->serving != NULL && health_holds_new_mail(s->serving->page, m->name))
		return "changes still wait for it";
	return strchr(s->in_sync, ' ') != NULL ? "changes do not wait for it"
	                                       : "changes do not wait for it, and have no second copy";
}

void judge_slow_member(struct health *h, const struct health_server *s, struct health_daemon *m)
{
	const json_t *record = slow_member_record(s, m->name);

	if (record == NULL || m->life == HEALTH_DOWN)
		return;
	for (size_t i = 0; i < sizeof(slow_causes) / sizeof(slow_causes[0]); i++) {
		if (strcmp(json_get_text(record, "cause"), slow_causes[i].cause) == 0)
			health_blame(h, m, HEALTH_WARNING, PROBLEM_member_slow,
			             health_say(h, "%s: %s is slow: %s %lld ms; %s", s->name, m->name,
			                        slow_causes[i].symptom, (long long)health_number(record, "delay_ms"),
			                        slow_member_effect(h, s, m)),
			             slow_causes[i].advice);
	}
	if (json_get_flag(record, "flapping"))
		health_blame(
			h, m, HEALTH_WARNING, PROBLEM_member_flapping,
			health_say(h, "%s: %s has dropped out at least %lld times recently; %s", s->name, m->name,
		                   (long long)health_number(record, "drops"), slow_member_effect(h, s, m)),
			"Check its host for freezes, its network and its disks. Each drop delays the server's changes.");
}
