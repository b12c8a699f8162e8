/* cmd_acl.c - `roost acl show|set|remove`: who may do what in a folder. */
#include <stdio.h>
#include <string.h>

#include "acl_words.h"
#include "folder_admin.h"
#include "grantee.h"
#include "cluster.h"
#include "user_name.h"

/* ---- show ---- */

struct acl_command {
	struct folder_admin *f;
	const char *who; /* as it is stored, without the minus of a denial */
	enum grantee_state state;
};

static bool run_acl_show(const struct args *a, struct fault *why)
{
	static const struct table_column columns[] = { { "identifier", "WHO", -24, false },
		                                       { "rights", "RIGHTS", -12, true },
		                                       { "name", "NAME", 0, true },
		                                       { 0 } };
	struct folder_admin *f = folder_admin_new(a);
	struct printer *out = a->out;
	struct bytes name, who;
	acl_rights_t rights;

	if (!folder_parse(f, a->operands[0], &name, why) || !folder_get_acl(f, name, why))
		return false;
	printer_field(out, "folder", cell_str(folder_display(f, name)));
	printer_list(out, "acl", columns);
	for (struct bytes rest = buffer_bytes(&f->acl); acl_next_with(a->config, &rest, &who, &rights);)
		PRINTER_ROW(out, cell_text(who), cell_str(folder_letters(f, rights)),
		            cell_str(acl_word_of_rights(rights)));
	if (f->acl.n == 0)
		printer_text(out, "nobody has rights in %s\n", folder_display(f, name));
	return true;
}

/* ---- set and remove ---- */

/* Many words, such as "edit" and "list", consist of valid letters, and would grant the right to delete. */
static bool looks_like_letters(struct bytes text)
{
	const char *order = "lrswipkxtecdan";
	bool is_ordered = true;

	for (size_t i = 0; i < text.n; i++) {
		if (bytes_find(text, text.p[i]) < i)
			return false;
		is_ordered = is_ordered && (order = strchr(order, text.p[i])) != NULL;
	}
	return is_ordered || (bytes_find(text, 'l') < text.n && bytes_find(text, 'r') < text.n);
}

static bool parse_rights(const struct args *a, acl_rights_t *rights_r)
{
	const char *typed = a->operands[2];
	const struct bytes letters = acl_letters_of_word(bytes_of(typed));

	return typed[0] != '\0' && looks_like_letters(letters) && acl_rights_parse(a->config, letters, rights_r);
}

static bool check_acl_set(const struct args *a, struct fault *why)
{
	acl_rights_t rights;

	return parse_rights(a, &rights) ||
	       fault_set(why, FAULT_CLIENT,
	                 "RIGHTS must be none, read, post, append, write, delete or all, or letters of lrswipkxtean in "
	                 "this order");
}

static bool check_identifier(struct acl_command *c, struct fault *why)
{
	if (!grantee_look_up(c->f->args, &c->who, &c->state, why))
		return false;
	if (c->state != GRANTEE_UNKNOWN || grantee_is_group(c->who) || args_has(c->f->args, "--force"))
		return true;
	return fault_set(why, FAULT_CLIENT,
	                 "there is no user %s; a group is written group:NAME; --force accepts any name", c->who);
}

/* Without `crossdomains`, users see only the folders of their own domain. */
static bool check_same_domain(struct acl_command *c, struct bytes folder, struct fault *why)
{
	const struct args *a = c->f->args;
	const struct names names = names_of(a->config, bytes_of(c->who), false);

	if (!names.virt || user_name_is_acl_keyword(names.user) || args_has(a, "--force") ||
	    names_is_deleted(folder, NULL, NULL) || names_is_in_own_domain(&names, folder))
		return true;
	if (names_is_visible(&names, folder))
		return strchr(c->who, '@') != NULL ||
		       fault_set(why, FAULT_CLIENT, "%s is in a domain, so write the user as %s@DOMAIN",
		                 folder_display(c->f, folder), c->who);
	return fault_set(why, FAULT_CLIENT,
	                 "%s cannot see %s, which is in another domain; %s; --force sets the rights anyway", c->who,
	                 folder_display(c->f, folder),
	                 strchr(c->who, '@') == NULL ? "write the user as NAME@DOMAIN"
	                                             : "share a folder of their own domain instead");
}

/* Sets c->who, and *SIGN_R to the prefix of the entry. */
static bool parse_identifier(struct acl_command *c, const char **sign_r, struct fault *why)
{
	const char *typed = c->f->args->operands[1];
	struct buffer spelled = { 0 };
	bool ok = true;

	c->who = typed + (typed[0] == '-');
	if (!grantee_is_group(c->who) && !bytes_is_ascii(user_name_domain(c->f->args->config, bytes_of(c->who)))) {
		ok = cluster_spell_user(c->f->args->config, bytes_of(c->who), &spelled, why);
		c->who = arena_str(c->f->arena, buffer_bytes(&spelled));
	}
	buffer_fini(&spelled);
	*sign_r = typed[0] == '-' || args_has(c->f->args, "--deny") ? "-" : "";
	return ok;
}

static bool find_targets(struct acl_command *c, struct folder_list *list_r, struct fault *why)
{
	struct folder *only = arena_zalloc(c->f->arena, sizeof(*only));

	*list_r = (struct folder_list){ .at = only, .count = 1 };
	return folder_parse(c->f, c->f->args->operands[0], &only->name, why) &&
	       (!args_has(c->f->args, "--recursive") || folder_find_tree(c->f, only->name, list_r, why));
}

