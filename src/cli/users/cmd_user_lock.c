/* cmd_user_lock.c - `roost user lock|unlock NAME`. One update of the registry locks the account. The other steps are
 * all tried even if one fails, and the command can be repeated. */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "account_history.h"
#include "account_login.h"
#include "account_summary.h"
#include "api_token.h"
#include "app_password.h"
#include "clock.h"
#include "cluster.h"
#include "cmd_session.h"
#include "cmd_sieve.h"
#include "command.h"
#include "confirmation.h"
#include "password_hash.h"
#include "password_prompt.h"
#include "queue_hosts.h"
#include "rules_view.h"
#include "send_as.h"
#include "site_accounts.h"
#include "source_account.h"
#include "trace_line.h"
#include "user_access.h"
#include "user_logins.h"
#include "web_session.h"

struct account_locking {
	struct accessed_user user;
	struct buffer hash; /* the new one; empty: the password is kept outside the cluster */
	struct buffer replaced;
	bool sets_password; /* when it unlocks */

	struct registry_txn *t;
	const char *id;
	char server[REGISTRY_MAX_KEY + 1];
	struct rules_view view;
	json_t *deputies; /* owned; may be NULL */
	bool has_revoked_password, is_disabled;
	size_t app_passwords, tokens, factors;
	struct buffer former_names, reused_names; /* lines */
};

static bool find_locked_user(struct account_locking *l, struct registry_txn *t, struct account *a, struct fault *why)
{
	if (!user_access_find(t, &l->user, a, why))
		return false;
	(void)snprintf(l->server, sizeof(l->server), "%s", a->state == ACCOUNT_ACTIVE ? a->server : "");
	rules_view_read(&l->view, t, a->id);
	json_decref(l->deputies);
	l->deputies = send_as_names(t, l->user.config, a);
	buffer_clear(&l->replaced);
	buffer_add(&l->replaced, login_present_hash(t, l->user.config, l->user.name));
	return true;
}

/* A login in the cluster replaces the line of users_file at all frontends. */
static void replace_password(struct account_locking *l, struct registry_txn *t, const struct account *a)
{
	account_set_login(t, a, buffer_bytes(&l->hash));
	if (l->user.is_in_file)
		account_note_imported(t, l->user.config, bytes_of(l->user.name),
		                      bytes_make(l->user.file_key.stored, USERS_KEY_SIZE));
}

static bool show_scripts(const struct args *a, const struct account_locking *l, struct fault *why)
{
	return l->server[0] == '\0' || sieve_print_for_review(a->config, l->user.account_name, a->out, why) ||
	       fault_context(why, "the scripts cannot be shown");
}

static int end_locking(struct account_locking *l, int status)
{
	json_decref(l->deputies);
	rules_view_fini(&l->view);
	buffer_fini(&l->hash);
	buffer_fini(&l->replaced);
	buffer_fini(&l->former_names);
	buffer_fini(&l->reused_names);
	return status;
}

/* ---- lock ---- */

static bool revoke_token(void *arg, struct bytes name, const json_t *record)
{
	struct account_locking *l = arg;

	if (strcmp(json_get_text(record, "account"), l->id) == 0) {
		registry_remove(l->t, TOKEN_RECORDS, name);
		l->tokens++;
	}
	return true;
}

/* Its hash is as strong as the revoked one, because the next password inherits that strength. */
static bool make_unknown_password(struct account_locking *l, struct fault *why)
{
	char password[APP_PASSWORD_LENGTH + 1];
	bool ok;

	app_password_make(password);
	ok = password_hash_make(l->user.config, bytes_of(password), buffer_bytes(&l->replaced), &l->hash, why);
	explicit_bzero(password, sizeof(password));
	return ok;
}

static bool store_lock(void *arg, struct registry_txn *t, struct fault *why)
{
	struct account_locking *l = arg;
	struct account a;

	if (!find_locked_user(l, t, &a, why) || (l->hash.n == 0 && !make_unknown_password(l, why)))
		return false;
	l->has_revoked_password = l->user.is_in_file || account_login_hash(t, &a)[0] != '\0';
	if (l->has_revoked_password)
		replace_password(l, t, &a);
	l->app_passwords = account_revoke_app_passwords(t, &a);
	l->factors = account_summary_count_factors(t, l->user.config, &a);
	l->t = t;
	l->id = a.id;
	l->tokens = 0;
	registry_list(t, TOKEN_RECORDS, BYTES_NONE, BYTES_NONE, revoke_token, l);
	web_session_end_all(t, a.name);
	buffer_clear(&l->former_names);
	buffer_clear(&l->reused_names);
	history_former_names(t, l->user.config, &a, &l->former_names, &l->reused_names);
	account_lock(t, &a);
	rules_view_read(&l->view, t, a.id);
	return true;
}

