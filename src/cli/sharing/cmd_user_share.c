/* cmd_user_share.c - `roost user share`: opens all of a user's folders, or their INBOX, to a colleague or a group, and
 * shows who can open which. It stores nothing but the folders' rights. */
#include "cmd_user_share.h"

#include <stdio.h>
#include <string.h>

#include "acl_words.h"
#include "arena_grow.h"
#include "cluster.h"
#include "folder_admin.h"
#include "grantee.h"
#include "json.h"
#include "order.h"
#include "user_name.h"

#define MAX_NAMED_FOLDERS 20

struct user_sharing {
	struct folder_admin *f;
	const char *owner;
	struct bytes inbox;
	struct folder_list folders; /* the INBOX is the first */
};

static bool read_shared_folders(struct user_sharing *s, struct fault *why)
{
	if (!folder_find_tree(s->f, s->inbox, &s->folders, why))
		return false;
	if (!bytes_equal(s->folders.at[0].name, s->inbox))
		return fault_set(why, FAULT_CLIENT, "%s has no INBOX", s->owner);
	return true;
}

struct user_sharing *user_sharing_open(const struct args *a, const char *owner, struct fault *why)
{
	struct user_sharing *s = arena_zalloc(a->arena, sizeof(*s));
	struct buffer spelled = { 0 };
	const bool ok = cluster_spell_user(a->config, bytes_of(owner), &spelled, why);
	struct names names;

	s->f = folder_admin_new(a);
	s->owner = arena_adopt_str(a->arena, &spelled);
	names = names_of(a->config, bytes_of(s->owner), false);
	if (!ok || !names_check_user(&names, names.user, why))
		return NULL;
	s->inbox = names_inbox_in(a->arena, &names, names.user);
	return read_shared_folders(s, why) ? s : NULL;
}

/* ---- showing ---- */

/* All entries of one identifier. */
struct share_summary {
	struct bytes who;    /* first, for order_bytes() */
	acl_rights_t rights; /* in any folder */
	acl_rights_t inbox_rights;
	size_t folder_count;
	struct buffer folders; /* JSON strings, with commas between them */
};

struct share_summaries {
	struct share_summary *at;
	size_t count, capacity;
};

static const char *shown_to_owner(const struct user_sharing *s, struct bytes folder)
{
	struct names names = names_of(s->f->args->config, bytes_of(s->owner), false);
	struct buffer shown = { 0 };

	names.alt = true;
	names.is_utf8 = true;
	names_to_external(&names, folder, &shown);
	return arena_adopt_str(s->f->arena, &shown);
}

static struct share_summary *summary_of(const struct user_sharing *s, struct share_summaries *all, struct bytes who)
{
	for (size_t i = 0; i < all->count; i++) {
		if (bytes_equal(all->at[i].who, who))
			return &all->at[i];
	}
	all->at = arena_grow(s->f->arena, all->at, all->count, &all->capacity, sizeof(*all->at));
	all->at[all->count] = (struct share_summary){ .who = who };
	return &all->at[all->count++];
}

static void summarize_folder(const struct user_sharing *s, const struct folder *folder, struct share_summaries *all)
{
	const struct config *config = s->f->args->config;
	struct bytes rest = folder->acl, who;
	acl_rights_t rights;

	while (acl_next_with(config, &rest, &who, &rights)) {
		struct share_summary *summary;

		if (rights == 0 || names_same_user(config, who, bytes_of(s->owner)))
			continue;
		summary = summary_of(s, all, who);
		summary->rights |= rights;
		if (bytes_equal(folder->name, s->inbox))
			summary->inbox_rights = rights;
		if (++summary->folder_count > MAX_NAMED_FOLDERS)
			continue;
		if (summary->folder_count > 1)
			buffer_add_u8(&summary->folders, ',');
		json_add_text(&summary->folders, bytes_of(shown_to_owner(s, folder->name)));
	}
}

static const char *access_of_summary(const struct share_summary *summary)
{
	const acl_rights_t changes = ACL_WRITE | ACL_INSERT | ACL_DELETE | ACL_EXPUNGE | ACL_DELETE_MAILBOX;

	if (bytes_starts(summary->who, BYTES_LIT("-")))
		return "denied";
	/* The right to administer a folder is enough to get all others. */
	if ((summary->rights & ACL_ADMIN) != 0)
		return "write";
	if ((summary->rights & ACL_READ) == 0)
		return "other";
	return (summary->rights & changes) != 0 ? "write" : "read";
}

