/* judge_users_mail.c - reports the users whose mail is not delivered or not forwarded, although the cluster works. */
#include "health_private.h"

#define LOST_FORWARD_WARNS_S 3600

/* A member that is no longer the master still reports the forwards that it has given up. */
static void judge_lost_forwards(struct health *h, const struct health_daemon *d)
{
	const json_t *one;
	size_t i;

	json_array_foreach (json_object_get(d->page, "lost_forwards"), i, one) {
		const char *user = json_get_text(one, "user"), *why = json_get_text(one, "why");
		const long long count = health_number(one, "count");
		const int64_t age_s = health_number(one, "age_s");
		const char *text = health_say(h, "%lld message%s for %s could not be forwarded, the latest %s ago%s%s",
		                              count, count == 1 ? "" : "s", user, health_duration(h, age_s),
		                              why[0] != '\0' ? ": " : "", why);
		const char *advice =
			"The mail is in the user's mailbox, and is not sent again. Find it with `roost trace --user NAME`, and correct the forwarding address or the relay.";
		const enum health_severity severity = age_s < LOST_FORWARD_WARNS_S ? HEALTH_WARNING : HEALTH_NOTICE;

		if (severity == HEALTH_WARNING)
			h->effects |= USERS_SOME;
		health_add(h, (struct health_finding){ severity, PROBLEM_forward_lost,
		                                       health_say(h, "%s/%s", user, health_name(h, d)), text, advice });
	}
}

/* The limit 0 is the documented way to forbid all redirects, so it is only a notice. */
static void judge_stopped_forwarding(struct health *h, struct health_server *s)
{
	const json_t *stopped = json_object_get(s->serving->page, "stopped_forwarding");
	const json_t *names = json_object_get(stopped, "names");
	const long long count = health_number(stopped, "count"), limit = health_number(stopped, "limit");

	if (count == 0)
		return;
	if (limit > 0)
		h->effects |= USERS_SOME;
	health_blame_server(
		h, s, limit > 0 ? HEALTH_WARNING : HEALTH_NOTICE, PROBLEM_forwarding_stopped,
		health_say(h,
	                   "The mail of %lld user%s on %s is not forwarded, because the limit on addresses is %lld: %s",
	                   count, count == 1 ? "" : "s", s->name, limit, health_join_names(h, names, false)),
		"Their mail is kept. Raise sieve_max_redirects and keep sieve_max_actions above it, or remove addresses with `roost user forward`.");
}

static void judge_hidden_mail(struct health *h, const struct health_server *s)
{
	const json_t *hidden = json_object_get(s->serving->page, "hidden_mail");
	const json_t *names = json_object_get(hidden, "names");
	const long long count = health_number(hidden, "count");
	const char *text;

	if (count == 0)
		return;
	text = health_say(h, "%lld unswitched user%s on %s cannot see mail that Roost has received for them: %s", count,
	                  count == 1 ? "" : "s", s->name, health_join_names(h, names, false));
	health_add(
		h,
		(struct health_finding){
			HEALTH_WARNING, PROBLEM_mail_hidden, s->name, text,
			"`roost user list --hidden-mail` names all. Switch them with `roost import --switch`, or move that mail to the old server. If they already work in Roost, run `roost user switch NAME` or `roost user switch --all`." });
}

static void judge_waiting_mailboxes(struct health *h, struct health_daemon *f)
{
	const json_t *waiting = json_object_get(f->page, "waiting_mailboxes");
	const json_t *longest = json_object_get(waiting, "longest"), *one;
	const long long unnamed = health_number(waiting, "count") - (long long)json_array_size(longest);
	const char *advice =
		"MTAs usually bounce mail after five days. Make room in a full mailbox, or raise its quota with `roost quota set`. Create a missing mailbox, or remove it from its alias.";
	size_t i;

	json_array_foreach (longest, i, one) {
		const char *name = json_get_text(one, "name"), *reply = json_get_text(one, "reply");
		const char *text = health_say(h, "Mail for %s has been deferred for %s%s%s", name,
		                              health_duration(h, health_number(one, "waited_s")),
		                              reply[0] != '\0' ? ": " : "", reply);

		health_add(h, (struct health_finding){ HEALTH_WARNING, PROBLEM_mailbox_deferring, name, text, advice });
	}
	if (unnamed > 0)
		health_blame(
			h, f, HEALTH_WARNING, PROBLEM_mailboxes_deferring,
			health_say(h, "%s has deferred mail for hours for %lld mailbox%s that the status does not name",
		                   health_name(h, f), unnamed, unnamed == 1 ? "" : "es"),
			"MTAs usually bounce mail after five days. See the recipients and the reasons with `roost queue list`, or with mailq at the MTA.");
}

void judge_users_mail(struct health *h)
{
	HEALTH_EACH (f, h->frontends, h->frontend_count)
		judge_waiting_mailboxes(h, f);
	HEALTH_EACH (d, h->daemons, h->daemon_count)
		judge_lost_forwards(h, d);
	HEALTH_EACH (s, h->servers, h->server_count) {
		if (s->serving == NULL)
			continue;
		judge_stopped_forwarding(h, s);
		judge_hidden_mail(h, s);
	}
}