static void print_revocations(struct printer *out, const struct account_locking *l)
{
	printer_field(out, "user", cell_str(l->user.account_name));
	printer_field(out, "locked", cell_bool(true));
	printer_field(out, "password_revoked", cell_bool(l->has_revoked_password));
	printer_field(out, "app_passwords_revoked", cell_number(l->app_passwords));
	printer_field(out, "tokens_revoked", cell_number(l->tokens));
	if (confirmation_has_failed())
		return;
	printer_text(out, "%s is locked, and still receives mail. Their forwarding and scripts are suspended.\n",
	             l->user.account_name);
	printer_text(out, "password: %s\napplication passwords revoked: %zu\ntokens revoked: %zu\n",
	             l->has_revoked_password ? "revoked" : "kept outside the cluster; change it there",
	             l->app_passwords, l->tokens);
}

/* Adds the daemons that may ignore the lock to PROBLEMS. CONSEQUENCE is that of an earlier release. */
static void check_lock_at(const struct cluster_node *n, bool must_be_up, const char *consequence,
                          struct buffer *problems)
{
	if (!n->is_up && must_be_up)
		buffer_addf(problems, "; %s cannot be reached", n->name);
	else if (rules_support_lacks_field(n, "sending_limited"))
		buffer_addf(problems, "; %s runs an earlier release, which %s", n->name, consequence);
}

static void check_lock_in_cluster(const struct account_locking *l, struct buffer *problems)
{
	struct cluster c;
	struct fault why;

	if (!cluster_read(l->user.config, &c, &why)) {
		buffer_addf(problems, "; %s", why.what);
		return;
	}
	for (size_t i = 0; i < c.front_count; i++)
		check_lock_at(&c.fronts[i], true, "does not end SMTP sessions", problems);
	for (const struct cluster_node *m = c.members; m < c.members + c.member_count; m++) {
		if (bytes_equal_nocase_str(bytes_of(m->server), l->server))
			check_lock_at(m, m == cluster_master(&c, bytes_of(m->server)), "keeps forwarding", problems);
	}
	cluster_fini(&c);
}

/* Queued mail has the name that the user had when they sent it. Returns false with WHY if a host may have more. */
static bool hold_mail_of_former_names(const struct account_locking *l, uint64_t *held, struct buffer *notice,
                                      struct fault *why)
{
	struct buffer unasked = { 0 };
	bool ok = true;

	for (struct bytes rest = buffer_bytes(&l->former_names); rest.n > 0;) {
		const struct bytes name = bytes_cut(&rest, '\n');
		const uint64_t before = *held;

		ok = queue_hold_user(l->user.config, name, held, &unasked, why) && ok;
		if (*held > before)
			buffer_addf(notice, "Held mail is also listed under the former name %.*s.\n", BYTES_FMT(name));
	}
	for (struct bytes rest = buffer_bytes(&l->reused_names); rest.n > 0;) {
		const struct bytes name = bytes_cut(&rest, '\n');

		buffer_addf(notice,
		            "Mail under the former name %.*s was not held, because that name has been reused.\n",
		            BYTES_FMT(name));
	}
	buffer_fini(&unasked);
	return ok;
}

static void hold_queued_mail(struct printer *out, const struct account_locking *l, struct buffer *problems)
{
	struct buffer unasked = { 0 }, notice = { 0 };
	struct fault why;
	uint64_t held = 0;
	const bool ok = queue_hold_user(l->user.config, bytes_of(l->user.account_name), &held, &unasked, &why);

	if (!hold_mail_of_former_names(l, &held, &notice, &why) || !ok)
		buffer_addf(problems, "; %s", why.what);
	if (unasked.n > 0)
		buffer_addf(&notice, "No mail was held at frontends without queue_socket: %.*s.\n",
		            BYTES_FMT(buffer_bytes(&unasked)));
	printer_field(out, "messages_held", cell_number(held));
	printer_field(out, "queue_notice", cell_text(bytes_trim(buffer_bytes(&notice))));
	printer_text(out, "queued messages held: %llu\n%.*s", (unsigned long long)held,
	             BYTES_FMT(buffer_bytes(&notice)));
	buffer_fini(&unasked);
	buffer_fini(&notice);
}

