/* cmd_group.c - `roost group`: the groups in the registry. Rights name a group and not its id, so creating and deleting
 * one looks for the folders that name it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alias_edit.h"
#include "arena_grow.h"
#include "domain_limits.h"
#include "folder_admin.h"
#include "group.h"
#include "registry_remote.h"
#include "user_name.h"

#define MEMBERS_PER_UPDATE 25 /* each takes up to four of REGISTRY_MAX_KEYS */

struct group_member {
	const char *id, *name;
	bool is_deleted;
};

struct group_command {
	struct folder_admin *f;
	struct registry_remote *registry;
	const char *name;   /* as it is stored */
	const char *prefix; /* of the records of its members */

	struct group_member *members; /* that are named, or listed */
	size_t count, cap;
	size_t next;    /* the first of MEMBERS in the current update */
	size_t changed; /* by the current update */
	bool adds;
};

static bool open_registry(struct group_command *c, struct fault *why)
{
	c->registry = registry_remote_open_in(c->f->arena, c->f->args->config, NULL, why);
	return c->registry != NULL;
}

static struct bytes typed_name(const struct args *a)
{
	const struct bytes typed = bytes_of(a->operands[0]);

	return acl_is_group(typed) ? bytes_from(typed, bytes_find(typed, ':') + 1) : typed;
}

/* Sets c->name, and c->prefix if the group exists. */
static const json_t *find_group(struct group_command *c, struct registry_txn *t, struct fault *why)
{
	const struct bytes name = group_name(t, c->f->args->config, typed_name(c->f->args));
	const json_t *group = registry_get(t, GROUP_RECORDS, name);

	c->name = arena_str(c->f->arena, name);
	if (group != NULL)
		c->prefix = arena_str(c->f->arena, group_member_name(t, group, ""));
	else
		(void)fault_set(why, FAULT_CLIENT, "there is no group %s", c->name);
	return group;
}

static struct bytes member_name(struct group_command *c, const struct group_member *m)
{
	return bytes_of(arena_printf(c->f->arena, "%s%s", c->prefix, m->id));
}

static struct group_member *add_member(struct group_command *c, struct bytes id)
{
	c->members = arena_grow(c->f->arena, c->members, c->count, &c->cap, sizeof(*c->members));
	c->members[c->count] = (struct group_member){ .id = arena_str(c->f->arena, id) };
	return &c->members[c->count++];
}

/* ---- folders that name the group ---- */

static bool names_group(void *arg, struct bytes name, struct bytes acl)
{
	struct group_command *c = arg;
	acl_rights_t rights;
	struct bytes who;

	(void)name;
	while (acl_next(&acl, &who, &rights)) {
		if (acl_is_group(who) && user_name_same(c->f->args->config, bytes_from(who, bytes_find(who, ':') + 1),
		                                        typed_name(c->f->args)))
			return true;
	}
	return false;
}

static bool find_group_folders(struct group_command *c, struct folder_list *list_r, struct fault *why)
{
	struct cluster_page page = { .choice = MAILBOXES_NAMING_GROUP, .subject = typed_name(c->f->args) };

	return folder_find(c->f, &page, names_group, c, list_r, why);
}

static void print_folders(struct group_command *c, const struct folder_list *list, const char *heading)
{
	static const struct table_column columns[] = { { .key = "name" }, { 0 } };
	struct printer *out = c->f->args->out;

	printer_list(out, "folders", columns);
	if (list->count > 0)
		printer_text(out, "%s\n", heading);
	for (size_t i = 0; i < list->count; i++) {
		PRINTER_ROW(out, cell_str(folder_display(c->f, list->at[i].name)));
		printer_text(out, "  %s\n", folder_display(c->f, list->at[i].name));
	}
}

/* ---- members ---- */

static bool find_named_members(void *arg, struct registry_txn *t, struct fault *why)
{
	struct group_command *c = arg;
	const struct args *a = c->f->args;
	const size_t end = c->count + MEMBERS_PER_UPDATE;
	struct account account;

	while (c->count + 1 < a->count && c->count < end) {
		const char *typed = a->operands[c->count + 1];

		/* A deleted user has only an id. */
		if ((c->adds || !account_by_id(t, bytes_of(typed), &account)) &&
		    !registry_remote_account(t, a->config, typed, &account, why))
			return false;
		add_member(c, bytes_of(account.id))->name = arena_str(c->f->arena, bytes_of(account.name));
	}
	return true;
}

