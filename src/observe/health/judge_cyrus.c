/* judge_cyrus.c - reports what the mupdate server has found out about Cyrus backends (dir_cyrus.c). */
#include <string.h>

#include "health_private.h"

#define CHECK_CYRUS "Check its host, and there: systemctl status cyrus-imapd."
#define CHECK_KEEPALIVED "Read its log there: journalctl -u keepalived -t cyrus-member"

struct cyrus_facts {
	const char *name;
	const json_t *page;
};

static bool has_cyrus_state(const json_t *member, const char *state)
{
	return strcmp(json_get_text(member, "state"), state) == 0;
}

static bool acts_as(const json_t *member, const char *role)
{
	return strcmp(json_get_text(member, "acts_as"), role) == 0;
}

static json_t *cyrus_members(const struct health *h, const char *server)
{
	return json_object_get(json_object_get(h->mupdate->page, "cyrus"), server);
}

/* Whether any member has reported. The others are then expected to. */
static bool is_automatic_pair(json_t *members)
{
	const char *name;
	json_t *member;

	json_object_foreach (members, name, member) {
		if (json_get_flag(member, "has_reported"))
			return true;
	}
	return false;
}

void health_read_cyrus_member(const struct health *h, struct health_daemon *d)
{
	json_t *members = cyrus_members(h, d->server);
	const json_t *member = json_object_get(members, d->name);

	if (has_cyrus_state(member, "up"))
		d->cyrus_life = HEALTH_UP;
	else if (has_cyrus_state(member, "down"))
		d->cyrus_life = HEALTH_DOWN;
	d->is_sync_known = is_automatic_pair(members);
}

static void blame_cyrus_member(struct health *h, struct health_server *s, const char *name, struct health_finding f)
{
	HEALTH_EACH (m, s->members, s->count) {
		if (strcmp(m->name, name) == 0) {
			health_blame(h, m, f.severity, f.kind, f.text, f.advice);
			return;
		}
	}
	health_blame_server(h, s, f.severity, f.kind, f.text, f.advice);
}

static void warn_of_cyrus_member(struct health *h, struct health_server *s, const char *name, enum problem_id kind,
                                 const char *state, const char *advice)
{
	const char *text = health_say(h, "%s: %s %s", s->name, name, state);

	blame_cyrus_member(h, s, name,
	                   (struct health_finding){
				   .severity = HEALTH_WARNING, .kind = kind, .text = text, .advice = advice });
}

static void judge_cyrus_check(struct health *h, struct health_server *s, struct cyrus_facts m)
{
	const char *text = health_say(h, "Whether Cyrus runs on %s is not known", m.name);
	const char *advice = "Ask again in a few seconds.";

	if (has_cyrus_state(m.page, "up") || has_cyrus_state(m.page, "down"))
		return;
	if (has_cyrus_state(m.page, "no_address"))
		advice = health_say(h, "Add its address to members-%s in the mupdate server's configuration.", s->name);
	if (has_cyrus_state(m.page, "not_checked"))
		advice = "Set cyrus_check_port, and let the mupdate server reach that port.";
	health_add(h, (struct health_finding){ .severity = HEALTH_NOTICE,
	                                       .kind = PROBLEM_cyrus_unchecked,
	                                       .subject = health_say(h, "%s/%s", s->name, m.name),
	                                       .text = text,
	                                       .advice = advice });
	if (h->unchecked == NULL)
		h->unchecked = text;
}

static const char *advice_without_cyrus_master(struct health *h, const struct health_server *s, json_t *members)
{
	const char *name;
	json_t *member;

	json_object_foreach (members, name, member) {
		if (!has_cyrus_state(member, "up"))
			continue;
		if (!is_automatic_pair(members))
			return health_say(h, CHECK_CYRUS
			                  " This pair does not fail over automatically: see keep-cyrus.md.");
		if (acts_as(member, "replica") && bytes_has_word(bytes_of(s->in_sync), bytes_of(name)))
			return health_say(h, "%s takes over within 30 s. " CHECK_CYRUS, name);
		return health_say(h, CHECK_CYRUS " %s may lack mail. To serve without that: roost promote %s %s", name,
		                  s->name, name);
	}
	return CHECK_CYRUS " If it runs, let the mupdate server reach its IMAP port.";
}

static void judge_cyrus_master(struct health *h, struct health_server *s, json_t *members, struct cyrus_facts m)
{
	if (has_cyrus_state(m.page, "down")) {
		s->is_cyrus_down = true;
		if (json_object_size(members) > 1)
			h->effects |= MAIL_UNKNOWN;
		health_blame_server(h, s, HEALTH_CRITICAL, PROBLEM_no_master,
		                    health_say(h, "%s has no master that serves: Cyrus on %s does not answer (%s)",
		                               s->name, m.name, json_get_text(m.page, "failure")),
		                    advice_without_cyrus_master(h, s, members));
	} else if (is_automatic_pair(members) && !acts_as(m.page, "master")) {
		warn_of_cyrus_member(h, s, m.name, PROBLEM_cyrus_member_silent,
		                     "is the master, but does not report that it has the server's address",
		                     CHECK_KEEPALIVED);
	}
}

static void judge_cyrus_sync(struct health *h, struct health_server *s, const json_t *master, struct cyrus_facts m)
{
	const char *copy = json_get_text(m.page, "copy");
	const char *state, *advice;

	if (bytes_has_word(bytes_of(s->in_sync), bytes_of(m.name)) || !acts_as(master, "master"))
		return;
	if (copy[0] == '\0') {
		h->effects |= MAIL_DELAYED;
		state = "is saving the mail that only it has";
		advice = CHECK_KEEPALIVED;
	} else if (strcmp(copy, json_get_text(master, "copy")) != 0) {
		state = "is being compared with its master";
		advice =
			"That takes as long as sync_client -A. The master's log shows a failure: journalctl -t cyrus-member";
	} else {
		state = health_say(h, "is %s behind its master",
		                   health_duration(h, health_number(master, "backlog_s")));
		advice = "If that grows, read the messages of sync_client in the master's log.";
	}
	warn_of_cyrus_member(h, s, m.name, PROBLEM_member_behind, health_say(h, "%s, and cannot take over", state),
	                     advice);
}

static void judge_cyrus_replica(struct health *h, struct health_server *s, json_t *members, struct cyrus_facts m)
{
	if (has_cyrus_state(m.page, "down")) {
		/* If it was the master, it may have mail that it has not replicated. */
		h->effects |= MAIL_UNKNOWN;
		warn_of_cyrus_member(h, s, m.name, PROBLEM_member_down,
		                     health_say(h, "does not answer (%s)", json_get_text(m.page, "failure")),
		                     CHECK_CYRUS);
	} else if (!is_automatic_pair(members)) {
		return;
	} else if (!acts_as(m.page, "replica")) {
		warn_of_cyrus_member(h, s, m.name, PROBLEM_cyrus_member_silent,
		                     "does not report as a replica, and cannot take over", CHECK_KEEPALIVED);
	} else {
		judge_cyrus_sync(h, s, json_object_get(members, s->master), m);
	}
}

void judge_cyrus(struct health *h)
{
	HEALTH_EACH (s, h->servers, h->server_count) {
		json_t *members = cyrus_members(h, s->name);
		const char *name;
		json_t *page;

		json_object_foreach (members, name, page) {
			const struct cyrus_facts m = { health_say(h, "%s", name), page };

			judge_cyrus_check(h, s, m);
			if (json_get_flag(page, "master"))
				judge_cyrus_master(h, s, members, m);
			else
				judge_cyrus_replica(h, s, members, m);
		}
	}
}
