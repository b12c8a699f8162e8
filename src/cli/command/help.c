/* help.c - builds synopses from the table of options, and wraps help texts. */
#include "help.h"

#include <string.h>

#include "commands.h"
#include "words.h"

#define HELP_WIDTH 80
#define USAGE_PREFIX "usage: "
#define DEFINITION_COLUMN 24

/* The length of the first part of a synopsis that stays on one line: a group in brackets, or an option and its value.
 */
static size_t synopsis_part_length(struct bytes text)
{
	int depth = 0;

	for (size_t i = 0; i + 1 < text.n; i++) {
		const uint8_t c = text.p[i];

		depth += (c == '[' || c == '(') - (c == ']' || c == ')');
		if (c == ' ' && depth == 0 && (text.p[0] != '-' || !ascii_is_alpha(text.p[i + 1])))
			return i;
	}
	return text.n;
}

static size_t word_length(struct bytes text)
{
	return bytes_find(text, ' ');
}

/* Append TEXT and a line end. It starts at COLUMN, and its further lines are indented by INDENT. */
static void add_wrapped(struct buffer *to, struct bytes text, size_t column, size_t indent, size_t width,
                        size_t (*part_length)(struct bytes))
{
	for (bool is_first = true; text.n > 0; is_first = false) {
		const struct bytes part = bytes_sub(text, 0, part_length(text));

		if (!is_first && column + 1 + part.n > width) {
			buffer_addf(to, "\n%*s", (int)indent, "");
			column = indent;
		} else if (!is_first) {
			buffer_add_u8(to, ' ');
			column++;
		}
		buffer_add(to, part);
		column += part.n;
		text = bytes_from(text, part.n + 1);
	}
	buffer_add_u8(to, '\n');
}

static void add_option_term(struct buffer *to, const struct cli_option *o)
{
	buffer_add_str(to, o->name);
	if (o->value != NULL)
		buffer_addf(to, " %s", o->value);
}

/* An option that excludes the previous one is shown as its alternative. */
static bool is_alternative(const struct cli_option *o, const struct cli_option *previous)
{
	return o->help != NULL && o->excludes != NULL && strcmp(o->excludes, previous->name) == 0;
}

static void add_default_form(struct buffer *to, const struct cli_command *c)
{
	buffer_add(to, bytes_of(c->operands));
	for (const struct cli_option *o = c->options; o != NULL && o->name != NULL; o++) {
		const bool is_optional = (o->flags & OPTION_REQUIRED) == 0;

		if (o->help == NULL)
			continue;
		buffer_add_str(to, is_optional ? " [" : " ");
		add_option_term(to, o);
		for (; is_alternative(o + 1, o); o++) {
			buffer_add_str(to, " | ");
			add_option_term(to, o + 1);
		}
		buffer_addf(to, "%s%s", is_optional ? "]" : "", (o->flags & OPTION_REPEATS) != 0 ? "..." : "");
	}
}

void help_add_synopsis(struct buffer *to, const struct cli_command *c, size_t indent)
{
	struct buffer forms = { 0 }, line = { 0 };
	struct bytes rest;

	if (c->usage != NULL)
		buffer_add_str(&forms, c->usage);
	else if (!command_is_group(c))
		add_default_form(&forms, c);
	for (rest = buffer_bytes(&forms); rest.n > 0; buffer_clear(&line)) {
		const struct bytes form = bytes_trim(bytes_cut(&rest, '\n'));

		buffer_addf(&line, "roost %s%s%.*s", c->name, c->name[0] != '\0' ? " " : "", BYTES_FMT(form));
		add_wrapped(to, buffer_bytes(&line), 0, 4, HELP_WIDTH - indent, synopsis_part_length);
	}
	buffer_fini(&forms);
	buffer_fini(&line);
}

/* Append the lines of TEXT. PREFIX precedes the first, and the others are aligned with it. */
static void add_indented(struct buffer *to, const char *prefix, struct bytes text)
{
	for (const char *shown = prefix; text.n > 0; shown = "") {
		const struct bytes line = bytes_cut(&text, '\n');

		buffer_addf(to, "%-*s%.*s\n", (int)strlen(prefix), shown, BYTES_FMT(line));
	}
}

