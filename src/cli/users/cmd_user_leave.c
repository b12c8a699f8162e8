/* cmd_user_leave.c - `roost user leave`: ends a person's access, and passes their new and old mail on.
 *
 * All input is checked first. One update of the registry then disables the account and sets the forwarding and the
 * reply. The other steps are all tried even if one fails, and the command can be repeated. */
#include <stdio.h>
#include <string.h>

#include "account_login.h"
#include "account_summary.h"
#include "address.h"
#include "address_forms.h"
#include "admin_role.h"
#include "clock.h"
#include "cmd_session.h"
#include "cmd_sieve.h"
#include "cmd_user_share.h"
#include "confirmation.h"
#include "device.h"
#include "domain.h"
#include "group.h"
#include "json_values.h"
#include "registry_remote.h"
#include "rules_view.h"
#include "send_as.h"
#include "user_access.h"
#include "user_name.h"

#define MAX_HEIRS 25 /* values of --share-with */

struct leaving {
	const struct args *args;
	struct accessed_user user;
	struct forwarding forwarding; /* without an address, the present one is left alone */
	const char *reply;            /* likewise if it is NULL */

	struct rules_view view;
	bool has_inbox;
	struct user_sharing *sharing; /* NULL: the folders were not read */
};

/* ---- the input ---- */

static size_t count_values(const struct args *a, const char *option)
{
	size_t position = 0, count = 0;

	while (args_next(a, option, &position) != NULL)
		count++;
	return count;
}

static struct forwarding forwarding_of_leaver(const struct args *a)
{
	struct forwarding f = { .keeps_copy = !args_has(a, "--no-copy") };
	size_t position = 0;

	while (f.count < MAX_FORWARD_ADDRESSES && (f.addresses[f.count] = args_next(a, "--forward", &position)) != NULL)
		f.count++;
	return f;
}

static bool check_user_leave(const struct args *a, struct fault *why)
{
	const struct forwarding f = forwarding_of_leaver(a);

	if (count_values(a, "--share-with") > MAX_HEIRS)
		return fault_set(why, FAULT_CLIENT,
		                 "the mail can be shared with at most %d names at a time; use a group", MAX_HEIRS);
	return rules_support_check_addresses(f.addresses, count_values(a, "--forward"), why);
}

static const char *leavers_subject(const struct leaving *l)
{
	return args_has(l->args, "--subject") ? args_text(l->args, "--subject") : "";
}

/* It replaces all parts of an earlier reply. */
static void set_leavers_reply(const struct leaving *l, json_t *account, json_t *rules)
{
	static const bool on = true;
	static const uint64_t no_time = 0;
	const struct vacation_change change = { &on, leavers_subject(l), l->reply, &no_time, &no_time };

	rule_pause_change_reply(account, rules, &change, APPROVE_ALL);
}

static bool sets_leavers_rules(const struct leaving *l)
{
	return l->forwarding.count > 0 || l->reply != NULL;
}

static void set_leavers_rules(const struct leaving *l, json_t *account, json_t *rules)
{
	if (l->forwarding.count > 0)
		rule_pause_set_forwarding(account, rules, &l->forwarding, APPROVE_ALL);
	if (l->reply != NULL)
		set_leavers_reply(l, account, rules);
}

/* ---- the checks ---- */

static bool find_leaver(struct leaving *l, struct registry_txn *t, struct account *a, struct fault *why)
{
	if (!user_access_find(t, &l->user, a, why))
		return false;
	l->has_inbox = a->state == ACCOUNT_ACTIVE;
	if (sets_leavers_rules(l) && account_is_locked(a))
		return fault_set(why, FAULT_CLIENT, "%s is locked, so no mail would be forwarded or answered; %s",
		                 a->name, "disable and unlock the account first");
	return true;
}

enum forward_target { TO_ANYBODY, TO_DISABLED_USER, TO_CATCH_ALL, TO_NOBODY };

/* With the last two, the address may still be one that only LDAP, SQL or the MTA knows. *ACCOUNT_R is the user who has
 * it; its id is NULL if there is none. */
static enum forward_target follow_forward(struct registry_txn *t, const struct args *a, const char *address,
                                          struct account *account_r)
{
	const struct bytes key = address_key(a->config, bytes_of(address), a->arena);
	struct bytes target = address_follow_domain(t, a->config, key, a->arena);

