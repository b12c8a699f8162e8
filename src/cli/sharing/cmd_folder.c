/* cmd_folder.c - `roost folder create|delete|rename|list`, for shared folders and those of users. */
#include "cluster.h"
#include "domain_edit.h"
#include "folder_aliases.h"
#include "open_rename.h"
#include "page_options.h"

static bool parse_folder(struct folder_admin *f, const char *typed, struct bytes *name_r, struct fault *why)
{
	if (!folder_parse(f, typed, name_r, why))
		return false;
	/* All of the domain's users would be below it, and would be deleted or renamed with it. */
	if (bytes_equal_str(bytes_from(*name_r, bytes_find(*name_r, '!')), "!user"))
		return fault_set(why, FAULT_CLIENT, "%s is not a folder", folder_display(f, *name_r));
	return !names_is_user_root(*name_r) ||
	       fault_set(why, FAULT_CLIENT, "%s is an INBOX; use `roost user` to create, rename or delete users",
	                 folder_display(f, *name_r));
}

static struct bytes inbox_above(struct bytes name)
{
	size_t offset;
	const struct bytes owner = names_owner_level(name, &offset);

	return bytes_sub(name, 0, offset + owner.n);
}

static void note_found(void *found, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	(void)name, (void)location, (void)acl;
	*(bool *)found = is_active;
}

/* A server lets administrators create folders for a user who does not exist. */
static bool check_owner(struct folder_admin *f, struct bytes name, struct fault *why)
{
	const struct bytes inbox = inbox_above(name);
	bool exists = false;

	return inbox.n == 0 ||
	       (cluster_find(f->args->config, inbox, note_found, &exists, why) &&
	        (exists || fault_set(why, FAULT_CLIENT, "%s does not exist; create the user with `roost user create`",
	                             folder_display(f, inbox))));
}

/* A Cyrus server may ignore XPRIVATE. */
static bool remove_all_rights(struct folder_admin *f, struct bytes name, struct fault *why)
{
	struct bytes rest, who;
	acl_rights_t rights;
	bool ok = folder_get_acl(f, name, why);

	for (rest = arena_copy(f->arena, buffer_bytes(&f->acl)); ok && acl_next(&rest, &who, &rights);)
		ok = folder_run(f, "DELETEACL", name, folder_quote(f, who), why);
	return ok || fault_context(why, "the folder was created, but may not be private");
}

static bool run_folder_create(const struct args *a, struct fault *why)
{
	struct folder_admin *f = folder_admin_new(a);
	const char *rest = a->count > 1 ? folder_quote(f, bytes_of(a->operands[1])) : NULL;
	struct bytes name;
	bool is_private;

	if (!parse_folder(f, a->operands[0], &name, why) || !check_owner(f, name, why))
		return false;
	is_private = inbox_above(name).n == 0 && !args_has(a, "--inherit");
	if (is_private)
		rest = rest != NULL ? arena_printf(f->arena, "(XPRIVATE) %s", rest) : "(XPRIVATE)";
	if (!folder_run(f, "CREATE", name, rest, why) || (is_private && !remove_all_rights(f, name, why)))
		return false;
	printer_field(a->out, "created", cell_str(folder_display(f, name)));
	printer_text(a->out, "created %s%s\n", folder_display(f, name),
	             is_private ? "; it is private until you grant rights with `roost acl set`" : "");
	return true;
}

static bool run_folder_delete(const struct args *a, struct fault *why)
{
	static const struct table_column columns[] = { { .key = "name" }, { 0 } };
	struct folder_admin *f = folder_admin_new(a);
	struct folder_aliases aliases;
	struct folder_list tree;
	struct bytes root;

	if (!parse_folder(f, a->operands[0], &root, why) || !folder_find_tree(f, root, &tree, why))
		return false;
	if (!args_has(a, "--recursive") && (tree.count > 1 || !bytes_equal(tree.at[0].name, root)))
		return fault_set(why, FAULT_CLIENT, "%s has folders below it; add --recursive to delete them too",
		                 folder_display(f, root));
	if (!folder_aliases_find(f, root, &aliases, why) || !folder_aliases_check_none(f, &aliases, why))
		return false;
	printer_list(a->out, "deleted", columns);
	for (size_t i = tree.count; i-- > 0;) {
		if (!folder_run(f, "DELETE", tree.at[i].name, NULL, why))
			return false;
		PRINTER_ROW(a->out, cell_str(folder_display(f, tree.at[i].name)));
		printer_text(a->out, "deleted %s\n", folder_display(f, tree.at[i].name));
	}
	return true;
}

static bool run_folder_rename(const struct args *a, struct fault *why)
{
	struct folder_admin *f = folder_admin_new(a);
	struct folder_aliases aliases;
	struct bytes from, to;

	if (!parse_folder(f, a->operands[0], &from, why) || !parse_folder(f, a->operands[1], &to, why) ||
	    !check_owner(f, to, why) || !folder_aliases_find(f, from, &aliases, why) ||
	    (!folder_rename_suits_aliases(from, to) && !folder_aliases_check_none(f, &aliases, why)) ||
	    !folder_run(f, "RENAME", from, folder_argument(f, to), why))
		return false;
	printer_field(a->out, "from", cell_str(folder_display(f, from)));
	printer_field(a->out, "to", cell_str(folder_display(f, to)));
	printer_text(a->out, "renamed %s to %s\n", folder_display(f, from), folder_display(f, to));
	return folder_aliases_follow(f, &aliases, from, to, why);
}

