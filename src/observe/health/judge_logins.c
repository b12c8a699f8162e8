/* judge_logins.c - judges the frontends' logins and login processes, and whether the backends can read their tickets.
 */
#include "health_private.h"

#define LOGIN_CUT_OFF_S 10

static bool accepts_ticket_key(const struct health_daemon *member, const json_t *key)
{
	const json_t *keys = json_object_get(member->page, "ticket_keys");

	for (size_t i = 0; i < json_array_size(keys); i++) {
		if (json_equal(json_array_get(keys, i), key))
			return json_get_flag(member->page, "accepts_tickets");
	}
	return false;
}

static const json_t *first_ticket_key(const struct health_daemon *d)
{
	return json_array_get(json_object_get(d->page, "ticket_keys"), 0);
}

static void judge_ticket_keys(struct health *h, struct health_daemon *login)
{
	const json_t *key = first_ticket_key(login);
	const char *members = "";

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->role == HEALTH_MEMBER && d->page != NULL && !accepts_ticket_key(d, key))
			members = health_join(h, members, health_name(h, d));
	}
	if (members[0] != '\0')
		health_blame(
			h, login, HEALTH_CRITICAL, PROBLEM_ticket_key_differs,
			health_say(h, "The tickets of %s are not valid at %s", login->name, members),
			"Users cannot open their mail there. Give these daemons the same ticket_key, set frontend_accounts on the backends, and reload them.");
}

/* A frontend compares the masks of passwords from these two, which their first keys make (ticket_key.h). */
static void judge_mask_keys(struct health *h, const struct health_daemon *login)
{
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->role == HEALTH_MUPDATE && d->page != NULL &&
		    !json_equal(first_ticket_key(d), first_ticket_key(login)))
			health_blame(
				h, d, HEALTH_WARNING, PROBLEM_ticket_key_differs,
				health_say(h, "The ticket_key of %s does not begin with that of %s", health_name(h, d),
			                   login->name),
				"After a change of a password, old sessions may last until their tickets are renewed. Give both the same ticket_key, and reload them.");
	}
}

/* Only the account differs from the frontend's, so a server that neither reaches has another problem. */
static void judge_login_account(struct health *h, const struct health_daemon *frontend, struct health_daemon *login)
{
	const char *servers = "", *reason = "", *why;

	HEALTH_EACH (s, h->servers, h->server_count) {
		if (health_reach(frontend, s, &why) != HEALTH_UP || health_reach(login, s, &why) != HEALTH_DOWN)
			continue;
		servers = health_join(h, servers, s->name);
		reason = why;
	}
	if (servers[0] != '\0')
		health_blame(h, login, HEALTH_WARNING, PROBLEM_login_process_refused,
		             health_say(h, "%s cannot log in at %s", login->name, servers),
		             health_say(h, "The API cannot manage the users there. Check its proxy_password. %s",
		                        reason));
}

static void judge_silent_login_process(struct health *h, struct health_daemon *frontend, const json_t *page)
{
	const char *silence = json_get_text(page, "silence");

	if (json_get_flag(page, "down"))
		health_blame(
			h, frontend, HEALTH_CRITICAL, PROBLEM_login_process_down,
			health_say(h, "Nobody can log in at %s: %s", frontend->name, silence),
			"Open sessions and deliveries continue. Run `systemctl restart roost-login` on that host, and read its log.");
	else
		health_note_unchecked(
			h, frontend, PROBLEM_login_process_slow,
			health_say(h, "The login process of %s has not sent its status in time, and was not checked",
		                   frontend->name),
			"Ask again in a few seconds.");
}

/* A page has few such addresses. One problem names them all, because its kind and subject identify it. */
static void judge_refused_users(struct health *h, struct health_daemon *d)
{
	const char *addresses = "", *users = "";
	const json_t *refused, *cause;
	size_t i, k;

	json_array_foreach (json_object_get(d->page, "refused_users"), i, refused) {
		addresses = health_join(h, addresses, json_get_text(refused, "address"));
		json_array_foreach (json_object_get(refused, "causes"), k, cause)
			users = health_join(h, users,
			                    health_say(h, "%s (%u)", json_get_text(cause, "user"),
			                               (unsigned)health_number(cause, "guesses")));
	}
	if (addresses[0] != '\0')
		health_blame(
			h, d, HEALTH_WARNING, PROBLEM_logins_refused,
			health_say(h, "%s refuses known users at %s, after wrong passwords from there for %s",
		                   health_name(h, d), addresses, users[0] != '\0' ? users : "other names"),
			"Find the device that sends them; the log has login.attempt.refused. Application passwords and tokens "
			"still work. If the address is webmail or a load balancer, add it to login_trusted_networks.");
}

static void judge_login_directory(struct health *h, const struct health_daemon *frontend, struct health_daemon *login)
{
	const char *text = health_say(h, "%s is not connected to the mupdate server", login->name);

	if (json_object_get(json_object_get(frontend->page, "unmet"), "login_accounts") != NULL) {
		health_blame(h, login, HEALTH_CRITICAL, PROBLEM_login_process_cut_off,
		             health_say(h, "%s, and refuses logins because it lacks changes of the accounts", text),
		             "Open sessions and deliveries continue. Check its log and its mupdate_password.");
		return;
	}
	if (!health_has_directory(frontend) || json_get_flag(login->page, "directory"))
		return;
	if (health_number(json_object_get(login->page, "registry"), "outdated_s") < LOGIN_CUT_OFF_S)
		return;
	health_blame(
		h, login, HEALTH_WARNING, PROBLEM_login_process_cut_off, text,
		"Logins fail there after the next change of the accounts. Check its log and its mupdate_password.");
}

static void judge_login_process(struct health *h, struct health_daemon *frontend, json_t *page)
{
	struct health_daemon login = *frontend;

	login.name = health_say(h, "%s/login", frontend->name);
	login.page = page;
	judge_process(h, &login);
	judge_refused_users(h, &login);
	judge_ticket_keys(h, &login);
	judge_mask_keys(h, &login);
	judge_login_account(h, frontend, &login);
	judge_login_directory(h, frontend, &login);
	frontend->severity = login.severity;
}

void judge_logins(struct health *h)
{
	const char *unseparated = "";

	HEALTH_EACH (d, h->frontends, h->frontend_count) {
		json_t *page = json_object_get(d->page, "login_process");

		judge_refused_users(h, d);
		if (json_get_flag(d->page, "can_separate"))
			unseparated = health_join(h, unseparated, d->name);
		else if (json_object_get(page, "silence") != NULL)
			judge_silent_login_process(h, d, page);
		else if (page != NULL)
			judge_login_process(h, d, page);
	}
	if (unseparated[0] != '\0')
		health_add(
			h,
			(struct health_finding){
				HEALTH_NOTICE, PROBLEM_not_separated, "murder",
				health_say(h,
		                           "These frontends hold the password hashes, and can open every mailbox: %s",
		                           unseparated),
				"When all hosts are upgraded, `roost setup separate` moves them to a login process while the site serves." });
}