static bool find_all_named_members(struct group_command *c, struct fault *why)
{
	while (c->count + 1 < c->f->args->count) {
		if (!registry_remote_run(c->registry, find_named_members, c, why))
			return false;
	}
	return true;
}

static bool change_members(void *arg, struct registry_txn *t, struct fault *why)
{
	struct group_command *c = arg;
	const json_t *group = find_group(c, t, why);
	uint64_t count = json_get_number(group, "members");

	c->changed = 0;
	for (size_t i = c->next; group != NULL && i < c->count && i < c->next + MEMBERS_PER_UPDATE; i++) {
		const struct bytes name = member_name(c, &c->members[i]);

		if ((registry_get(t, MEMBER_RECORDS, name) != NULL) == c->adds)
			continue;
		c->changed++;
		if (c->adds)
			(void)registry_edit(t, MEMBER_RECORDS, name);
		else
			registry_remove(t, MEMBER_RECORDS, name);
	}
	if (group == NULL)
		return false;
	if (c->adds && count + c->changed > GROUP_MAX_MEMBERS)
		return fault_set(why, FAULT_LIMIT, "the group %s has too many members (limit: %d)", c->name,
		                 GROUP_MAX_MEMBERS);
	count = c->adds ? count + c->changed : count > c->changed ? count - c->changed : 0;
	registry_set_number(registry_edit(t, GROUP_RECORDS, bytes_of(c->name)), "members", count);
	return true;
}

static bool apply_members(struct group_command *c, struct fault *why)
{
	struct printer *out = c->f->args->out;
	size_t changed = 0;

	for (c->next = 0; c->next < c->count; c->next += MEMBERS_PER_UPDATE) {
		if (!registry_remote_run(c->registry, change_members, c, why))
			return changed > 0 && fault_context(why, "after %zu users", changed);
		changed += c->changed;
	}
	/* This may be the repetition of a removal that a frontend has not confirmed. */
	if (!c->adds && changed == 0)
		registry_remote_wait_once(c->f->args->config);
	printer_field(out, "group", cell_str(c->name));
	printer_field(out, c->adds ? "added" : "removed", cell_number(changed));
	if (c->count > 0)
		printer_text(out, "%s: %s %zu member%s\n", c->name, c->adds ? "added" : "removed", changed,
		             changed == 1 ? "" : "s");
	if (changed < c->count)
		printer_text(out, "%zu of the users %s\n", c->count - changed,
		             c->adds ? "belonged to it already" : "did not belong to it");
	return true;
}

static bool warn_about_aliases(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct group_command *c = arg;
	const json_t *group = registry_peek(t, GROUP_RECORDS, bytes_of(c->name));
	struct fault problem;

	(void)why;
	if (!alias_check_group(t, alias_group_value(t, bytes_of(c->name), group), &problem))
		(void)fprintf(stderr, "warning: mail is now deferred for %s\n", problem.what);
	return true;
}

static bool run_change(const struct args *a, bool adds, struct fault *why)
{
	struct group_command c = { .f = folder_admin_new(a), .adds = adds };

	return open_registry(&c, why) && find_all_named_members(&c, why) && apply_members(&c, why) &&
	       (!adds || registry_remote_run(c.registry, warn_about_aliases, &c, why));
}

static bool run_group_add(const struct args *a, struct fault *why)
{
	return run_change(a, true, why);
}

static bool run_group_remove(const struct args *a, struct fault *why)
{
	return run_change(a, false, why);
}

static bool note_member(void *arg, struct bytes name, const json_t *record)
{
	struct group_command *c = arg;

	(void)record;
	(void)add_member(c, bytes_from(name, strlen(c->prefix)));
	return true;
}

static bool list_members(void *arg, struct registry_txn *t, struct fault *why)
{
	struct group_command *c = arg;

	c->count = 0;
	if (find_group(c, t, why) == NULL)
		return false;
	registry_list(t, MEMBER_RECORDS, bytes_of(c->prefix), BYTES_NONE, note_member, c);
	return true;
}

/* ---- create and delete ---- */

