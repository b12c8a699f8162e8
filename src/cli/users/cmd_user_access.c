/* cmd_user_access.c - `roost user disable|enable NAME` and `roost user app-password add|list|revoke`. */
#include <stdio.h>
#include <string.h>

#include "account_login.h"
#include "app_password.h"
#include "clock.h"
#include "cmd_session.h"
#include "command.h"
#include "confirmation.h"
#include "domain.h"
#include "registry_remote.h"
#include "rules_view.h"
#include "user_access.h"
#include "words.h"

struct access_change {
	const struct args *args;
	struct accessed_user user;
	bool disables;
	struct app_password password;
	bool is_held, is_suspended; /* results */
	struct rules_view view;     /* likewise */
};

static bool set_disabled(void *arg, struct registry_txn *t, struct fault *why)
{
	struct access_change *c = arg;
	struct account a;

	if (!user_access_find(t, &c->user, &a, why))
		return false;
	c->is_held = json_get_flag(a.record, "held");
	c->is_suspended = !domain_check_active(t, bytes_of(a.name), NULL);
	if (!c->disables && account_is_locked(&a))
		return fault_set(why, FAULT_CLIENT, "%s is locked; `roost user unlock` sets a new password", a.name);
	if (c->disables)
		user_access_disable(t, &a);
	else
		account_set_disabled(t, &a, false);
	rules_view_read(&c->view, t, a.id);
	return true;
}

/* After a success, the caller frees c->view. */
static bool change_disabled(struct access_change *c, struct fault *why)
{
	if (user_access_change(&c->user, set_disabled, c, why))
		return true;
	rules_view_fini(&c->view);
	return false;
}

static int run_user_disable(const struct args *a)
{
	struct access_change c = { .args = a,
		                   .user = { .config = a->config, .name = a->operands[0] },
		                   .disables = true };
	struct fault why;
	int status;

	if (!change_disabled(&c, &why))
		return command_failed(&why);
	printer_field(a->out, "user", cell_str(c.user.account_name));
	printer_field(a->out, "disabled", cell_bool(true));
	if (!confirmation_has_failed())
		printer_text(a->out, "%s is disabled, and still receives mail.\n", c.user.account_name);
	status = session_end_all(a, c.user.account_name);
	rules_view_print(&c.view, a->config, a->out);
	rules_view_fini(&c.view);
	if (status != 0)
		(void)fputs("roost user: some sessions may continue; end them with `roost session end`\n", stderr);
	return status;
}

static bool run_user_enable(const struct args *a, struct fault *why)
{
	struct access_change c = { .args = a, .user = { .config = a->config, .name = a->operands[0] } };

	if (!change_disabled(&c, why))
		return false;
	printer_field(a->out, "user", cell_str(c.user.account_name));
	printer_field(a->out, "disabled", cell_bool(false));
	printer_text(a->out, "%s is enabled.\n", c.user.account_name);
	rules_view_print(&c.view, a->config, a->out);
	if (forwarding_from_record(c.view.rules).count > 0 || vacation_from_record(c.view.rules).is_enabled)
		printer_text(a->out, "To end these, run `roost user forward` and `roost user vacation` with --off.\n");
	rules_view_fini(&c.view);
	if (c.is_suspended)
		(void)fputs("The domain is suspended, so the user cannot log in until `roost domain resume`.\n",
		            stderr);
	if (c.is_held)
		(void)fputs(
			"The login came from a backup, and is held until `roost user confirm` or `roost user passwd`.\n",
			stderr);
	return true;
}

/* Append the protocols of --protocols, or all, separated by spaces and in a fixed order. */
static bool read_protocols(const struct args *a, struct buffer *to, struct fault *why)
{
	const char *given = args_has(a, "--protocols") ? args_text(a, "--protocols") : APP_PASSWORD_PROTOCOLS;
	struct buffer list = { 0 };
	struct bytes rest, word;
	bool ok = true;

	for (const char *p = given; *p != '\0'; p++)
		buffer_add_u8(&list, *p == ',' ? ' ' : (uint8_t)*p);
	for (rest = buffer_bytes(&list); words_next(&rest, &word);)
		ok = ok && words_have(BYTES_LIT(APP_PASSWORD_PROTOCOLS), word);
	for (rest = BYTES_LIT(APP_PASSWORD_PROTOCOLS); words_next(&rest, &word);) {
		if (words_have(buffer_bytes(&list), word))
			buffer_addf(to, "%s%.*s", to->n > 0 ? " " : "", BYTES_FMT(word));
	}
	buffer_fini(&list);
	return (ok && to->n > 0) ||
	       fault_set(why, FAULT_CLIENT, "--protocols takes one or more of: " APP_PASSWORD_PROTOCOLS);
}

static bool store_app_password(void *arg, struct registry_txn *t, struct fault *why)
{
	struct access_change *c = arg;
	struct account a;

	return user_access_find(t, &c->user, &a, why) && account_add_app_password(t, &a, &c->password, why);
}

/* Standard output gets only the password, so that a script can use it. */
static bool add_app_password(struct access_change *c, struct fault *why)
{
	char password[APP_PASSWORD_LENGTH + 1];
	struct buffer hash = { 0 }, protocols = { 0 };
	bool ok = read_protocols(c->args, &protocols, why);

	app_password_make(password);
	(void)app_password_hash(bytes_of(password), &hash);
	c->password.hash = arena_adopt_str(c->args->arena, &hash);
	c->password.protocols = arena_adopt_str(c->args->arena, &protocols);
	c->password.created_us = (uint64_t)clock_wall_us();
	ok = ok && user_access_change(&c->user, store_app_password, c, why);
	if (ok) {
		(void)fprintf(stderr, "This password is valid for %s, and will not be shown again:\n",
		              c->password.protocols);
		printer_field(c->args->out, "name", cell_str(c->password.name));
		printer_field(c->args->out, "password", cell_str(password));
		printer_text(c->args->out, "%s\n", password);
	}
	explicit_bzero(password, sizeof(password));
	return ok;
}