static int complete_lock(const struct args *a, const struct account_locking *l)
{
	const char *user = l->user.account_name;
	struct buffer problems = { 0 };
	struct fault why;
	int status = session_end_all(a, user);

	hold_queued_mail(a->out, l, &problems);
	account_summary_print_factors(l->factors, a->out);
	rules_view_print_forwarding(&l->view, a->out);
	(void)account_summary_print_senders(l->view.rules, "senders: ", a->out);
	(void)account_summary_print_deputies(user, l->deputies, a->out);
	check_lock_in_cluster(l, &problems);
	if (!show_scripts(a, l, &why))
		buffer_addf(&problems, "; %s", why.what);
	if (problems.n > 0) {
		(void)fault_set(&why, FAULT_TRANSIENT, "the lock is incomplete, so repeat it later: %.*s",
		                BYTES_FMT(bytes_from(buffer_bytes(&problems), 2)));
		status = command_failed(&why);
	}
	buffer_fini(&problems);
	return status;
}

static bool check_lock(const struct args *a, struct fault *why)
{
	return !bytes_equal_nocase_str(bytes_of(a->operands[0]), SETUP_RELAY_ACCOUNT) ||
	       fault_set(why, FAULT_CLIENT,
	                 SETUP_RELAY_ACCOUNT
	                 " is the backends' login at Postfix, so a lock would stop all replies and forwarding");
}

static int run_user_lock(const struct args *a)
{
	struct account_locking l = { .user = { .config = a->config, .name = a->operands[0] } };
	struct fault why;

	if (!user_access_change(&l.user, store_lock, &l, &why))
		return end_locking(&l, command_failed(&why));
	print_revocations(a->out, &l);
	return end_locking(&l, complete_lock(a, &l));
}

/* ---- unlock ---- */

static bool find_unlockable_user(struct account_locking *l, struct registry_txn *t, struct account *a,
                                 struct fault *why)
{
	bool has_login;

	if (!find_locked_user(l, t, a, why))
		return false;
	if (!account_is_locked(a))
		return fault_set(why, FAULT_CLIENT, "%s is not locked", a->name);
	has_login = account_login_hash(t, a)[0] != '\0';
	if (!l->sets_password)
		return !has_login ||
		       fault_set(why, FAULT_CLIENT, "the password of %s is kept in the cluster, and must be set now",
		                 a->name);
	return has_login || !source_account_is_bound(a) ||
	       fault_set(why, FAULT_CLIENT,
	                 "the password of %s is kept in LDAP or SQL; change it there, and then add --password-changed",
	                 a->name);
}

static bool check_unlock(void *arg, struct registry_txn *t, struct fault *why)
{
	struct account a;

	return find_unlockable_user(arg, t, &a, why);
}

static bool store_unlock(void *arg, struct registry_txn *t, struct fault *why)
{
	struct account_locking *l = arg;
	struct account a;

	if (!find_unlockable_user(l, t, &a, why))
		return false;
	if (l->sets_password)
		replace_password(l, t, &a);
	l->is_disabled = json_get_flag(a.record, "stays_disabled");
	account_confirm_login(t, &a);
	account_unlock(t, &a, (uint64_t)clock_wall_s());
	rules_view_read(&l->view, t, a.id);
	return true;
}

static bool refuse_unlock(const struct account_locking *l, const char *rule, const char *remedy, struct fault *why)
{
	return fault_set(why, FAULT_CLIENT,
	                 "%s has %s, which may be an intruder's; turn it off (`roost %s`), or keep it (--keep-rules)",
	                 l->user.account_name, rule, remedy);
}

