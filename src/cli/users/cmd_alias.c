/* cmd_alias.c - `roost alias add`, `set`, `remove` and `delete`. */
#include <stdio.h>
#include <string.h>

#include "alias_edit.h"
#include "alias_target.h"
#include "cluster.h"
#include "colleagues.h"
#include "command.h"
#include "group.h"
#include "names.h"
#include "registry_remote.h"
#include "tree_home.h"
#include "user_name.h"

struct alias_change {
	const struct args *args;
	struct bytes name;
	struct address_target targets[ALIAS_MAX_CHANGES];
	size_t count;
	size_t given_count; /* the targets from options, which come first */
	bool is_deleted, lacks_postmaster, has_unknown_domain;
};

static const char *key_of(struct alias_change *c, const char *address)
{
	return arena_str(c->args->arena, address_key(c->args->config, bytes_of(address), c->args->arena));
}

static bool read_folder_option(struct alias_change *c, const char *folder, bool must_exist, struct fault *why)
{
	struct buffer internal = { 0 };
	struct cluster_record found = { .exists = true };
	bool ok = tree_home_root(c->args->config, folder, true, &internal, why);
	size_t offset;

	if (ok && names_owner_level(buffer_bytes(&internal), &offset).n > 0)
		ok = fault_set(why, FAULT_CLIENT, "%s is a user's folder; only a shared one can be a target", folder);
	ok = ok && (!must_exist || cluster_look_up(c->args->config, buffer_bytes(&internal), &found, why));
	c->targets[c->count++] = (struct address_target){ TARGET_FOLDER,
		                                          arena_str(c->args->arena, buffer_bytes(&internal)), folder };
	buffer_fini(&internal);
	return ok && (found.exists || fault_set(why, FAULT_CLIENT, "there is no shared folder %s", folder));
}

static bool read_target_options(struct alias_change *c, bool is_addition, struct fault *why)
{
	const char *value;

	for (size_t i = 0; (value = args_next(c->args, "--folder", &i)) != NULL;) {
		if (!read_folder_option(c, value, is_addition, why))
			return false;
	}
	for (size_t i = 0; (value = args_next(c->args, "--forward", &i)) != NULL;) {
		if (!alias_check_forward(bytes_of(value), why))
			return false;
		c->targets[c->count++] = (struct address_target){ TARGET_FORWARD, value, value };
	}
	c->given_count = c->count;
	return true;
}

/* Without `virtdomains`, fred@DOMAIN is the user fred only if DOMAIN is the site's. */
static bool may_be_local(struct alias_change *c, struct registry_txn *t, const char *word)
{
	const struct bytes domain = address_split(bytes_of(word)).domain;

	return domain.n == 0 || bytes_equal_nocase(domain, address_split(c->name).domain) ||
	       address_domain_is_ours(t, c->args->config, domain);
}

/* A name without a domain is in the default domain, and not in that of the alias. */
static bool no_such_target(struct alias_change *c, struct registry_txn *t, const char *word, struct fault *why)
{
	const char *full = arena_printf(c->args->arena, "%s@%.*s", word, BYTES_FMT(address_split(c->name).domain));
	struct account user;

	if (account_by_name(t, c->args->config, bytes_of(full), &user) ||
	    alias_find(t, bytes_of(key_of(c, full))).n > 0)
		return fault_set(why, FAULT_CLIENT, "there is no user or alias %s; did you mean %s?", word, full);
	return fault_set(why, FAULT_CLIENT, "there is no user or alias %s", word);
}

static bool is_group_word(const char *word)
{
	return bytes_starts_nocase(bytes_of(word), BYTES_LIT(GROUP_TARGET_PREFIX));
}

static bool find_group_target(struct alias_change *c, struct registry_txn *t, const char *word,
                              struct address_target *target_r, struct fault *why)
{
	const struct bytes given = bytes_of(word + strlen(GROUP_TARGET_PREFIX));
	const json_t *group = group_find(t, c->args->config, given);
	const char *value;

	if (group == NULL)
		return fault_set(why, FAULT_CLIENT, "there is no group %.*s; see `roost group list`", BYTES_FMT(given));
	value = alias_group_value(t, group_name(t, c->args->config, given), group);
	*target_r = (struct address_target){ TARGET_GROUP, arena_str(c->args->arena, bytes_of(value)), word };
	return true;
}