	*account_r = (struct account){ 0 };
	if (!address_domain_is_ours(t, a->config, address_split(target).domain))
		return TO_ANYBODY;
	target = address_registered_form(t, a->config, target, a->arena);
	if (address_account(t, a->config, target, account_r))
		return rule_pause_of(t, account_r).cause == PAUSE_NONE ? TO_ANYBODY : TO_DISABLED_USER;
	*account_r = (struct account){ 0 };
	if (address_name_is_taken(t, a->config, target))
		return TO_ANYBODY;
	return alias_find_catch_all(t, target).n > 0 ? TO_CATCH_ALL : TO_NOBODY;
}

static bool is_same_account(const struct account *a, const struct account *other)
{
	return other->id != NULL && strcmp(other->id, a->id) == 0;
}

static bool preview_leaving(void *arg, struct registry_txn *t, struct fault *why)
{
	struct leaving *l = arg;
	struct account a, target;

	if (!find_leaver(l, t, &a, why))
		return false;
	for (size_t i = 0; i < l->forwarding.count; i++) {
		if (follow_forward(t, l->args, l->forwarding.addresses[i], &target) == TO_CATCH_ALL)
			return fault_set(why, FAULT_CLIENT,
			                 "no user or alias has address %zu, so the catch-all would get the mail",
			                 i + 1);
		if (is_same_account(&a, &target))
			return fault_set(why, FAULT_CLIENT, "address %zu is that of %s", i + 1, a.name);
	}
	rules_view_read(&l->view, t, a.id);
	return true;
}

static bool check_supported(struct rules_support s, struct fault *why)
{
	if (s.problem_code != NULL)
		*why = s.problem;
	return s.problem_code == NULL;
}

static bool check_leavers_rules(const struct leaving *l, struct fault *why)
{
	const struct config *config = l->user.config;
	const struct rules_view *v = &l->view;
	const struct vacation reply = {
		.is_enabled = true, .subject = leavers_subject(l), .text = l->reply, .html = ""
	};

	if (l->reply != NULL && !vacation_check(&reply, (uint64_t)clock_wall_s(), why))
		return false;
	if (l->reply != NULL && !check_supported(rules_support_vacation(config, v->user, v->server), why))
		return false;
	if (l->forwarding.count > 0 &&
	    !check_supported(rules_support_forwarding(config, v->user, v->server, l->forwarding.count), why))
		return false;
	return !sets_leavers_rules(l) || rules_view_check_daemons(config, why);
}

static bool check_heirs(struct leaving *l, struct fault *why)
{
	size_t position = 0;
	const char *who;

	if (!args_has(l->args, "--share-with"))
		return true;
	l->sharing = user_sharing_open(l->args, l->view.user, why);
	if (l->sharing == NULL)
		return false;
	while ((who = args_next(l->args, "--share-with", &position)) != NULL) {
		if (!user_sharing_check(l->sharing, who, why))
			return false;
	}
	return true;
}

static bool check_leaving(struct leaving *l, struct fault *why)
{
	if (!user_access_change(&l->user, preview_leaving, l, why))
		return false;
	if (!check_leavers_rules(l, why) || !check_heirs(l, why))
		return fault_context(why, "nothing was changed");
	return true;
}

/* ---- the changes ---- */

static bool store_leaving(void *arg, struct registry_txn *t, struct fault *why)
{
	struct leaving *l = arg;
	struct account a;

	if (!find_leaver(l, t, &a, why))
		return false;
	user_access_disable(t, &a);
	if (sets_leavers_rules(l))
		set_leavers_rules(l, account_edit(t, &a), registry_edit(t, RULES_RECORDS, bytes_of(a.id)));
	rules_view_read(&l->view, t, a.id);
	return true;
}

static bool share_leavers_mail(struct leaving *l, struct fault *why)
{
	const char *access = args_has(l->args, "--access") ? args_text(l->args, "--access") : "read";
	size_t position = 0;
	const char *who;

	if (l->sharing == NULL && l->has_inbox)
		l->sharing = user_sharing_open(l->args, l->view.user, why);
	if (l->sharing == NULL)
		return !l->has_inbox;
	while ((who = args_next(l->args, "--share-with", &position)) != NULL) {
		if (!user_sharing_change(l->sharing, who, access, false, why))
			return fault_context(why, "the mail is not shared with %s", who);
	}
	user_sharing_print(l->sharing);
	return true;
}

/* ---- what is left to the administrator ---- */

struct leftovers {
	const struct leaving *leaving;
	struct registry_txn *txn;
	struct account account;

	/* Kept until the command ends. */
	json_t *unknown_addresses, *disabled_addresses, *forwarders, *aliases, *groups, *deputies;
	bool is_admin, has_device;
};

static bool add_leftover_alias(void *list, struct bytes name)
{
	return json_array_append_new(list, jmap_string(name)) == 0;
}