static bool check_group_name(const struct args *a, struct fault *why)
{
	const struct bytes name = typed_name(a);
	bool ok = name.n > 0 && name.n <= GROUP_MAX_NAME && ascii_is_alnum(name.p[0]);

	for (size_t i = 0; ok && i < name.n; i++)
		ok = ascii_is_alnum(name.p[i]) || strchr("._-@", name.p[i]) != NULL;
	return ok || fault_set(why, FAULT_CLIENT,
	                       "a group's name has at most %d ASCII letters, digits and ._-@, and begins with a letter "
	                       "or digit",
	                       GROUP_MAX_NAME);
}

static bool check_absent(void *arg, struct registry_txn *t, struct fault *why)
{
	struct group_command *c = arg;

	return find_group(c, t, why) == NULL || fault_set(why, FAULT_CLIENT, "the group %s exists already", c->name);
}

static bool write_group(void *arg, struct registry_txn *t, struct fault *why)
{
	struct group_command *c = arg;
	char id[ACCOUNT_ID_LENGTH + 1];

	if (!check_absent(c, t, why) || !domain_check_open(t, domain_in_name(t, bytes_of(c->name)), why))
		return false;
	account_new_id(id);
	registry_set_text(registry_edit(t, GROUP_RECORDS, bytes_of(c->name)), "id", bytes_of(id));
	return true;
}

static bool run_group_create(const struct args *a, struct fault *why)
{
	struct group_command c = { .f = folder_admin_new(a), .adds = true };
	struct folder_list folders;

	if (!open_registry(&c, why) || !registry_remote_run(c.registry, check_absent, &c, why) ||
	    !find_all_named_members(&c, why) || !find_group_folders(&c, &folders, why))
		return false;
	if (folders.count > 0 && !args_has(a, "--keep-rights"))
		return fault_set(why, FAULT_LIMIT,
		                 "group:%s is still in the rights of %s%s; remove it with `roost acl remove`, or add "
		                 "--keep-rights to give those rights to the new group",
		                 c.name, folder_display(c.f, folders.at[0].name),
		                 folders.count > 1 ? arena_printf(c.f->arena, " and %zu more", folders.count - 1) : "");
	if (!registry_remote_run(c.registry, write_group, &c, why))
		return false;
	printer_text(a->out, "created the group %s\n", c.name);
	if (!apply_members(&c, why))
		return false;
	print_folders(&c, &folders, "these folders name it in their rights:");
	return true;
}

static bool remove_group(void *arg, struct registry_txn *t, struct fault *why)
{
	struct group_command *c = arg;

	if (!list_members(c, t, why))
		return false;
	registry_remove(t, GROUP_RECORDS, bytes_of(c->name));
	return true;
}

static bool remove_member_records(void *arg, struct registry_txn *t, struct fault *why)
{
	struct group_command *c = arg;

	(void)why;
	for (size_t i = c->next; i < c->count && i < c->next + MEMBERS_PER_UPDATE; i++)
		registry_remove(t, MEMBER_RECORDS, member_name(c, &c->members[i]));
	return true;
}

static bool run_group_delete(const struct args *a, struct fault *why)
{
	struct group_command c = { .f = folder_admin_new(a) };
	struct folder_list folders;

	if (!open_registry(&c, why) || !find_group_folders(&c, &folders, why) ||
	    !registry_remote_run(c.registry, remove_group, &c, why))
		return false;
	/* Records that a failure leaves behind have no effect. */
	while (c.next < c.count && registry_remote_run(c.registry, remove_member_records, &c, why))
		c.next += MEMBERS_PER_UPDATE;
	printer_field(a->out, "deleted", cell_str(c.name));
	printer_text(a->out, "deleted the group %s\n", c.name);
	print_folders(&c, &folders, "these folders still name it; remove the entries with `roost acl remove`:");
	return true;
}

/* ---- list and show ---- */

static bool print_group(void *out, struct bytes name, const json_t *record)
{
	PRINTER_ROW(out, cell_text(name), cell_number(json_get_number(record, "members")));
	return true;
}

static bool print_groups(void *out, struct registry_txn *t, struct fault *why)
{
	static const struct table_column columns[] = { { "name", "GROUP", -24, false },
		                                       { "members", "MEMBERS", 7, true },
		                                       { 0 } };

	(void)why;
	printer_list(out, "groups", columns);
	registry_list(t, GROUP_RECORDS, BYTES_NONE, BYTES_NONE, print_group, out);
	return true;
}

