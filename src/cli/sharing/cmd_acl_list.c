/* cmd_acl_list.c - `roost acl list`: the rights that others have in users' or shared folders. The directory has the
 * ACLs of all servers, so no backend is asked. */
#include <stdlib.h>

#include "acl_words.h"
#include "arena_grow.h"
#include "base64.h"
#include "cluster.h"
#include "domain_edit.h"
#include "folder_admin.h"
#include "order.h"
#include "page_options.h"

#define MAILBOXES_PER_READ 1000

struct listed_entry {
	struct bytes identifier; /* first, for order_bytes() */
	acl_rights_t rights;
};

struct listed_entries {
	struct listed_entry *at; /* sorted by identifier */
	size_t count, cap;
};

struct rights_listing {
	struct folder_admin *f;
	const struct config *config;
	struct bytes only_inbox, only_domain; /* empty: any */
	bool lists_shared;                    /* shared folders, instead of those of users */
	bool has_found_folder;                /* also one without entries */

	struct bytes first_folder, first_identifier; /* of the page */
	size_t limit;                                /* of its rows; 0: none */
	size_t rows;
	struct bytes next; /* the cursor of the next page, once this one is full */

	struct bytes inbox, inbox_acl; /* the INBOX that was looked up last */
	bool has_inbox;
};

/* ---- the entries of a folder ---- */

static bool is_folder_owner(const struct rights_listing *l, struct bytes folder, struct bytes identifier)
{
	const struct names names = names_of(l->config, BYTES_NONE, true);
	struct buffer owner = { 0 };
	bool is_owner;

	is_owner = names_owner(&names, folder, &owner) && names_same_user(l->config, buffer_bytes(&owner), identifier);
	buffer_fini(&owner);
	return is_owner;
}

/* All entries but the owner's. Nothing is allocated for a private folder. */
static struct listed_entries entries_of_others(const struct rights_listing *l, struct bytes folder, struct bytes acl)
{
	struct listed_entries list = { 0 };
	struct listed_entry e;

	while (acl_next_with(l->config, &acl, &e.identifier, &e.rights)) {
		if (e.rights == 0 || is_folder_owner(l, folder, e.identifier))
			continue;
		list.at = arena_grow(l->f->arena, list.at, list.count, &list.cap, sizeof(*list.at));
		list.at[list.count++] = e;
	}
	if (list.count > 1)
		qsort(list.at, list.count, sizeof(*list.at), order_bytes);
	return list;
}

static bool is_of_listed_kind(const struct rights_listing *l, struct bytes name)
{
	return !names_is_deleted(name, NULL, NULL) && names_is_user_root(names_top(name)) != l->lists_shared;
}

static bool has_listed_entries(void *arg, struct bytes name, struct bytes acl)
{
	struct rights_listing *l = arg;
	const struct bytes top = names_top(name);

	if (!mailbox_is_mail(acl) || !is_of_listed_kind(l, name))
		return false;
	if (l->only_inbox.n > 0 && !bytes_equal(top, l->only_inbox))
		return false;
	if (!cluster_domain_has(l->config, l->only_domain, name))
		return false;
	l->has_found_folder = true;
	return entries_of_others(l, name, acl).count > 0;
}

/* Only the backends know the members of all groups, so a denial for a group does not count against a user here. */
static bool entry_allows_reading(const struct rights_listing *l, struct bytes acl, const struct listed_entry *e)
{
	const char *denial = arena_printf(l->f->arena, "-%.*s", BYTES_FMT(e->identifier));
	acl_rights_t rights = e->rights;

	if (bytes_starts(e->identifier, BYTES_LIT("-")))
		return false;
	rights &= ~acl_get_for(acl, l->config, bytes_of(denial));
	rights &= ~acl_get_for(acl, l->config, BYTES_LIT("-anyone"));
	return (rights & ACL_READ) != 0;
}

/* ---- the INBOX ---- */

static void note_inbox_acl(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct rights_listing *l = arg;

	(void)name, (void)location;
	l->has_inbox = is_active;
	l->inbox_acl = arena_copy(l->f->arena, acl);
}

static bool look_up_inbox_acl(struct rights_listing *l, struct bytes inbox, struct fault *why)
{
	if (bytes_equal(l->inbox, inbox))
		return true;
	l->inbox = inbox;
	l->inbox_acl = BYTES_NONE;
	l->has_inbox = false;
	return cluster_find(l->config, inbox, note_inbox_acl, l, why);
}

/* ---- pages ---- */

/* A cursor names the first row of a page, so that removing earlier entries does not shift it. */
static struct bytes write_rights_cursor(struct arena *a, struct bytes folder, struct bytes identifier)
{
	struct buffer cursor = { 0 };

	base64url_encode(&cursor, bytes_of(arena_printf(a, "%.*s\t%.*s", BYTES_FMT(identifier), BYTES_FMT(folder))));
	return arena_adopt(a, &cursor);
}

static bool read_rights_cursor(struct rights_listing *l, struct bytes cursor, struct fault *why)
{
	struct buffer decoded = { 0 };
	const bool is_valid = base64url_decode(&decoded, cursor);

	l->first_folder = arena_adopt(l->f->arena, &decoded);
	l->first_identifier = bytes_cut(&l->first_folder, '\t');
	if (cursor.n > 0 && (!is_valid || !is_of_listed_kind(l, l->first_folder)))
		return page_fail_unknown(why);
	return true;
}

static bool precedes_page(const struct rights_listing *l, struct bytes folder, struct bytes identifier)
{
	return bytes_equal(folder, l->first_folder) && bytes_compare(identifier, l->first_identifier) < 0;
}

/* ---- the list ---- */