static bool remove_app_password(void *arg, struct registry_txn *t, struct fault *why)
{
	struct access_change *c = arg;
	struct account a;

	return user_access_find(t, &c->user, &a, why) && account_revoke_app_password(t, &a, c->password.name, why);
}

static bool revoke_app_password(struct access_change *c, struct fault *why)
{
	if (!user_access_change(&c->user, remove_app_password, c, why))
		return false;
	printer_field(c->args->out, "user", cell_str(c->user.account_name));
	printer_field(c->args->out, "revoked", cell_str(c->password.name));
	if (!confirmation_has_failed())
		printer_text(c->args->out, "The password is revoked, and its sessions end.\n");
	return true;
}

/* It changes nothing, so it is not repeated. */
static bool print_app_passwords(void *arg, struct registry_txn *t, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "name", .heading = "NAME", .width = -20 },
		{ .key = "protocols", .heading = "PROTOCOLS", .width = -25 },
		{ .key = "created", .heading = "CREATED" },
		{ 0 },
	};
	struct access_change *c = arg;
	struct app_password p;
	struct account a;

	if (!user_access_find(t, &c->user, &a, why))
		return false;
	printer_list(c->args->out, "app_passwords", columns);
	for (size_t i = 0; account_app_password(t, &a, i, &p); i++) {
		PRINTER_ROW(c->args->out, cell_str(p.name), cell_str(p.protocols),
		            cell_time((int64_t)(p.created_us / 1000000)));
	}
	return true;
}

static bool is_action(const struct args *a, const char *action)
{
	return strcmp(a->operands[0], action) == 0;
}

static bool check_app_password(const struct args *a, struct fault *why)
{
	struct buffer protocols = { 0 };
	bool ok;

	if (!is_action(a, "add") && !is_action(a, "list") && !is_action(a, "revoke"))
		return fault_set(why, FAULT_CLIENT, "the action must be add, list or revoke");
	if (a->count != (is_action(a, "list") ? 2 : 3))
		return fault_set(why, FAULT_CLIENT, a->count == 2 ? "NAME is missing" : "list takes no NAME");
	if (!is_action(a, "add"))
		return !args_has(a, "--protocols") || fault_set(why, FAULT_CLIENT, "--protocols is only for add");
	ok = read_protocols(a, &protocols, why);
	buffer_fini(&protocols);
	return ok;
}

static bool run_user_app_password(const struct args *a, struct fault *why)
{
	struct access_change c = { .args = a,
		                   .user = { .config = a->config, .name = a->operands[1] },
		                   .password.name = a->operands[2] };

	if (is_action(a, "list"))
		return registry_remote_once(a->config, print_app_passwords, &c, why);
	return is_action(a, "add") ? add_app_password(&c, why) : revoke_app_password(&c, why);
}

static enum cli_effect effect_of_app_password(const struct args *a)
{
	return is_action(a, "list") ? COMMAND_SHOWS : is_action(a, "add") ? COMMAND_CHANGES : COMMAND_REVOKES;
}

/* clang-format off */
const struct cli_command roost_user_disable = {
	.name = "user disable",
	.summary = "Refuse a user's logins, but keep delivering their mail",
	.operands = "NAME",
	.description = "Refuses the user's logins with any password, token or certificate, and ends and lists their "
	               "sessions. Administrators can still act as the user. Their scripts still file mail, but "
	               "their forwarding, redirects and replies are paused. Forwarding or a reply that you set afterwards "
	               "is in force; `roost user leave` does it all in one step.",
	.example = "roost user disable fred",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.run_with_status = run_user_disable,
};

const struct cli_command roost_user_enable = {
	.name = "user enable",
	.summary = "Allow a user's logins again",
	.operands = "NAME",
	.description = "Undoes `roost user disable`. The sessions and API tokens that it has ended stay invalid.\n"
	               "\n"
	               "What was paused is in force again. Forwarding, a reply and shares that an administrator has set "
	               "meanwhile stay, as if the user had set them. The command shows the forwarding and the reply.",
	.example = "roost user enable fred",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_user_enable,
};

const struct cli_command roost_user_app_password = {
	.name = "user app-password",
	.summary = "Add, list or revoke a user's application passwords",
	.operands = "ACTION USER [NAME]",
	.usage = "add USER NAME [--protocols LIST] [--json] [-C FILE | --murder DIR]\n"
	         "list USER [--json] [-C FILE | --murder DIR]\n"
	         "revoke USER NAME [--json] [-C FILE | --murder DIR]",
	.description = "An application password is an additional password for one device or program. `add` generates "
	               "one and prints it once. NAME identifies it in the list and in the log.",
	.example = "roost user app-password add fred phone --protocols imap,smtp\n"
	           "roost user app-password revoke fred phone",
	.options = OPTIONS(
		{ .name = "--protocols", .value = "LIST", .flags = OPTION_ONCE,
		  .help = "Accept the password only for these of `dav`, `imap`, `jmap`, `pop3`, `sieve` and `smtp`, "
		          "separated by commas. The default is all of them." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_app_password,
	.check = check_app_password,
	.run = run_user_app_password,
};
/* clang-format on */