/* Reading the record makes the update depend on it, so the domain cannot be deleted meanwhile. */
static bool check_own_domain(struct alias_change *c, struct registry_txn *t, struct bytes domain, struct fault *why)
{
	return domain.n == 0 || registry_get(t, DOMAIN_RECORDS, domain) != NULL ||
	       address_domain_is_ours(t, c->args->config, domain) ||
	       fault_set(why, FAULT_CLIENT, "the cluster has no domain %.*s; `roost domain create` adds it",
	                 BYTES_FMT(domain));
}

static bool find_domain_target(struct alias_change *c, struct registry_txn *t, const char *word,
                               struct address_target *target_r, struct fault *why)
{
	if (!alias_check_name(bytes_of(word), why))
		return false;
	*target_r = (struct address_target){ TARGET_DOMAIN, key_of(c, word) + 1, word };
	return check_own_domain(c, t, address_split(c->name).domain, why) &&
	       check_own_domain(c, t, bytes_of(target_r->value), why);
}

/* WORD is a user, else an alias, else an address at another site. */
static bool find_address_target(struct alias_change *c, struct registry_txn *t, const char *word,
                                struct address_target *target_r, struct fault *why)
{
	const struct config *config = c->args->config;
	const bool is_local = may_be_local(c, t, word);
	const char *key = key_of(c, word);
	const struct bytes alias = strcmp(key, "") == 0 ? BYTES_NONE : alias_find(t, bytes_of(key));
	struct account user;

	if (address_split(bytes_of(word)).detail.n > 0 && is_local)
		return fault_set(why, FAULT_CLIENT, "the target %s cannot have a detail; that of each message is kept",
		                 word);
	if ((strchr(word, '+') == NULL && account_by_name(t, config, bytes_of(word), &user)) ||
	    (is_local && address_account(t, config, bytes_of(word), &user)))
		*target_r = (struct address_target){ TARGET_ACCOUNT, arena_str(c->args->arena, bytes_of(user.id)),
			                             word };
	else if (alias.n > 0 && (is_local || alias.n == strlen(key)))
		*target_r = (struct address_target){ TARGET_ALIAS, arena_str(c->args->arena, alias), word };
	else if (bytes_equal_str(c->name, key))
		return fault_set(why, FAULT_CLIENT, "that would be a loop: %s cannot be its own target", word);
	else if (!is_local)
		*target_r = (struct address_target){ TARGET_FORWARD, word, word };
	else if (!registry_remote_account(t, config, word, &user, why))
		return no_such_target(c, t, word, why);
	else
		*target_r = (struct address_target){ TARGET_ACCOUNT, arena_str(c->args->arena, bytes_of(user.id)),
			                             word };
	return target_r->kind != TARGET_FORWARD || alias_check_forward(bytes_of(word), why);
}

static bool find_target(struct alias_change *c, struct registry_txn *t, const char *word,
                        struct address_target *target_r, struct fault *why)
{
	struct bytes real;

	if (strcmp(word, ALIAS_DISCARD) == 0) {
		*target_r = (struct address_target){ TARGET_DISCARD, word, word };
		return true;
	}
	if (is_group_word(word))
		return find_group_target(c, t, word, target_r, why);
	if (word[0] == '@')
		return find_domain_target(c, t, word, target_r, why);
	real = address_follow_domain(t, c->args->config, bytes_of(word), c->args->arena);
	return find_address_target(c, t, arena_str(c->args->arena, real), target_r, why);
}

static bool check_daemons_know_targets(const struct args *a, struct fault *why)
{
	for (size_t i = 1; i < a->count; i++) {
		if (strcmp(a->operands[i], ALIAS_DISCARD) == 0)
			return alias_check_daemons(a->config, TARGET_DISCARD, why); /* it is the newest kind */
	}
	for (size_t i = 1; i < a->count; i++) {
		if (is_group_word(a->operands[i]) || a->operands[i][0] == '@')
			return alias_check_daemons(a->config, TARGET_GROUP, why);
	}
	return true;
}