static void add_usage(struct buffer *to, const struct cli_command *c)
{
	struct buffer lines = { 0 };
	struct command_iter it = { 0 };

	for (const struct cli_command *one = c; one != NULL; one = commands_next_below(&it, c))
		help_add_synopsis(&lines, one, strlen(USAGE_PREFIX));
	add_indented(to, USAGE_PREFIX, buffer_bytes(&lines));
	buffer_fini(&lines);
}

static void add_paragraphs(struct buffer *to, struct bytes text)
{
	while (text.n > 0) {
		const struct bytes line = bytes_cut(&text, '\n');

		add_wrapped(to, line, 0, bytes_starts(line, BYTES_LIT("- ")) ? 2 : 0, HELP_WIDTH, word_length);
	}
}

static void add_definition(struct buffer *to, struct bytes term, const char *text, size_t column)
{
	buffer_addf(to, "  %.*s", BYTES_FMT(term));
	if (term.n + 4 > column)
		buffer_addf(to, "\n%*s", (int)column, "");
	else
		buffer_addf(to, "%*s", (int)(column - term.n - 2), "");
	add_wrapped(to, bytes_of(text), column, column, HELP_WIDTH, word_length);
}

static void add_subcommands(struct buffer *to, const struct cli_command *parent)
{
	struct command_iter it = { 0 };
	const struct cli_command *c = commands_next_below(&it, parent);

	if (c == NULL)
		return;
	buffer_add_str(to, "\nSubcommands:\n");
	for (; c != NULL; c = commands_next_below(&it, parent))
		add_definition(to, bytes_of(commands_last_word(c)), c->summary, 13);
	buffer_addf(to, "\nRun `roost %s SUBCOMMAND --help` for details on a subcommand.\n", parent->name);
}

static void add_options(struct buffer *to, const struct cli_command *c)
{
	struct buffer term = { 0 };

	buffer_add_str(to, "\nOptions:\n");
	for (const struct cli_option *o = c->options; o != NULL && o->name != NULL; o++) {
		buffer_clear(&term);
		add_option_term(&term, o);
		if (o->help != NULL)
			add_definition(to, buffer_bytes(&term), o->help, DEFINITION_COLUMN);
	}
	add_definition(to, BYTES_LIT("-h, --help"), "Show this help.", DEFINITION_COLUMN);
	buffer_fini(&term);
}

static void add_references(struct buffer *to, const struct cli_command *c)
{
	struct arena arena = { 0 };
	const char *first_word = arena_str(&arena, bytes_sub(bytes_of(c->name), 0, word_length(bytes_of(c->name))));
	struct bytes pages = bytes_of(commands_find(first_word)->manual), page;
	const char *text = arena_printf(&arena, "\nSee also: man roost-%s", first_word);

	while (words_next(&pages, &page))
		text = arena_printf(&arena, "%s, docs/%.*s", text, BYTES_FMT(page));
	add_paragraphs(to, bytes_of(text));
	arena_fini(&arena);
}

static void write_and_free(struct buffer *text, FILE *to)
{
	(void)fwrite(text->p, 1, text->n, to);
	buffer_fini(text);
}

void help_print_usage(const struct cli_command *c, FILE *to)
{
	struct buffer text = { 0 };

	add_usage(&text, c);
	write_and_free(&text, to);
}

void help_print_command(const struct cli_command *c)
{
	struct buffer text = { 0 };

	add_usage(&text, c);
	buffer_addf(&text, "\n%s.\n\n", c->summary);
	add_paragraphs(&text, bytes_of(c->description));
	add_subcommands(&text, c);
	add_options(&text, c);
	buffer_add_str(&text, "\nExample:\n");
	add_indented(&text, "  ", bytes_of(c->example));
	add_references(&text, c);
	write_and_free(&text, stdout);
}

void help_print_overview(FILE *to)
{
	struct buffer text = { 0 };
	struct command_iter it = { 0 };
	const char *title = NULL;

	add_usage(&text, &roost_program);
	buffer_addf(&text, "\n%s.\n", roost_program.summary);
	for (const struct cli_command *c; (c = commands_next(&it)) != NULL; title = it.title) {
		if (it.title != title)
			buffer_addf(&text, "\n%s:\n", it.title);
		if (strchr(c->name, ' ') == NULL)
			add_definition(&text, bytes_of(c->name), c->summary, 17);
	}
	buffer_add_str(&text, "\nRun `roost COMMAND --help` for a command's options and an example.\n");
	write_and_free(&text, to);
}
