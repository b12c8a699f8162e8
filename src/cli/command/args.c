/* args.c - parses a command line with getopt_long(), and checks it against the command's description. */
#include "args.h"

#include <assert.h>
#include <getopt.h>
#include <inttypes.h>
#include <string.h>

#include "command.h"
#include "quantity.h"
#include "suggestion.h"
#include "words.h"

#define GETOPT_OPERAND 1
#define GETOPT_LONG 256

enum token { TOKEN_END, TOKEN_OPERAND, TOKEN_OPTION, TOKEN_HELP, TOKEN_ERROR };

/* getopt_long() has global state, so only one scanner can be in use at a time. */
struct scanner {
	const struct cli_command *command;
	int argc;
	char **argv;
	const char *short_options;
	struct option *long_options;
	bool has_only_operands;

	/* The current token. */
	const struct cli_option *option;
	char *text;
};

static const struct cli_option *declared_option(const struct cli_command *c, struct bytes name)
{
	for (const struct cli_option *o = c->options; o != NULL && o->name != NULL; o++) {
		if (bytes_equal_str(name, o->name))
			return o;
	}
	return NULL;
}

static void scanner_init(struct scanner *s, struct arena *arena, const struct cli_command *c, int argc, char **argv)
{
	size_t count = 0, long_count = 0;

	while (c->options != NULL && c->options[count].name != NULL)
		count++;
	/* '-' returns operands in place, even with POSIXLY_CORRECT. ':' turns off getopt's own messages. */
	*s = (struct scanner){ .command = c, .argc = argc, .argv = argv, .short_options = "-:" };
	s->long_options = arena_array(arena, count + 1, sizeof(*s->long_options));
	for (size_t i = 0; i < count; i++) {
		const struct cli_option *o = &c->options[i];
		const int has_value = o->value != NULL ? required_argument : no_argument;

		if (o->name[1] == '-')
			s->long_options[long_count++] = (struct option){ o->name + 2, has_value, NULL, GETOPT_LONG };
		else
			s->short_options = arena_printf(arena, "%s%c%s", s->short_options, o->name[1],
			                                o->value != NULL ? ":" : "");
	}
	optind = 0;
}

/* The part of an argument that names an option: a value may be attached to it. */
static struct bytes option_name_in(struct bytes word)
{
	return bytes_sub(word, 0, bytes_starts(word, BYTES_LIT("--")) ? bytes_find(word, '=') : 2);
}

static bool report_unknown_option(const struct cli_command *c, struct bytes word, struct fault *why)
{
	const struct bytes long_name = bytes_sub(word, 0, bytes_find(word, '='));
	struct suggestion s = { .typed = long_name };

	for (const struct cli_option *o = c->options; o != NULL && o->name != NULL; o++) {
		if (o->help != NULL)
			suggestion_consider(&s, o->name, o->name);
	}
	suggestion_consider(&s, "--help", "--help");
	s.typed = s.best != NULL ? long_name : option_name_in(word);
	return suggestion_report(&s, "option", why);
}

static enum token scan(struct scanner *s, struct fault *why)
{
	const int position = optind > 0 ? optind : 1;
	const int result = s->has_only_operands
	                           ? -1
	                           : getopt_long(s->argc, s->argv, s->short_options, s->long_options, NULL);
	struct bytes word;

	if (result == -1) {
		s->has_only_operands = true;
		if (optind >= s->argc)
			return TOKEN_END;
		s->text = s->argv[optind++];
		return TOKEN_OPERAND;
	}
	word = bytes_of(s->argv[position]);
	s->text = optarg;
	if (result == GETOPT_OPERAND && (!bytes_equal_str(word, "-") || s->command->accepts_stdin))
		return TOKEN_OPERAND;
	if (bytes_equal_str(word, "--help") || bytes_equal_str(word, "-h"))
		return TOKEN_HELP;
	/* getopt_long() accepts abbreviations, so the option is identified by the text that was typed. */
	s->option = declared_option(s->command, option_name_in(word));
	if (s->option == NULL)
		(void)report_unknown_option(s->command, word, why);
	else if (result == ':')
		(void)fault_set(why, FAULT_CLIENT, "%s needs a value", s->option->name);
	else if (result == '?')
		(void)fault_set(why, FAULT_CLIENT, "%s does not take a value", s->option->name);
	else
		return TOKEN_OPTION;
	return TOKEN_ERROR;
}

static bool is_listed_value(struct bytes choices, const char *text)
{
	for (size_t end; choices.n > 0; choices = bytes_from(choices, end + 1)) {
		end = bytes_find(choices, '|');
		if (bytes_equal_str(bytes_sub(choices, 0, end), text))
			return true;
	}
	return false;
}

static bool check_value(struct given_option *g, struct fault *why)
{
	const struct cli_option *o = g->option;

	if (((o->flags & OPTION_NOT_EMPTY) != 0 && g->text[0] == '\0') ||
	    ((o->flags & OPTION_NO_DASH) != 0 && g->text[0] == '-'))
		return fault_set(why, FAULT_CLIENT, "%s needs a value", o->name);
	if (o->parse != NULL && !o->parse(g->text, &g->number))
		return fault_set(why, FAULT_CLIENT, "%s takes %s", o->name, o->expects);
	if (o->max > 0 && (!bytes_to_u64(bytes_of(g->text), o->max, &g->number) || g->number < o->min))
		return fault_set(why, FAULT_CLIENT, "%s takes a number from %" PRIu64 " to %" PRIu64, o->name, o->min,
		                 o->max);
	if (strchr(o->value, '|') != NULL && !is_listed_value(bytes_of(o->value), g->text))
		return fault_set(why, FAULT_CLIENT, "%s takes one of %s", o->name, o->value);
	return true;
}