static bool add_alias_targets(void *arg, struct registry_txn *t, struct fault *why)
{
	struct alias_change *c = arg;
	const struct config *config = c->args->config;
	const struct bytes domain = address_split(c->name).domain;

	alias_begin_addition(t);
	c->has_unknown_domain = domain.n > 0 && !address_domain_is_ours(t, config, domain) &&
	                        (user_names_have_domains(config) || address_has_domain_records(t));
	c->count = c->given_count;
	for (size_t i = 1; i < c->args->count; i++) {
		if (!find_target(c, t, c->args->operands[i], &c->targets[c->count++], why))
			return false;
	}
	if (!alias_add(t, c->args->config, c->name, c->targets, c->count, why))
		return false;
	if (args_has(c->args, "--hidden"))
		registry_set_flag(registry_edit(t, ALIAS_RECORDS, c->name), COLLEAGUES_HIDDEN, true);
	return true;
}

/* A deleted account no longer has its name, so the name is looked for among the targets. */
static bool remove_account_named(struct alias_change *c, struct registry_txn *t, const char *word)
{
	const json_t *record = registry_get(t, ALIAS_RECORDS, c->name);
	const struct config *config = c->args->config;
	struct bytes name = bytes_of(word);

	if (!user_names_have_domains(config) && may_be_local(c, t, word))
		name = bytes_sub(name, 0, bytes_rfind(name, '@'));
	for (size_t i = 0; alias_target_at(record, TARGET_ACCOUNT, i) != NULL; i++) {
		const char *id = arena_str(c->args->arena, bytes_of(alias_target_at(record, TARGET_ACCOUNT, i)));
		const struct bytes user = bytes_of(
			json_get_text(registry_peek(t, ACCOUNT_RECORDS, bytes_of(id)), "name"));

		if (user_name_same(config, user, name) || user_name_same(config, user, bytes_of(word)) ||
		    strcmp(id, word) == 0)
			return alias_remove(t, c->name, &(struct address_target){ TARGET_ACCOUNT, id, word });
	}
	return false;
}

/* The group may have been deleted. */
static bool remove_group_named(struct alias_change *c, struct registry_txn *t, const char *word)
{
	const struct bytes name = group_name(t, c->args->config, bytes_of(word + strlen(GROUP_TARGET_PREFIX)));
	const json_t *record = registry_get(t, ALIAS_RECORDS, c->name);
	const char *value;

	for (size_t i = 0; (value = alias_target_at(record, TARGET_GROUP, i)) != NULL; i++) {
		if (bytes_equal(target_group_name(bytes_of(value)), name))
			return alias_remove(t, c->name,
			                    &(struct address_target){
						    TARGET_GROUP, arena_str(c->args->arena, bytes_of(value)), word });
	}
	return false;
}

static bool remove_target_named(struct alias_change *c, struct registry_txn *t, const char *word)
{
	if (strcmp(word, ALIAS_DISCARD) == 0)
		return alias_remove(t, c->name, &(struct address_target){ TARGET_DISCARD, word, word });
	if (is_group_word(word))
		return remove_group_named(c, t, word);
	if (word[0] == '@')
		return alias_remove(t, c->name, &(struct address_target){ TARGET_DOMAIN, key_of(c, word) + 1, word });
	return alias_remove(t, c->name, &(struct address_target){ TARGET_FORWARD, word, word }) ||
	       remove_account_named(c, t, word) ||
	       alias_remove(t, c->name, &(struct address_target){ TARGET_ALIAS, key_of(c, word), word });
}

static void note_postmaster(struct alias_change *c, struct registry_txn *t)
{
	const struct address parts = address_split(c->name);

	c->lacks_postmaster = (parts.local.n == 0 || bytes_equal_str(parts.local, "postmaster")) &&
	                      address_domain_is_ours(t, c->args->config, parts.domain) &&
	                      !address_has_postmaster(t, c->args->config, parts.domain);
}

static bool no_such_alias(const struct alias_change *c, struct fault *why)
{
	return fault_set(why, FAULT_CLIENT, "there is no alias %.*s", BYTES_FMT(c->name));
}