static const char *scope_of_summary(const struct user_sharing *s, const struct share_summary *summary)
{
	if ((summary->inbox_rights & ACL_NEW_FOLDERS) != 0 && summary->folder_count == s->folders.count)
		return "all";
	if ((summary->inbox_rights & ACL_NEW_FOLDERS) == 0 && summary->inbox_rights != 0 && summary->folder_count == 1)
		return "inbox";
	return "some";
}

void user_sharing_print(const struct user_sharing *s)
{
	static const struct table_column columns[] = {
		{ "who", "WHO", -24, false },
		{ "access", "ACCESS", -6, true },
		{ "scope", "FOLDERS", -7, true },
		{ "folder_count", "COUNT", 5, true },
		{ .key = "folders" },
		{ 0 },
	};
	struct printer *out = s->f->args->out;
	struct share_summaries all = { 0 };

	for (size_t i = 0; i < s->folders.count; i++)
		summarize_folder(s, &s->folders.at[i], &all);
	order_sort(all.at, all.count, sizeof(*all.at), order_bytes);
	printer_list(out, "shares", columns);
	for (struct share_summary *summary = all.at; summary < all.at + all.count; summary++) {
		const char *folders = arena_printf(s->f->arena, "[%s]",
		                                   arena_adopt_str(s->f->arena, &summary->folders));

		PRINTER_ROW(out, cell_text(summary->who), cell_str(access_of_summary(summary)),
		            cell_str(scope_of_summary(s, summary)), cell_number(summary->folder_count),
		            cell_json(folders));
	}
	if (all.count == 0)
		printer_text(out, "%s shares no folder\n", s->owner);
}

/* ---- changing ---- */

/* TYPED as it is stored. A name without a domain is in the owner's. */
static const char *completed_sharee(const struct user_sharing *s, const char *typed)
{
	const struct config *config = s->f->args->config;
	const struct bytes domain = user_name_domain(config, bytes_of(s->owner));

	if (strchr(typed, '@') != NULL)
		return arena_str(s->f->arena, user_name_short(config, bytes_of(typed)));
	if (strcmp(typed + (typed[0] == '-'), "anyone") == 0)
		return typed;
	return arena_printf(s->f->arena, "%s%.*s", typed, BYTES_FMT(domain));
}

static bool check_sharee(const struct user_sharing *s, const char **who, struct fault *why)
{
	const struct config *config = s->f->args->config;
	const struct bytes domain = user_name_domain(config, bytes_of(s->owner));
	enum grantee_state state;

	if ((*who)[0] == '-' || strcmp(*who, "anyone") == 0)
		return fault_set(why, FAULT_CLIENT, "%s is neither a user nor a group", *who);
	if (!bytes_equal_nocase(user_name_domain(config, bytes_of(*who)), domain))
		return fault_set(why, FAULT_CLIENT, "%s is not in the domain of %s", *who, s->owner);
	if (!grantee_look_up(s->f->args, who, &state, why))
		return false;
	if (state == GRANTEE_UNKNOWN && !grantee_is_group(*who))
		return fault_set(why, FAULT_CLIENT, "there is no user %s; a group is written group:NAME", *who);
	return true;
}

static bool check_not_owner(const struct user_sharing *s, const char *who, struct fault *why)
{
	if (names_same_user(s->f->args->config, bytes_of(who), bytes_of(s->owner)))
		return fault_set(why, FAULT_CLIENT, "%s is the owner", who);
	return true;
}

bool user_sharing_check(const struct user_sharing *s, const char *who, struct fault *why)
{
	who = completed_sharee(s, who);
	return check_sharee(s, &who, why) && check_not_owner(s, who, why);
}

static bool has_entry_in_any_folder(const struct user_sharing *s, const char *who)
{
	for (size_t i = 0; i < s->folders.count; i++) {
		if (acl_get_for(s->folders.at[i].acl, s->f->args->config, bytes_of(who)) != 0)
			return true;
	}
	return false;
}

/* A mistyped name must not look like a removal. A repeated one succeeds, and so does that of a deleted user. */
static bool check_former_sharee(const struct user_sharing *s, const char *who, struct fault *why)
{
	enum grantee_state state;

	if (has_entry_in_any_folder(s, who))
		return true;
	if (!grantee_look_up(s->f->args, &who, &state, why))
		return false;
	if (state == GRANTEE_UNKNOWN)
		return fault_set(why, FAULT_CLIENT, "%s is unknown, and has no entry in the folders of %s", who,
		                 s->owner);
	return true;
}

static bool has_entry_for_several(const struct user_sharing *s)
{
	for (size_t i = 0; i < s->folders.count; i++) {
		struct bytes rest = s->folders.at[i].acl, who;
		acl_rights_t rights;

		while (acl_next_with(s->f->args->config, &rest, &who, &rights)) {
			const bool is_for_several = acl_is_group(who) || bytes_equal_str(who, "anyone");

			if (is_for_several && (rights & ACL_READ) != 0)
				return true;
		}
	}
	return false;
}