static const struct table_column change_columns[] = {
	{ .key = "folder" }, { .key = "identifier" }, { .key = "rights" }, { 0 }
};

static bool change_entry(struct acl_command *c, struct bytes name, const char *identifier, acl_rights_t rights,
                         struct fault *why)
{
	struct folder_admin *f = c->f;
	const char *letters = folder_letters(f, rights);

	if (!folder_set_rights(f, name, identifier, rights, why))
		return false;
	PRINTER_ROW(f->args->out, cell_str(folder_display(f, name)), cell_str(identifier), cell_str(letters));
	if (rights == 0)
		printer_text(f->args->out, "%s: removed the entry of %s\n", folder_display(f, name), identifier);
	else
		printer_text(f->args->out, "%s: %s %s %s\n", folder_display(f, name), c->who,
		             identifier[0] == '-' ? "is denied" : "has", letters);
	return true;
}

static bool run_acl_set(const struct args *a, struct fault *why)
{
	struct acl_command c = { .f = folder_admin_new(a) };
	struct folder_list targets;
	const char *sign;
	acl_rights_t rights = 0;

	(void)parse_rights(a, &rights);
	if (!parse_identifier(&c, &sign, why) || !find_targets(&c, &targets, why) ||
	    (rights != 0 && (!check_same_domain(&c, targets.at->name, why) || !check_identifier(&c, why))))
		return false;
	printer_list(a->out, "changed", change_columns);
	for (size_t i = 0; i < targets.count; i++) {
		if (!change_entry(&c, targets.at[i].name, arena_printf(c.f->arena, "%s%s", sign, c.who), rights, why))
			return false;
	}
	if (c.state == GRANTEE_UNKNOWN && grantee_is_group(c.who))
		(void)fprintf(stderr,
		              "warning: `roost group` does not know %s; it must come from groups_file, the "
		              "system or LDAP\n",
		              c.who);
	return true;
}

static bool run_acl_remove(const struct args *a, struct fault *why)
{
	struct acl_command c = { .f = folder_admin_new(a) };
	const char *sign, *identifier;
	struct folder_list targets;
	bool was_found = false;

	if (!parse_identifier(&c, &sign, why) || !find_targets(&c, &targets, why))
		return false;
	identifier = arena_printf(c.f->arena, "%s%s", sign, c.who);
	printer_list(a->out, "changed", change_columns);
	for (size_t i = 0; i < targets.count; i++) {
		if (!folder_get_acl(c.f, targets.at[i].name, why))
			return false;
		if (acl_get_for(buffer_bytes(&c.f->acl), a->config, bytes_of(identifier)) == 0)
			continue;
		was_found = true;
		if (!change_entry(&c, targets.at[i].name, identifier, 0, why))
			return false;
	}
	return was_found ||
	       fault_set(why, FAULT_CLIENT, "%s has no entry for %s; see `roost acl show`", a->operands[0], identifier);
}

/* clang-format off */
#define OPTION_RECURSIVE { .name = "--recursive", .help = "Also change the folders below FOLDER." }

const struct cli_command roost_acl = {
	.name = "acl",
	.summary = "Show and change the rights in a folder",
	.description = "Rights are granted to a user, to `group:NAME`, or to `anyone`.",
	.example = "roost acl set Projects group:staff write\n"
	           "roost acl show Projects\n"
	           "roost acl list --user fred",
	.manual = "sharing.md",
};

const struct cli_command roost_acl_show = {
	.name = "acl show",
	.summary = "Show who has which rights in a folder",
	.operands = "FOLDER",
	.description = "Lists the entries of FOLDER. An entry that begins with a minus sign denies its rights.",
	.example = "roost acl show --user fred INBOX",
	.options = OPTIONS(OPTION_FOLDER_OWNER, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_acl_show,
};

const struct cli_command roost_acl_set = {
	.name = "acl set",
	.summary = "Grant or deny rights in a folder",
	.operands = "FOLDER WHO RIGHTS",
	.description = "Replaces the rights of WHO, which is a user, `group:NAME` or `anyone`. RIGHTS are letters of "
	               "RFC 4314, or one of these names:\n\n"
	               "- `read`: List and read the folder (`lrs`).\n"
	               "- `post`: Also send mail to it (`lrsp`).\n"
	               "- `append`: Also add messages (`lrsip`).\n"
	               "- `write`: Also change flags, delete messages, and create and delete folders (`lrswipkxte`).\n"
	               "- `all`: Also change its rights (`lrswipkxtea`).\n"
	               "- `delete`: Read, and delete messages and the folder (`lrxte`).\n"
	               "- `none`: Remove the entry.",
	.example = "roost acl set Projects group:staff write\n"
	           "roost acl set --user fred INBOX vera read",
	.options = OPTIONS(OPTION_FOLDER_OWNER, OPTION_RECURSIVE,
		{ .name = "--deny", .help = "Deny the rights, even if another entry grants them." },
		{ .name = "--force", .help = "Accept a user who does not exist, or is in another domain." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.check = check_acl_set,
	.run = run_acl_set,
};

const struct cli_command roost_acl_remove = {
	.name = "acl remove",
	.summary = "Remove an entry from a folder's rights",
	.operands = "FOLDER WHO",
	.description = "Removes the entry of WHO. They keep the rights that other entries grant them.",
	.example = "roost acl remove Projects vera",
	.options = OPTIONS(OPTION_FOLDER_OWNER, OPTION_RECURSIVE,
		{ .name = "--deny", .help = "Remove the entry that denies rights." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_acl_remove,
};
/* clang-format on */
