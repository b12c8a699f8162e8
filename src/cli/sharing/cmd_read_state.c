/* cmd_read_state.c - `roost folder read-state`: whether the readers of a folder have one read state, or each their own.
 */
#include <string.h>

#include "folder_admin.h"
#include "imap_value.h"

#define SHARED_SEEN_ENTRY "/shared/vendor/cmu/cyrus-imapd/sharedseen"

static void note_shared_seen(void *is_shared, const struct imap_value *word)
{
	const struct imap_value *entry;

	if (!imap_value_is(word, "METADATA"))
		return;
	entry = imap_value_first(imap_value_after(word, 2));
	*(bool *)is_shared = bytes_equal_nocase_str(imap_value_text(imap_value_after(entry, 1)), "true");
}

static bool set_read_state(struct folder_admin *f, struct bytes root, bool is_shared, struct fault *why)
{
	const char *entry = is_shared ? "(" SHARED_SEEN_ENTRY " \"true\")" : "(" SHARED_SEEN_ENTRY " \"false\")";
	struct folder_list folders = { .at = &(struct folder){ .name = root }, .count = 1 };

	if (args_has(f->args, "--recursive") && !folder_find_tree(f, root, &folders, why))
		return false;
	/* The top comes last, because it is the one that is shown. */
	for (size_t i = folders.count; i-- > 0;) {
		if (!folder_run(f, "SETMETADATA", folders.at[i].name, entry, why))
			return false;
	}
	return true;
}

static bool run_read_state(const struct args *a, struct fault *why)
{
	struct folder_admin *f = folder_admin_new(a);
	bool is_shared = false;
	struct bytes name;

	if (!folder_parse(f, a->operands[0], &name, why))
		return false;
	if (a->count > 1 && !set_read_state(f, name, strcmp(a->operands[1], "shared") == 0, why))
		return false;
	if (!folder_query(f, "GETMETADATA", name, "(" SHARED_SEEN_ENTRY ")", note_shared_seen, &is_shared, why))
		return false;
	printer_field(a->out, "folder", cell_str(folder_display(f, name)));
	printer_field(a->out, "read_state", cell_str(is_shared ? "shared" : "separate"));
	printer_text(a->out, "%s: %s\n", folder_display(f, name),
	             is_shared ? "a message that one person reads is read for all"
	                       : "each person has their own read state");
	return true;
}

static bool check_read_state(const struct args *a, struct fault *why)
{
	if (a->count == 1 && args_has(a, "--recursive"))
		return fault_set(why, FAULT_CLIENT, "--recursive needs STATE");
	if (a->count > 1 && !bytes_has_word(BYTES_LIT("shared separate"), bytes_of(a->operands[1])))
		return fault_set(why, FAULT_CLIENT, "STATE must be shared or separate");
	return true;
}

static enum cli_effect effect_of_read_state(const struct args *a)
{
	return a->count > 1 ? COMMAND_CHANGES : COMMAND_SHOWS;
}

/* clang-format off */
const struct cli_command roost_folder_read_state = {
	.name = "folder read-state",
	.summary = "Show or change whether a folder's readers share their read state",
	.operands = "FOLDER [STATE]",
	.description = "With the STATE `shared`, a message that one person reads is read for all. With `separate`, which "
	               "every new folder has, each person has their own state, and gets their earlier one back.",
	.example = "roost folder read-state --recursive --user info INBOX shared",
	.options = OPTIONS(OPTION_FOLDER_OWNER,
		{ .name = "--recursive", .help = "Also change the folders below FOLDER. For an INBOX these are all of the user's." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_read_state,
	.check = check_read_state,
	.run = run_read_state,
};
/* clang-format on */