static bool remove_alias_targets(void *arg, struct registry_txn *t, struct fault *why)
{
	struct alias_change *c = arg;
	const char *missing = NULL;

	if (registry_get(t, ALIAS_RECORDS, c->name) == NULL)
		return no_such_alias(c, why);
	for (size_t i = 0; i < c->given_count; i++) {
		if (!alias_remove(t, c->name, &c->targets[i]))
			missing = c->targets[i].user;
	}
	for (size_t i = 1; i < c->args->count; i++) {
		if (!remove_target_named(c, t, c->args->operands[i]))
			missing = c->args->operands[i];
	}
	c->is_deleted = registry_get(t, ALIAS_RECORDS, c->name) == NULL;
	note_postmaster(c, t);
	return missing == NULL ||
	       fault_set(why, FAULT_CLIENT, "%s is not a target of %.*s", missing, BYTES_FMT(c->name));
}

static bool delete_alias(void *arg, struct registry_txn *t, struct fault *why)
{
	struct alias_change *c = arg;

	c->is_deleted = alias_delete(t, c->name);
	note_postmaster(c, t);
	return c->is_deleted || no_such_alias(c, why);
}

static void print_alias_change(struct alias_change *c, bool is_addition)
{
	struct printer *out = c->args->out;

	printer_field(out, "alias", cell_text(c->name));
	printer_field(out, "deleted", cell_bool(c->is_deleted));
	if (!is_addition)
		printer_text(out, "%s the alias %.*s\n", c->is_deleted ? "deleted" : "changed", BYTES_FMT(c->name));
	for (size_t i = 0; is_addition && i < c->count; i++)
		printer_text(out, "%.*s %s %s\n", BYTES_FMT(c->name),
		             c->targets[i].kind == TARGET_FORWARD  ? "is forwarded to the outside address"
		             : c->targets[i].kind == TARGET_DOMAIN ? "has the same addresses as"
		             : c->targets[i].kind == TARGET_FOLDER ? "is delivered to the shared folder"
		                                                   : "is delivered to",
		             c->targets[i].user);
	if (c->has_unknown_domain)
		(void)fprintf(stderr, "warning: the cluster has no domain %.*s; `roost domain create` adds it\n",
		              BYTES_FMT(address_split(c->name).domain));
	if (c->lacks_postmaster)
		printer_text(out, ADDRESS_POSTMASTER_HINT "\n",
		             arena_str(c->args->arena, address_split(c->name).domain));
}

static bool change_alias(const struct args *a, registry_update_fn *fn, struct fault *why)
{
	struct alias_change c = { .args = a };
	const bool is_addition = fn == add_alias_targets;
	bool ok;

	c.name = address_key(a->config, bytes_of(a->operands[0]), a->arena);
	ok = alias_check_name(bytes_of(a->operands[0]), why) &&
	     (fn == delete_alias || read_target_options(&c, is_addition, why)) &&
	     (!is_addition || (alias_check_no_inbox(a->config, c.name, why) && check_daemons_know_targets(a, why))) &&
	     registry_remote_once(a->config, fn, &c, why);
	if (ok)
		print_alias_change(&c, is_addition);
	return ok;
}

static bool run_alias_add(const struct args *a, struct fault *why)
{
	return change_alias(a, add_alias_targets, why);
}

static bool run_alias_remove(const struct args *a, struct fault *why)
{
	return change_alias(a, remove_alias_targets, why);
}

static bool run_alias_delete(const struct args *a, struct fault *why)
{
	return change_alias(a, delete_alias, why);
}

static bool store_alias_settings(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct alias_change *c = arg;

	if (registry_get(t, ALIAS_RECORDS, c->name) == NULL)
		return no_such_alias(c, why);
	registry_set_flag(registry_edit(t, ALIAS_RECORDS, c->name), COLLEAGUES_HIDDEN, args_has(c->args, "--hidden"));
	return true;
}

static bool run_alias_set(const struct args *a, struct fault *why)
{
	struct alias_change c = { .args = a, .name = address_key(a->config, bytes_of(a->operands[0]), a->arena) };
	const bool is_hidden = args_has(a, "--hidden");

	if (!alias_check_name(bytes_of(a->operands[0]), why))
		return false;
	if (!registry_remote_once(a->config, store_alias_settings, &c, why))
		return false;
	printer_field(a->out, "alias", cell_text(c.name));
	printer_field(a->out, "hidden", cell_bool(is_hidden));
	printer_text(a->out, "%.*s is %s in the domain's address book\n", BYTES_FMT(c.name),
	             is_hidden ? "hidden" : "not hidden");
	return true;
}