static bool add_option(struct args *a, const struct cli_option *o, char *text, struct fault *why)
{
	struct given_option g = { .option = o, .text = o->value != NULL ? text : NULL };

	if ((o->flags & OPTION_ONCE) != 0 && args_find(a, o->name) != NULL)
		return fault_set(why, FAULT_CLIENT, "%s can be given only once", o->name);
	if (o->value != NULL && !check_value(&g, why))
		return false;
	a->given[a->given_count++] = g;
	return true;
}

static bool check_operand_count(const struct args *a, struct fault *why)
{
	struct bytes rest = bytes_of(a->command->operands), word;
	size_t count = 0;

	for (; words_next(&rest, &word); count++) {
		const size_t dots = bytes_search(word, BYTES_LIT("..."));

		if (count == a->count && word.p[0] != '[')
			return fault_set(why, FAULT_CLIENT, "%.*s is missing", BYTES_FMT(bytes_sub(word, 0, dots)));
		if (dots < word.n)
			return true;
	}
	return a->count <= count + a->command->ignored_operands || fault_set(why, FAULT_CLIENT, "too many arguments");
}

static bool check_combination(const struct args *a, struct fault *why)
{
	for (const struct cli_option *o = a->command->options; o != NULL && o->name != NULL; o++) {
		const bool is_given = args_has(a, o->name);

		if (!is_given && (o->flags & OPTION_REQUIRED) != 0)
			return fault_set(why, FAULT_CLIENT, "%s is required", o->name);
		if (is_given && o->needs != NULL && !args_has(a, o->needs))
			return fault_set(why, FAULT_CLIENT, "%s needs %s", o->name, o->needs);
		if (is_given && o->excludes != NULL && args_has(a, o->excludes))
			return fault_set(why, FAULT_CLIENT, "%s cannot be combined with %s", o->name, o->excludes);
	}
	return true;
}

bool args_parse(struct args *a, const struct cli_command *c, int argc, char **argv, struct fault *why)
{
	bool ok = true, expects_subcommand = strchr(c->name, ' ') != NULL;
	struct scanner s;

	a->command = c;
	a->operands = arena_array(&a->parsed, (size_t)argc, sizeof(*a->operands));
	a->given = arena_array(&a->parsed, (size_t)argc, sizeof(*a->given));
	scanner_init(&s, &a->parsed, c, argc, argv);
	for (enum token t; (t = scan(&s, ok ? why : NULL)) != TOKEN_END;) {
		if (t == TOKEN_OPERAND && expects_subcommand)
			expects_subcommand = false;
		else if (t == TOKEN_OPERAND)
			a->operands[a->count++] = s.text;
		else if (t == TOKEN_HELP)
			a->wants_help = true;
		else if (t == TOKEN_ERROR || !add_option(a, s.option, s.text, ok ? why : NULL))
			ok = false;
	}
	return ok && check_operand_count(a, why) && check_combination(a, why) && (c->check == NULL || c->check(a, why));
}

bool args_first_operand(const struct cli_command *c, int argc, char **argv, const char **operand_r)
{
	struct arena arena = { 0 };
	struct scanner s;
	enum token t;

	scanner_init(&s, &arena, c, argc, argv);
	do {
		t = scan(&s, NULL);
	} while (t == TOKEN_OPTION || t == TOKEN_HELP);
	*operand_r = t == TOKEN_OPERAND ? s.text : NULL;
	arena_fini(&arena);
	return t != TOKEN_ERROR;
}

const struct given_option *args_find(const struct args *a, const char *name)
{
	for (size_t i = a->given_count; i > 0; i--) {
		if (strcmp(a->given[i - 1].option->name, name) == 0)
			return &a->given[i - 1];
	}
	return NULL;
}

bool args_has(const struct args *a, const char *name)
{
	assert(declared_option(a->command, bytes_of(name)) != NULL);
	return args_find(a, name) != NULL;
}

const char *args_text(const struct args *a, const char *name)
{
	return args_has(a, name) ? args_find(a, name)->text : NULL;
}

uint64_t args_number(const struct args *a, const char *name, uint64_t fallback)
{
	return args_has(a, name) ? args_find(a, name)->number : fallback;
}

char *args_next(const struct args *a, const char *name, size_t *position)
{
	const struct cli_option *o = declared_option(a->command, bytes_of(name));

	assert(o != NULL);
	while (*position < a->given_count) {
		const struct given_option *g = &a->given[(*position)++];

		if (g->option == o)
			return g->text;
	}
	return NULL;
}

bool args_parse_rate(const char *text, uint64_t *rate_r)
{
	struct bytes b = bytes_of(text);

	b.n -= bytes_ends(b, BYTES_LIT("/s")) ? 2 : 0;
	return quantity_parse_cyrus(b, QUANTITY_BYTES, 1, rate_r);
}

bool args_check_name_or_all(const struct args *a, struct fault *why)
{
	return (a->count == 0) == args_has(a, "--all") || fault_set(why, FAULT_CLIENT, "give either NAME or --all");
}

void args_fini(struct args *a)
{
	config_free(&a->config);
	arena_fini(&a->parsed);
}
