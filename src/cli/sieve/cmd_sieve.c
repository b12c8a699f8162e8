/* cmd_sieve.c - `roost sieve check|run`: scripts in files, without a server. For a run every mailbox is there, nothing
 * is remembered, and included scripts are files beside the first. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cmd_sieve.h"
#include "command.h"
#include "file.h"
#include "mime.h"
#include "sieve_config.h"

#define TRIED_SCRIPT_MAX (2u << 20)
#define TRIED_MESSAGE_MAX (1u << 30)

struct sieve_trial {
	struct arena arena;
	const char **files, *from, *to;
	size_t file_count;
	struct sieve_config config;
	struct printer *out;
};

static void free_tried_script(void *arg)
{
	struct sieve_script *script = arg;

	sieve_script_free(&script);
}

/* *NO_R as of file_read_all(). */
static const struct sieve_script *compile_file(struct sieve_trial *t, const char *path, int *no_r, struct fault *why)
{
	struct buffer text = { 0 };
	struct sieve_script *script = NULL;

	if (file_read_all(path, TRIED_SCRIPT_MAX, &text, no_r, why) &&
	    (script = sieve_compile(buffer_bytes(&text), t->config.extensions, why)) == NULL)
		(void)fault_context(why, "%s", path);
	buffer_fini(&text);
	arena_on_free(&t->arena, free_tried_script, script);
	return script;
}

static int check_files(struct sieve_trial *t)
{
	static const struct table_column columns[] = { { .key = "file" }, { .key = "problem" }, { 0 } };
	struct fault why;
	int status = 0;

	printer_list(t->out, "scripts", columns);
	for (size_t i = 0; i < t->file_count; i++) {
		const bool is_valid = compile_file(t, t->files[i], NULL, &why) != NULL;

		PRINTER_ROW(t->out, cell_str(t->files[i]), cell_str(is_valid ? NULL : why.what));
		if (is_valid)
			printer_text(t->out, "%s: valid\n", t->files[i]);
		else
			status = command_failed(&why);
	}
	return status;
}

static bool has_any_mailbox(void *arg, const struct sieve_mailbox *m)
{
	(void)arg;
	(void)m;
	return true;
}

static const struct sieve_script *include_file(void *arg, struct bytes name, bool is_global, struct fault *why)
{
	struct sieve_trial *t = arg;
	const char *slash = strrchr(t->files[0], '/');
	const int dir = slash == NULL ? 0 : (int)(slash - t->files[0]) + 1;
	const struct sieve_script *script = NULL;
	int no = 0;

	(void)is_global;
	if (bytes_find(name, '/') == name.n)
		script = compile_file(t, arena_printf(&t->arena, "%.*s%.*s.sieve", dir, t->files[0], BYTES_FMT(name)),
		                      &no, why);
	if (no == ENOENT)
		why->kind = FAULT_NONE;
	return script;
}

/* As LMTP would bring it: without the first line of an mbox or a byte order mark, and with CRLF. */
static bool read_tried_message(const char *path, struct buffer *to, struct fault *why)
{
	struct buffer file = { 0 };
	bool ok = file_read_all(path, TRIED_MESSAGE_MAX, &file, NULL, why);
	struct bytes rest = buffer_bytes(&file);

	if (ok && bytes_find(rest, '\0') < rest.n)
		ok = fault_set(why, FAULT_CLIENT, "%s has NUL bytes: it is in UTF-16, or is not a message", path);
	if (bytes_starts(rest, BYTES_LIT("\xef\xbb\xbf")))
		rest = bytes_from(rest, 3);
	if (bytes_starts(rest, BYTES_LIT("From ")))
		rest = bytes_from(rest, bytes_find(rest, '\n') + 1);
	while (ok && rest.n > 0) {
		const struct bytes line = bytes_cut(&rest, '\n');

		buffer_add(to, line);
		buffer_add_str(to, bytes_ends(line, BYTES_LIT("\r")) ? "\n" : "\r\n");
	}
	buffer_fini(&file);
	return ok;
}

/* GIVEN, else the first address in the field NAME of MESSAGE. */
static struct bytes envelope_address(const char *given, struct bytes message, const char *name)
{
	struct bytes field = mime_field(mime_header_of(message), name);

	if (given != NULL)
		return bytes_of(given);
	if (bytes_find(field, '<') < field.n)
		field = bytes_from(field, bytes_find(field, '<') + 1);
	field = bytes_sub(field, 0, bytes_find(field, '>'));
	return bytes_trim(bytes_sub(field, 0, bytes_find(field, ',')));
}

/* Every user has this one (RFC 6134 section 2.5). */
static bool empty_address_book(void *arg, struct bytes name, struct sieve_members *members_r, struct fault *why)
{
	return bytes_equal_nocase_str(name, ":addrbook:default") ||
	       bytes_equal_nocase_str(name, "urn:ietf:params:sieve:addrbook:default");
}