static const struct table_column listed_columns[] = {
	{ "identifier", "WHO", -24, false },
	{ "rights", "RIGHTS", -12, true },
	{ .key = "preset" },
	{ "reads", "READS", -5, true },
	{ "same_as_inbox", "AS INBOX", -8, true },
	{ .key = "server" },
	{ "folder", "FOLDER", 0, true },
	{ 0 },
};

static void print_listed_entry(struct rights_listing *l, const struct folder *folder, const struct listed_entry *e)
{
	struct cell is_same = cell_str(NULL);

	if (!l->lists_shared && !bytes_equal(folder->name, l->inbox))
		is_same = cell_bool(acl_get_for(l->inbox_acl, l->config, e->identifier) == e->rights);
	PRINTER_ROW(l->f->args->out, cell_text(e->identifier), cell_str(folder_letters(l->f, e->rights)),
	            cell_str(acl_word_of_rights(e->rights)), cell_bool(entry_allows_reading(l, folder->acl, e)),
	            is_same, cell_text(folder->server), cell_str(folder_display(l->f, folder->name)));
	l->rows++;
}

static bool list_folder_entries(struct rights_listing *l, const struct folder *folder, struct fault *why)
{
	const struct listed_entries entries = entries_of_others(l, folder->name, folder->acl);

	if (!l->lists_shared && !look_up_inbox_acl(l, names_top(folder->name), why))
		return false;
	for (size_t i = 0; i < entries.count && l->next.n == 0; i++) {
		const struct listed_entry *e = &entries.at[i];

		if (precedes_page(l, folder->name, e->identifier))
			continue;
		if (l->limit > 0 && l->rows == l->limit)
			l->next = write_rights_cursor(l->f->arena, folder->name, e->identifier);
		else
			print_listed_entry(l, folder, e);
	}
	return true;
}

static bool list_all_entries(struct rights_listing *l, struct fault *why)
{
	struct cluster_page page = { .prefix = l->only_inbox, .from = l->first_folder, .limit = MAILBOXES_PER_READ };
	struct folder_list folders;

	if (l->only_inbox.n == 0)
		page.prefix = cluster_domain_prefix(l->config, l->only_domain, l->f->arena);
	do {
		if (!folder_find(l->f, &page, has_listed_entries, l, &folders, why))
			return false;
		for (size_t i = 0; i < folders.count && l->next.n == 0; i++) {
			if (!list_folder_entries(l, &folders.at[i], why))
				return false;
		}
	} while (page.from.n > 0 && l->next.n == 0);
	return true;
}

/* An empty list for a mistyped name would claim that the user's folders are private. */
static bool choose_listed_user(struct rights_listing *l, struct fault *why)
{
	if (!folder_parse(l->f, "INBOX", &l->only_inbox, why) || !look_up_inbox_acl(l, l->only_inbox, why))
		return false;
	if (!l->has_inbox)
		return fault_set(why, FAULT_CLIENT, "there is no user %s", args_text(l->f->args, "--user"));
	return true;
}

/* Set *IS_COMPLETE_R if all servers have reported their mailboxes, and otherwise warn. */
static bool check_list_is_complete(const struct config *config, bool *is_complete_r, struct fault *why)
{
	struct cluster c;
	const bool ok = cluster_read(config, &c, why);

	if (ok)
		cluster_warn_of_awaited(&c, "folders");
	*is_complete_r = ok && bytes_of(c.awaited).n == 0;
	cluster_fini(&c);
	return ok;
}

static const char *describe_empty_list(const struct rights_listing *l)
{
	if (!l->has_found_folder)
		return "there are no such folders";
	return l->lists_shared ? "nobody has rights in these folders" : "only the owners have rights in these folders";
}

static bool run_acl_list(const struct args *a, struct fault *why)
{
	struct rights_listing l = { .f = folder_admin_new(a),
		                    .config = a->config,
		                    .lists_shared = args_has(a, "--shared"),
		                    .limit = args_number(a, "--limit", 0) };
	bool is_complete;

	if (!read_rights_cursor(&l, bytes_of(args_text(a, "--from")), why))
		return false;
	if (args_has(a, "--domain") && !domain_operand(args_text(a, "--domain"), a->arena, &l.only_domain, why))
		return false;
	if (args_has(a, "--user") && !choose_listed_user(&l, why))
		return false;
	if (!check_list_is_complete(a->config, &is_complete, why))
		return false;
	printer_list(a->out, "entries", listed_columns);
	if (!list_all_entries(&l, why))
		return false;
	if (is_complete && l.rows == 0 && l.first_folder.n == 0)
		printer_text(a->out, "%s\n", describe_empty_list(&l));
	page_print_next(a, l.next);
	return true;
}

/* clang-format off */
const struct cli_command roost_acl_list = {
	.name = "acl list",
	.summary = "List who has rights in users' folders",
	.description = "Lists the entries of users' mail folders on all servers, except the owner's own. "
	               "`roost group show` lists the members of a group.\n\n"
	               "- `READS`: The entry allows reading the messages, and no denial for the same name or for `anyone` "
	               "overrides it.\n"
	               "- `AS INBOX`: The owner's INBOX has the same entry now, so it may have been copied from there. A "
	               "copy stays when the INBOX's entry is changed or removed, and is then no longer marked.",
	.example = "roost acl list --user fred\n"
	           "roost acl list --domain example.com --json",
	.options = OPTIONS(
		{ .name = "--user", .value = "NAME", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "List only this user's folders." },
		{ .name = "--domain", .value = "DOMAIN", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "List only the folders of this domain's users." },
		{ .name = "--shared", .excludes = "--user", .help = "List the entries of shared folders instead." },
		OPTIONS_OF_PAGE, OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = run_acl_list,
};
/* clang-format on */