/* The user cannot log in, so they cannot add a rule before the lock ends. */
static bool check_no_rules_resume(const struct account_locking *l, struct fault *why)
{
	bool has_script = false;

	if (forwarding_from_record(l->view.rules).count > 0)
		return refuse_unlock(l, "forwarding", "user forward NAME --off", why);
	if (vacation_from_record(l->view.rules).is_enabled)
		return refuse_unlock(l, "an out-of-office reply", "user vacation NAME --off", why);
	if (json_array_size(l->deputies) > 0)
		return refuse_unlock(l, "a deputy", "user send-as NAME --remove DEPUTY", why);
	if (l->server[0] != '\0' && !sieve_find_active(l->user.config, l->user.account_name, &has_script, why))
		return fault_context(why, "the account stays locked, because its scripts cannot be checked");
	return !has_script || refuse_unlock(l, "an active script", "sieve deactivate NAME", why);
}

/* No transaction is open while the operator types. */
static bool unlock_account(const struct args *a, struct account_locking *l, struct fault *why)
{
	l->sets_password = !args_has(a, "--password-changed");
	if (!user_access_change(&l->user, check_unlock, l, why) ||
	    !(args_has(a, "--keep-rules") || check_no_rules_resume(l, why)) ||
	    (l->sets_password &&
	     !password_prompt_hash(a->config, args_has(a, "--hash"), buffer_bytes(&l->replaced), &l->hash, why)))
		return false;
	/* Waiting mail has its time in seconds, and all that is from before the lock must be older than its end. */
	(void)poll(NULL, 0, (int)(1000 - clock_wall_us() / 1000 % 1000));
	return user_access_change(&l->user, store_unlock, l, why);
}

static int run_user_unlock(const struct args *a)
{
	struct account_locking l = { .user = { .config = a->config, .name = a->operands[0] } };
	struct fault why;

	if (!unlock_account(a, &l, &why))
		return end_locking(&l, command_failed(&why));
	printer_field(a->out, "user", cell_str(l.user.account_name));
	printer_field(a->out, "locked", cell_bool(false));
	printer_field(a->out, "disabled", cell_bool(l.is_disabled));
	printer_text(a->out, "%s is unlocked%s.\n", l.user.account_name, l.is_disabled ? ", but stays disabled" : "");
	if (l.view.pause.cause == PAUSE_NONE)
		printer_text(a->out, "Their forwarding and scripts apply again.\n");
	rules_view_print_forwarding(&l.view, a->out);
	(void)account_summary_print_deputies(l.user.account_name, l.deputies, a->out);
	if (!show_scripts(a, &l, &why))
		(void)fprintf(stderr, "warning: %s\n", why.what);
	printer_text(a->out, "Held mail stays in the queue. List it with `roost queue list --user NAME`, and then run\n"
	                     "`roost queue release --user NAME` or `roost queue delete --user NAME --yes`.\n");
	return end_locking(&l, 0);
}

static bool check_unlock_options(const struct args *a, struct fault *why)
{
	return !args_has(a, "--hash") || !args_has(a, "--password-changed") ||
	       fault_set(why, FAULT_CLIENT, "give either --hash or --password-changed");
}

/* clang-format off */
const struct cli_command roost_user_lock = {
	.name = "user lock",
	.summary = "Stop all use of a stolen account",
	.operands = "NAME",
	.description = "Ends the user's sessions, revokes their password, application passwords and API tokens, and holds "
	               "their mail in the queues of all hosts. It suspends and shows their forwarding, their Sieve "
	               "scripts, and the right to send as them. Incoming mail is still stored.\n"
	               "\n"
	               "If a host cannot be reached, the command names it and fails. It can be repeated.",
	.example = "roost user lock fred",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.check = check_lock,
	.run_with_status = run_user_lock,
};

const struct cli_command roost_user_unlock = {
	.name = "user unlock",
	.summary = "Give a locked account a new password",
	.operands = "NAME",
	.description = "Reads the new password from standard input, and ends the lock. It fails while the user has "
	               "forwarding, an out-of-office reply, a deputy or an active script, because those may be an "
	               "intruder's. Held mail stays in the queue.",
	.example = "roost user unlock fred",
	.options = OPTIONS(
		{ .name = "--hash", .help = "Read a password hash instead." },
		{ .name = "--password-changed",
		  .help = "Read no password, because you have changed it in LDAP, SQL or another place outside the cluster." },
		{ .name = "--keep-rules",
		  .help = "Resume the forwarding, the out-of-office reply, the deputies and the script, because they are the user's own." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.check = check_unlock_options,
	.run_with_status = run_user_unlock,
};
/* clang-format on */
