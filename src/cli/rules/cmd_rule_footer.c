/* cmd_rule_footer.c - `roost rule footer`: shows, sets or removes the notice under a domain's outgoing mail. */
#include "file.h"
#include "registry_remote.h"
#include "rule_rows.h"

#define MAX_FOOTER_FILE (64u << 10) /* bytes */

struct footer_edit {
	const struct args *args;
	struct bytes text; /* empty: there is no footer */
	struct rule_scope scope;
};

static enum cli_effect effect_of_rule_footer(const struct args *a)
{
	if (args_has(a, "--text") || args_has(a, "--file") || args_has(a, "--remove"))
		return COMMAND_CHANGES;
	return COMMAND_SHOWS;
}

/* Editors add a byte order mark, carriage returns and a last line end. */
static struct bytes tidy_footer(struct bytes text, struct arena *a)
{
	struct buffer tidy = { 0 };

	if (bytes_starts(text, BYTES_LIT("\xef\xbb\xbf")))
		text = bytes_from(text, 3);
	for (size_t i = 0; i < text.n; i++) {
		if (!bytes_starts(bytes_from(text, i), BYTES_LIT("\r\n")))
			buffer_add_u8(&tidy, text.p[i]);
	}
	text = arena_adopt(a, &tidy);
	while (text.n > 0 && (text.p[text.n - 1] == '\n' || text.p[text.n - 1] == ' '))
		text.n--;
	return text;
}

static bool read_new_footer(struct footer_edit *e, struct fault *why)
{
	const struct args *a = e->args;
	struct bytes text = bytes_of(args_text(a, "--text"));

	if (args_has(a, "--file")) {
		struct buffer file = { 0 };
		const bool is_read = file_read_all(args_text(a, "--file"), MAX_FOOTER_FILE, &file, NULL, why);

		text = arena_adopt(a->arena, &file);
		if (!is_read)
			return false;
	}
	e->text = tidy_footer(text, a->arena);
	return mail_rules_check_footer(e->text, why);
}

static bool show_or_change_footer(void *arg, struct registry_txn *t, struct fault *why)
{
	struct footer_edit *e = arg;

	if (!rule_scope_find_domain(e->args, t, e->args->operands[0], &e->scope, why))
		return false;
	if (effect_of_rule_footer(e->args) == COMMAND_CHANGES)
		mail_rules_set_footer(t, e->scope.name, e->text);
	else
		e->text = arena_copy(e->args->arena, mail_rules_footer(t, e->scope.name));
	return true;
}

static void print_footer(const struct footer_edit *e)
{
	struct printer *out = e->args->out;
	struct rule_row row = { .scope = e->scope, .value = e->scope.name };
	struct rule_rows rows = { .args = e->args, .at = &row, .count = e->text.n > 0 ? 1 : 0 };

	rule_rows_check_filters(&rows);
	printer_field(out, "domain", cell_text(e->scope.name));
	printer_field(out, "text", cell_optional(e->text));
	printer_field(out, "no_effect", cell_str(row.no_effect));
	if (e->text.n == 0)
		printer_text(out, "The domain %.*s has no footer.\n", BYTES_FMT(e->scope.name));
	else
		printer_text(out, "%.*s\n", BYTES_FMT(e->text));
	rule_rows_print_warnings(&rows);
}

static bool run_rule_footer(const struct args *a, struct fault *why)
{
	const bool has_text = args_has(a, "--text") || args_has(a, "--file");
	struct footer_edit e = { .args = a };

	if (has_text && !read_new_footer(&e, why))
		return false;
	if (has_text && !rule_check_daemons(a->config, why))
		return false;
	if (!registry_remote_once(a->config, show_or_change_footer, &e, why))
		return false;
	print_footer(&e);
	return true;
}

/* clang-format off */
const struct cli_command roost_rule_footer = {
	.name = "rule footer",
	.summary = "Show or set the legal notice under a domain's outgoing mail",
	.operands = "DOMAIN",
	.description = "The footer is added to the mail that users and devices write with an address of DOMAIN in From, if "
	               "a recipient is outside the site. Mail that is signed or encrypted with S/MIME or PGP gets none.",
	.example = "roost rule footer example.org --file notice.txt",
	.options = OPTIONS(
		{ .name = "--text", .value = "TEXT", .flags = OPTION_ONCE, .excludes = "--remove",
		  .help = "Set the footer, which is plain text of at most 2000 bytes in UTF-8." },
		{ .name = "--file", .value = "FILE", .flags = OPTION_ONCE | OPTION_NOT_EMPTY, .excludes = "--text",
		  .help = "Read that text from FILE." },
		{ .name = "--remove", .excludes = "--file", .help = "Remove the footer." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.choose_effect = effect_of_rule_footer,
	.run = run_rule_footer,
};
/* clang-format on */