static bool run_group_list(const struct args *a, struct fault *why)
{
	return registry_remote_once(a->config, print_groups, a->out, why);
}

static int compare_members(const void *a, const void *b)
{
	return strcmp(((const struct group_member *)a)->name, ((const struct group_member *)b)->name);
}

static bool read_members(void *arg, struct registry_txn *t, struct fault *why)
{
	struct group_command *c = arg;
	struct account account;

	if (!list_members(c, t, why))
		return false;
	for (struct group_member *m = c->members; m != NULL && m < c->members + c->count; m++) {
		account_from_record(m->id, registry_peek(t, ACCOUNT_RECORDS, bytes_of(m->id)), &account);
		m->name = arena_str(c->f->arena, bytes_of(account.name));
		m->is_deleted = account.state == ACCOUNT_DELETED || account.record == NULL;
	}
	if (c->count > 1)
		qsort(c->members, c->count, sizeof(*c->members), compare_members);
	return true;
}

static bool run_group_show(const struct args *a, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "name" }, { .key = "account" }, { .key = "deleted" }, { 0 }
	};
	struct group_command c = { .f = folder_admin_new(a) };
	struct printer *out = a->out;
	struct folder_list folders;

	if (!open_registry(&c, why) || !registry_remote_run(c.registry, read_members, &c, why) ||
	    !find_group_folders(&c, &folders, why))
		return false;
	printer_field(out, "name", cell_str(c.name));
	printer_list(out, "members", columns);
	printer_text(out, "%s\n", c.count > 0 ? "members:" : "the group has no members");
	for (size_t i = 0; i < c.count; i++) {
		const struct group_member *m = &c.members[i];

		PRINTER_ROW(out, cell_str(m->name), cell_str(m->id), cell_bool(m->is_deleted));
		printer_text(out, "  %s%s\n", m->name,
		             m->is_deleted ? arena_printf(c.f->arena, " (deleted, account %s)", m->id) : "");
	}
	print_folders(&c, &folders, "folders:");
	return true;
}

/* clang-format off */
const struct cli_command roost_group = {
	.name = "group",
	.summary = "Manage groups of users, for rights in folders",
	.description = "The command waits until all connected daemons have its change. Groups from `groups_file`, the "
	               "system or LDAP count in addition, and are not shown here.",
	.example = "roost group create staff fred vera",
	.manual = "sharing.md",
};

const struct cli_command roost_group_create = {
	.name = "group create",
	.summary = "Create a group",
	.operands = "GROUP [USER...]",
	.description = "Creates GROUP with the users as its members. It refuses a name that the rights of a folder "
	               "still contain, because the new members would get those rights.",
	.example = "roost group create staff fred vera",
	.options = OPTIONS({ .name = "--keep-rights", .help = "Give the group the rights that its name has already." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = check_group_name,
	.run = run_group_create,
};

const struct cli_command roost_group_delete = {
	.name = "group delete",
	.summary = "Delete a group",
	.operands = "GROUP",
	.description = "Deletes GROUP, and lists the folders whose rights still name it.",
	.example = "roost group delete staff",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.run = run_group_delete,
};

const struct cli_command roost_group_add = {
	.name = "group add",
	.summary = "Add users to a group",
	.operands = "GROUP USER...",
	.description = "A member who is renamed stays in the group. A new user who gets a member's old name does not "
	               "join it.",
	.example = "roost group add staff uma",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_group_add,
};

const struct cli_command roost_group_remove = {
	.name = "group remove",
	.summary = "Remove users from a group",
	.operands = "GROUP USER...",
	.description = "To remove a deleted user, give the account id that `roost group show` prints.",
	.example = "roost group remove staff uma",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_REVOKES,
	.run = run_group_remove,
};

const struct cli_command roost_group_list = {
	.name = "group list",
	.summary = "List the groups",
	.description = "Lists the groups, each with the number of its members.",
	.example = "roost group list",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_group_list,
};

const struct cli_command roost_group_show = {
	.name = "group show",
	.summary = "Show a group's members and folders",
	.operands = "GROUP",
	.description = "Lists the members of GROUP, and the folders whose rights name it.",
	.example = "roost group show staff",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_group_show,
};
/* clang-format on */