static bool add_leftover_group(void *list, struct bytes name, const json_t *group)
{
	(void)group;
	return add_leftover_alias(list, name);
}

static void find_idle_addresses(struct leftovers *o)
{
	const struct leaving *l = o->leaving;
	struct account user;

	o->unknown_addresses = command_keep_json(l->args, json_array());
	o->disabled_addresses = command_keep_json(l->args, json_array());
	for (size_t i = 0; i < l->forwarding.count; i++) {
		const char *address = l->forwarding.addresses[i];
		const enum forward_target target = follow_forward(o->txn, l->args, address, &user);

		if (target == TO_NOBODY)
			(void)json_array_append_new(o->unknown_addresses, json_string(address));
		else if (target == TO_DISABLED_USER)
			(void)json_array_append_new(o->disabled_addresses, json_string(address));
	}
}

/* The leaver may be the heir of an earlier one. */
static bool add_leftover_forwarder(void *arg, struct bytes id, const json_t *rules)
{
	struct leftovers *o = arg;
	const struct forwarding f = forwarding_from_record(rules);
	const struct bytes local = address_split(bytes_of(o->account.name)).local;
	struct account target, owner;

	for (size_t i = 0; i < f.count; i++) {
		if (!bytes_starts_nocase(bytes_of(f.addresses[i]), local))
			continue;
		(void)follow_forward(o->txn, o->leaving->args, f.addresses[i], &target);
		if (is_same_account(&o->account, &target) && account_by_id(o->txn, id, &owner))
			return add_leftover_alias(o->forwarders, bytes_of(owner.name));
	}
	return true;
}

static bool has_device_at_own_address(const struct leftovers *o)
{
	struct buffer address = { 0 };
	struct device device;
	bool is_found;

	if (!user_name_long(o->leaving->args->config, bytes_of(o->account.name), &address))
		buffer_add_str(&address, o->account.name);
	is_found = device_find(o->txn, buffer_bytes(&address), &device);
	buffer_fini(&address);
	return is_found;
}

static bool find_leftovers(void *arg, struct registry_txn *t, struct fault *why)
{
	struct leftovers *o = arg;
	const struct leaving *l = o->leaving;
	const struct args *args = l->args;
	struct account a;

	if (!registry_remote_account(t, args->config, l->view.user, &a, why))
		return false;
	o->txn = t;
	o->account = a;
	find_idle_addresses(o);
	o->forwarders = command_keep_json(args, json_array());
	registry_list(t, RULES_RECORDS, BYTES_NONE, BYTES_NONE, add_leftover_forwarder, o);
	o->has_device = has_device_at_own_address(o);
	o->aliases = command_keep_json(args, json_array());
	aliases_of_account(t, bytes_of(a.id), add_leftover_alias, o->aliases);
	o->groups = command_keep_json(args, json_array());
	group_each_of_account(t, a.id, add_leftover_group, o->groups);
	o->deputies = command_keep_json(args, send_as_names(t, args->config, &a));
	o->is_admin = account_is_admin(&a) || domain_has_admin(t, args->config, bytes_of(a.name));
	return true;
}

static void print_leftover_names(const struct args *a, const char *key, const char *label, const json_t *names)
{
	struct buffer text = { 0 };
	json_t *name;
	size_t i;

	jmap_json_write(&text, names);
	printer_field(a->out, key, cell_json(arena_adopt_str(a->arena, &text)));
	json_array_foreach (names, i, name)
		printer_text(a->out, "%s: %s\n", label, json_string_value(name));
}

static bool print_leftovers(const struct leaving *l, struct fault *why)
{
	const struct args *a = l->args;
	struct leftovers o = { .leaving = l };
	bool has_script = false;

	if (!registry_remote_once(a->config, find_leftovers, &o, why))
		return false;
	print_leftover_names(a, "unknown_addresses", "warning: no user or alias here has the address",
	                     o.unknown_addresses);
	print_leftover_names(a, "disabled_addresses", "warning: a disabled user has the address", o.disabled_addresses);
	print_leftover_names(a, "forwarders", "still gets the forwarded mail of", o.forwarders);
	print_leftover_names(a, "aliases",
	                     l->reply != NULL ? "still gets and answers the mail of the alias"
	                                      : "still gets the mail of the alias",
	                     o.aliases);
	print_leftover_names(a, "groups", "still a member of the group", o.groups);
	(void)account_summary_print_deputies(l->view.user, o.deputies, a->out);
	printer_field(a->out, "administrator", cell_bool(o.is_admin));
	if (o.is_admin)
		printer_text(a->out, "still an administrator, if the user is enabled again\n");
	printer_field(a->out, "device", cell_bool(o.has_device));
	if (o.has_device)
		printer_text(a->out, "a device still sends with the user's address; see `roost rule device-list`\n");
	if (l->has_inbox && !sieve_find_active(a->config, l->view.user, &has_script, why))
		return fault_context(why, "the user's scripts cannot be checked");
	printer_field(a->out, "active_script", cell_bool(has_script));
	if (has_script)
		printer_text(a->out,
		             "active script: its redirects and replies are paused. Mail that it discards, rejects or "
		             "files as spam is neither forwarded nor answered\n");
	return true;
}