#define FOLDER_CURSOR "folder:" /* followed by the first internal name of the page */

struct shared_filter {
	const struct config *config;
	struct bytes domain; /* empty: any */
};

static bool is_shared(void *arg, struct bytes name, struct bytes acl)
{
	const struct shared_filter *filter = arg;

	return mailbox_is_mail(acl) && inbox_above(name).n == 0 &&
	       cluster_domain_has(filter->config, filter->domain, name);
}

static bool find_shared_folders(struct folder_admin *f, struct cluster_page *page, struct folder_list *list_r,
                                struct fault *why)
{
	const struct args *a = f->args;
	struct shared_filter filter = { .config = a->config };
	const struct bytes from = bytes_of(args_text(a, "--from"));

	if (from.n > 0 && !bytes_starts(from, BYTES_LIT(FOLDER_CURSOR)))
		return page_fail_unknown(why);
	if (args_has(a, "--domain") && !domain_operand(args_text(a, "--domain"), a->arena, &filter.domain, why))
		return false;
	*page = (struct cluster_page){ .choice = MAILBOXES_SHARED,
		                       .prefix = cluster_domain_prefix(a->config, filter.domain, a->arena),
		                       .from = bytes_from(from, sizeof(FOLDER_CURSOR) - 1),
		                       .limit = args_number(a, "--limit", 0) };
	return folder_find(f, page, is_shared, &filter, list_r, why);
}

static bool check_folder_list(const struct args *a, struct fault *why)
{
	return (a->count == 0 && !args_has(a, "--user")) ||
	       !(args_has(a, "--domain") || args_has(a, "--limit") || args_has(a, "--from")) ||
	       fault_set(why, FAULT_CLIENT,
	                 "--domain, --limit and --from apply only to the list of all shared folders");
}

static bool run_folder_list(const struct args *a, struct fault *why)
{
	static const struct table_column columns[] = { { "server", "SERVER", -12, false },
		                                       { "name", "FOLDER", 0, true },
		                                       { 0 } };
	struct folder_admin *f = folder_admin_new(a);
	const char *typed = a->count > 0 ? a->operands[0] : args_has(a, "--user") ? "INBOX" : NULL;
	struct cluster_page page = { 0 };
	struct folder_list list;
	struct bytes root;

	if (typed == NULL ? !find_shared_folders(f, &page, &list, why)
	                  : !folder_parse(f, typed, &root, why) || !folder_find_tree(f, root, &list, why))
		return false;
	printer_list(a->out, "folders", columns);
	for (size_t i = 0; i < list.count; i++)
		PRINTER_ROW(a->out, cell_text(list.at[i].server), cell_str(folder_display(f, list.at[i].name)));
	if (page.from.n > 0)
		page.from = bytes_of(arena_printf(a->arena, FOLDER_CURSOR "%.*s", BYTES_FMT(page.from)));
	page_print_next(a, page.from);
	return true;
}

/* clang-format off */
const struct cli_command roost_folder = {
	.name = "folder",
	.summary = "Create, rename, delete and list folders",
	.description = "Works on shared folders, and with `--user` on the folders of a user.",
	.example = "roost folder create Projects\n"
	           "roost folder list --user fred",
	.manual = "sharing.md",
};

const struct cli_command roost_folder_create = {
	.name = "folder create",
	.summary = "Create a shared folder, or one of a user",
	.operands = "FOLDER [SERVER]",
	.description = "Creates FOLDER, on SERVER if you name one. Nobody has rights in a new shared folder until you "
	               "grant them with `roost acl set`. A user's folder gets the rights of the folder below which "
	               "they see it. One beside their INBOX is private.",
	.example = "roost folder create Projects\n"
	           "roost folder create --user fred Invoices",
	.options = OPTIONS(OPTION_FOLDER_OWNER,
		{ .name = "--inherit",
		  .help = "Give a shared folder the rights of the folder above it, or `defaultacl` if there is none." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_folder_create,
};

const struct cli_command roost_folder_delete = {
	.name = "folder delete",
	.summary = "Delete a folder with its messages",
	.operands = "FOLDER",
	.description = "Deletes FOLDER. `roost undelete` can restore it until `expunge_delay` is over.",
	.example = "roost folder delete Projects/2019",
	.options = OPTIONS(OPTION_FOLDER_OWNER,
		{ .name = "--recursive", .help = "Also delete the folders below it." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_folder_delete,
};

const struct cli_command roost_folder_rename = {
	.name = "folder rename",
	.summary = "Rename a folder and those below it",
	.operands = "FOLDER NEW",
	.description = "Renames FOLDER to NEW. It keeps its messages, rights and aliases.",
	.example = "roost folder rename Projects Customers",
	.options = OPTIONS(OPTION_FOLDER_OWNER, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_folder_rename,
};

const struct cli_command roost_folder_list = {
	.name = "folder list",
	.summary = "List shared folders, or those of a user",
	.operands = "[FOLDER]",
	.description = "Lists all shared folders, or FOLDER and those below it. Only the former can be filtered by domain, or paged.",
	.example = "roost folder list --user fred",
	.options = OPTIONS(OPTION_FOLDER_OWNER,
		{ .name = "--domain", .value = "DOMAIN", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "List only the shared folders of this domain." },
		OPTIONS_OF_PAGE, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.check = check_folder_list,
	.run = run_folder_list,
};
/* clang-format on */