static bool check_alias_settings(const struct args *a, struct fault *why)
{
	return args_has(a, "--hidden") || args_has(a, "--no-hidden") ||
	       fault_set(why, FAULT_CLIENT, "give --hidden or --no-hidden");
}

static bool check_target_count(const struct args *a, struct fault *why)
{
	size_t count = a->count - 1;

	for (size_t i = 0; args_next(a, "--folder", &i) != NULL;)
		count++;
	for (size_t i = 0; args_next(a, "--forward", &i) != NULL;)
		count++;
	return (count > 0 && count <= ALIAS_MAX_CHANGES) ||
	       fault_set(why, FAULT_CLIENT, "name 1 to %d targets", ALIAS_MAX_CHANGES);
}

/* clang-format off */
#define TARGET_OPTIONS \
	{ .name = "--folder", .value = "NAME", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY, \
	  .help = "The target is this shared folder." }, \
	{ .name = "--forward", .value = "ADDRESS", .flags = OPTION_REPEATS | OPTION_NOT_EMPTY, \
	  .help = "The target is this outside address, even if it is in one of the site's domains." }
#define OPTION_HIDDEN_ALIAS { .name = "--hidden", .help = "Leave the alias out of the domain's address book." }

const struct cli_command roost_alias = {
	.name = "alias",
	.summary = "Manage aliases, forwarding addresses and catch-alls",
	.description = "An ALIAS is `local@domain`, `local` for every domain, or `@domain` for all addresses of the "
	               "domain that are otherwise unknown.",
	.example = "roost alias add sales@example.org fred anna\n"
	           "roost alias list",
	.manual = "addresses.md",
};

const struct cli_command roost_alias_add = {
	.name = "alias add",
	.summary = "Create an alias, or add targets to it",
	.operands = "ALIAS [TARGET...]",
	.description = "A TARGET is a user, another alias, `group:NAME`, an address in a domain of another site, or "
	               "`/dev/null`, which discards the mail. With "
	               "the TARGET `@DOMAIN`, the ALIAS `@OTHER` gives every address of DOMAIN a twin in OTHER. The "
	               "command refuses loops, and an ALIAS that is a user's address.",
	.example = "roost alias add sales@example.org fred anna\n"
	           "roost alias add support@example.org --folder Support\n"
	           "roost alias add all@example.org group:staff\n"
	           "roost alias add postmaster fred\n"
	           "roost alias add @example.com @example.org\n"
	           "roost alias add @example.org fred",
	.options = OPTIONS(TARGET_OPTIONS, OPTION_HIDDEN_ALIAS, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = check_target_count,
	.run = run_alias_add,
};

const struct cli_command roost_alias_set = {
	.name = "alias set",
	.summary = "Hide an alias in the domain's address book, or show it",
	.operands = "ALIAS",
	.description = "A hidden alias still receives mail.",
	.example = "roost alias set payroll@example.org --hidden",
	.options = OPTIONS(OPTION_HIDDEN_ALIAS,
		{ .name = "--no-hidden", .excludes = "--hidden", .help = "Show it there again." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = check_alias_settings,
	.run = run_alias_set,
};

const struct cli_command roost_alias_remove = {
	.name = "alias remove",
	.summary = "Remove targets from an alias",
	.operands = "ALIAS [TARGET...]",
	.description = "Removes each TARGET, as `roost alias show` prints it. An alias without targets is deleted.",
	.example = "roost alias remove sales@example.org anna",
	.options = OPTIONS(TARGET_OPTIONS, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = check_target_count,
	.run = run_alias_remove,
};

const struct cli_command roost_alias_delete = {
	.name = "alias delete",
	.summary = "Delete an alias",
	.operands = "ALIAS",
	.description = "Deletes ALIAS. Other aliases that have it as a target continue to deliver to their remaining "
	               "targets.",
	.example = "roost alias delete sales@example.org",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_alias_delete,
};
/* clang-format on */