static int print_actions(struct sieve_trial *t, const struct sieve_script *script, struct bytes message)
{
	static const struct sieve_host host = { .has_mailbox = has_any_mailbox,
		                                .script = include_file,
		                                .list = empty_address_book };
	const time_t now = time(NULL);
	struct tm local;
	const struct bytes to = envelope_address(t->to, message, "To");
	const struct sieve_input in = { .message = message,
		                        .sender = envelope_address(t->from, message, "From"),
		                        .recipient = to,
		                        .address = bytes_find(to, '@') < to.n ? to : BYTES_LIT("user@localhost"),
		                        .unique = BYTES_LIT("trial@localhost"),
		                        .now = now,
		                        .zone = localtime_r(&now, &local) == NULL ? 0 : (int)(local.tm_gmtoff / 60),
		                        .options = &t->config.options,
		                        .host = &host,
		                        .arg = t };
	struct sieve_result result;
	struct buffer text = { 0 };
	struct fault why;

	if (sieve_run(&script, 1, &in, &t->arena, &result, &why) != SIEVE_DONE) {
		(void)puts("keep :flags \"$SieveFailed\"");
		(void)fault_context(&why, "%s", t->files[0]);
		return command_failed(&why);
	}
	sieve_result_write(&text, &result);
	(void)printf("%.*s", BYTES_FMT(buffer_bytes(&text)));
	buffer_fini(&text);
	return 0;
}

static int run_file(struct sieve_trial *t)
{
	struct buffer message = { 0 };
	struct fault why;
	const struct sieve_script *script = compile_file(t, t->files[0], NULL, &why);
	int status = script != NULL && read_tried_message(t->files[1], &message, &why)
	                     ? print_actions(t, script, buffer_bytes(&message))
	                     : command_failed(&why);

	buffer_fini(&message);
	return status;
}

static int run_trial(const struct args *a, int (*action)(struct sieve_trial *t))
{
	struct sieve_trial t = { .from = args_text(a, "--from"), .to = args_text(a, "--to"), .file_count = a->count };
	struct fault why;
	int status;

	t.out = a->out;
	t.files = arena_array(&t.arena, a->count, sizeof(*t.files));
	for (size_t i = 0; i < a->count; i++)
		t.files[i] = strcmp(a->operands[i], "-") == 0 ? "/dev/stdin" : a->operands[i];
	status = sieve_config_read(a->config, &t.config, &why) ? action(&t) : command_failed(&why);
	arena_fini(&t.arena);
	return status;
}

static int run_sieve_check(const struct args *a)
{
	return run_trial(a, check_files);
}

static int run_sieve_run(const struct args *a)
{
	return run_trial(a, run_file);
}

/* clang-format off */
const struct cli_command roost_sieve = {
	.name = "sieve",
	.summary = "Check, test, store and list Sieve scripts",
	.description = "`check`, `run` and `audit` do not need a running cluster. If you give them a backend's "
	               "configuration, they apply its limits.",
	.example = "roost sieve run work.sieve message.eml --to fred@example.org",
	.manual = "sieve.md",
};

const struct cli_command roost_sieve_check = {
	.name = "sieve check",
	.summary = "Check that script files are valid",
	.operands = "FILE...",
	.description = "Compiles each FILE and reports whether it is valid. `-` stands for standard input. No "
	               "running cluster is needed.",
	.example = "roost sieve check work.sieve",
	.options = OPTIONS(
		OPTION_JSON, OPTION_SIEVE_CONFIG,
		{ .name = "--from", .value = "ADDRESS" },
		{ .name = "--to", .value = "ADDRESS" }),
	.accepts_stdin = true,
	.config = INSTALLED_DEFAULTS,
	.effect = COMMAND_SHOWS,
	.run_with_status = run_sieve_check,
};

const struct cli_command roost_sieve_run = {
	.name = "sieve run",
	.summary = "Show what a script would do with a message",
	.operands = "FILE MESSAGE",
	.description = "Runs the script in FILE on the message in the file MESSAGE, and prints the actions without "
	               "performing them. `-` stands for standard input. No running cluster is needed.",
	.example = "roost sieve run work.sieve message.eml --to fred@example.org",
	.options = OPTIONS(
		{ .name = "--from", .value = "ADDRESS",
		  .help = "The envelope sender. By default it is taken from the message." },
		{ .name = "--to", .value = "ADDRESS",
		  .help = "The envelope recipient. By default it is taken from the message." },
		OPTION_SIEVE_CONFIG),
	.accepts_stdin = true,
	.config = INSTALLED_DEFAULTS,
	.effect = COMMAND_SHOWS,
	.run_with_status = run_sieve_run,
};
/* clang-format on */