static void print_replaced_forwarding(const struct leaving *l, const json_t *earlier_rules)
{
	const struct forwarding earlier = forwarding_from_record(earlier_rules);
	const struct forwarding present = forwarding_from_record(l->view.rules);
	json_t *replaced = command_keep_json(l->args, json_array());

	for (size_t i = 0; i < earlier.count; i++) {
		if (!forwarding_has_address(&present, earlier.addresses[i]))
			(void)json_array_append_new(replaced, json_string(earlier.addresses[i]));
	}
	print_leftover_names(l->args, "removed_forwarding", "no longer forwarded to", replaced);
}

static int fail_leaving_step(struct fault *why)
{
	(void)fault_context(why, "a step has failed, and can be repeated");
	return command_failed(why);
}

static int leave(struct leaving *l)
{
	const struct args *a = l->args;
	const json_t *earlier_rules;
	struct fault why;
	int status;

	if (!check_leaving(l, &why))
		return command_failed(&why);
	earlier_rules = command_keep_json(a, json_incref(l->view.rules));
	if (!user_access_change(&l->user, store_leaving, l, &why))
		return command_failed(&why);

	printer_field(a->out, "user", cell_str(l->view.user));
	printer_field(a->out, "disabled", cell_bool(true));
	if (!confirmation_has_failed())
		printer_text(a->out, "%s is disabled, and still receives mail.\n", l->view.user);
	status = session_end_all(a, l->view.user);
	rules_view_print(&l->view, a->config, a->out);
	print_replaced_forwarding(l, earlier_rules);
	if (!share_leavers_mail(l, &why))
		status = fail_leaving_step(&why);
	if (!print_leftovers(l, &why))
		status = fail_leaving_step(&why);
	return status;
}

static int run_user_leave(const struct args *a)
{
	struct leaving l = { .args = a,
		             .user = { .config = a->config, .name = a->operands[0] },
		             .forwarding = forwarding_of_leaver(a),
		             .reply = args_text(a, "--reply") };
	const int status = leave(&l);

	rules_view_fini(&l.view);
	return status;
}

/* clang-format off */
const struct cli_command roost_user_leave = {
	.name = "user leave",
	.summary = "End the access of a person who leaves, and pass their mail on",
	.operands = "NAME",
	.description = "Disables the user as `roost user disable` does, sets the forwarding and the reply, and shares all "
	               "folders as `roost user share` does. Whatever the user has set stays paused, unless an option "
	               "replaces it.\n"
	               "\n"
	               "It then shows what is in force, what is paused, who can open the folders, and what you may still "
	               "want to change: forwarding to the user, aliases, groups, deputies, a role, a device and a script.\n"
	               "\n"
	               "All input is checked before anything is changed. If a later step fails, repeat the command. "
	               "`roost user enable` allows the user's logins again.",
	.example = "roost user leave ben --forward anna@example.org --share-with anna\n"
	           "roost user leave ben --reply 'Ben has left.'",
	.options = OPTIONS(
		{ .name = "--forward", .value = "ADDRESS", .flags = OPTION_REPEATS,
		  .help = "Forward new mail to ADDRESS, instead of the earlier addresses." },
		{ .name = "--no-copy", .needs = "--forward", .help = "Do not keep forwarded mail in the INBOX." },
		{ .name = "--reply", .value = "TEXT", .flags = OPTION_ONCE,
		  .help = "Answer new mail with this plain text, instead of the earlier reply." },
		{ .name = "--subject", .value = "TEXT", .flags = OPTION_ONCE, .needs = "--reply",
		  .help = "The subject of the reply. The default is `Auto:` and the subject of the message." },
		{ .name = "--share-with", .value = "WHO", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY,
		  .help = "Open all folders to WHO, a user or `group:NAME` of the same domain." },
		{ .name = "--access", .value = "read|write", .flags = OPTION_ONCE, .needs = "--share-with",
		  .help = "What they may do there. The default is `read`." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.check = check_user_leave,
	.run_with_status = run_user_leave,
};
/* clang-format on */