/* The directory may learn of the change a moment later, so the result is shown from this copy. */
static void note_shared_rights(struct user_sharing *s, struct folder *folder, const char *who, acl_rights_t rights)
{
	struct buffer acl = { 0 };

	acl_set_for(&acl, folder->acl, s->f->args->config, bytes_of(who), rights);
	folder->acl = arena_adopt(s->f->arena, &acl);
}

bool user_sharing_change(struct user_sharing *s, const char *who, const char *access, bool is_only_inbox,
                         struct fault *why)
{
	const struct args *a = s->f->args;
	acl_rights_t rights = 0, inbox_rights;

	who = completed_sharee(s, who);
	(void)acl_rights_parse(a->config, acl_letters_of_word(bytes_of(access)), &rights);
	if (rights != 0 && !check_sharee(s, &who, why))
		return false;
	if (rights == 0 && !check_former_sharee(s, who, why))
		return false;
	if (!check_not_owner(s, who, why))
		return false;
	inbox_rights = rights == 0 || is_only_inbox ? rights : rights | ACL_NEW_FOLDERS;

	/* A folder that is created meanwhile either inherits the new entry, or is in the second list. */
	if (!folder_set_rights(s->f, s->inbox, who, inbox_rights, why) || !read_shared_folders(s, why))
		return false;
	note_shared_rights(s, &s->folders.at[0], who, inbox_rights);
	for (struct folder *folder = s->folders.at + 1; folder < s->folders.at + s->folders.count; folder++) {
		const acl_rights_t wanted = is_only_inbox ? 0 : rights;

		if (acl_get_for(folder->acl, a->config, bytes_of(who)) == wanted)
			continue;
		if (!folder_set_rights(s->f, folder->name, who, wanted, why))
			return fault_context(why, "not all folders were changed; repeat the command");
		note_shared_rights(s, folder, who, wanted);
	}
	if (rights == 0 && !grantee_is_group(who) && has_entry_for_several(s))
		(void)fprintf(stderr, "warning: the entries of groups and of `anyone` still apply to their members\n");
	return true;
}

static bool check_user_share(const struct args *a, struct fault *why)
{
	if (a->count == 1 && args_has(a, "--only-inbox"))
		return fault_set(why, FAULT_CLIENT, "--only-inbox needs WHO and ACCESS");
	if (a->count == 1)
		return true;
	if (a->count == 2 || !bytes_has_word(BYTES_LIT("read write none"), bytes_of(a->operands[2])))
		return fault_set(why, FAULT_CLIENT, "ACCESS must be read, write or none");
	return true;
}

static enum cli_effect effect_of_user_share(const struct args *a)
{
	return a->count > 1 ? COMMAND_CHANGES : COMMAND_SHOWS;
}

static bool run_user_share(const struct args *a, struct fault *why)
{
	struct user_sharing *s = user_sharing_open(a, a->operands[0], why);

	if (s == NULL)
		return false;
	if (a->count > 1 && !user_sharing_change(s, a->operands[1], a->operands[2], args_has(a, "--only-inbox"), why))
		return false;
	user_sharing_print(s);
	return true;
}

/* clang-format off */
const struct cli_command roost_user_share = {
	.name = "user share",
	.summary = "Show or change who can open a user's folders",
	.operands = "OWNER [WHO] [ACCESS]",
	.usage = "OWNER [--json] [-C FILE | --murder DIR]\n"
	         "OWNER WHO read|write|none [--only-inbox] [--json] [-C FILE | --murder DIR]",
	.description = "Gives WHO, a user or `group:NAME` of the same domain, access to all mail folders of OWNER, "
	               "including those that are created later. This replaces their former rights there, but not "
	               "a denial. With `write` they can also create, rename and delete folders. It does not "
	               "let them send mail; `roost user send-as` does.\n\n"
	               "It then lists everybody who has an entry in any of the folders, with the most that it allows.\n\n"
	               "- `ACCESS`: `read`, `write`, `denied`, or `other` for rights that open nothing, such as posting.\n"
	               "- `FOLDERS`: `all`, `inbox`, or `some`, which `roost acl list --user OWNER` names.",
	.example = "roost user share info group:sales write\n"
	           "roost user share --only-inbox fred mary read\n"
	           "roost user share fred",
	.manual = "sharing.md",
	.options = OPTIONS({ .name = "--only-inbox", 
		  .help = "Share only the INBOX. Folders that are later created below it get its rights." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_user_share,
	.check = check_user_share,
	.run = run_user_share,
};
/* clang-format on */
