/* cmd_sieve.c - `roost sieve check|run`: scripts in files, without a server. For a run every mailbox is there, nothing
 * is remembered, and included scripts are files beside the first. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "file.h"
#include "mime.h"
#include "sieve_config.h"
#include "verb_args.h"
#include "verbs.h"

#define SIEVE_USAGE \
	"usage: roost sieve check FILE... [-C FILE]\n" \
	"       roost sieve run FILE MESSAGE [--from ADDRESS] [--to ADDRESS] [-C FILE]\n" \
	"       roost sieve list USER [SCRIPT] [-C FILE | --murder DIR]\n"
#define TRIED_SCRIPT_MAX (2u << 20)
#define TRIED_MESSAGE_MAX (1u << 30)

struct sieve_trial {
	struct arena arena;
	const char **files, *config_path, *from, *to;
	size_t file_count;
	struct sieve_config config;
};

static bool read_trial_args(struct sieve_trial *t, int argc, char **argv)
{
	t->files = arena_array(&t->arena, (size_t)argc, sizeof(*t->files));
	for (int i = 2; i < argc; i++) {
		if (strcmp(argv[i], "-C") == 0 && i + 1 < argc)
			t->config_path = argv[++i];
		else if (strcmp(argv[i], "--from") == 0 && i + 1 < argc)
			t->from = argv[++i];
		else if (strcmp(argv[i], "--to") == 0 && i + 1 < argc)
			t->to = argv[++i];
		else if (argv[i][0] != '-' || argv[i][1] == '\0')
			t->files[t->file_count++] = argv[i][0] == '-' ? "/dev/stdin" : argv[i];
		else
			return false;
	}
	return t->file_count > 0 &&
	       (strcmp(argv[1], "check") == 0 || (strcmp(argv[1], "run") == 0 && t->file_count == 2));
}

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
	struct fault why;
	int status = 0;

	for (size_t i = 0; i < t->file_count; i++) {
		if (compile_file(t, t->files[i], NULL, &why) == NULL)
			status = verb_failed("sieve", &why);
		else
			(void)printf("%s: valid\n", t->files[i]);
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
		ok = fault_set(why, FAULT_CLIENT, "%s has NUL bytes: it is UTF-16, or no message", path);
	if (bytes_starts(rest, BYTES_LIT("\xef\xbb\xbf")))
		rest = bytes_from(rest, 3);
	if (bytes_starts(rest, BYTES_LIT("From ")))
		rest = bytes_from(rest, bytes_find(rest, '\n') + 1);
	while (ok && rest.n > 0) {
		const struct bytes line = bytes_sub(rest, 0, bytes_find(rest, '\n'));

		buffer_add(to, line);
		buffer_add_str(to, bytes_ends(line, BYTES_LIT("\r")) ? "\n" : "\r\n");
		rest = bytes_from(rest, line.n + 1);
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
static bool empty_address_book(void *arg, struct bytes name, struct bytes *members_r, struct fault *why)
{
	*members_r = BYTES_NONE;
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
		return verb_failed("sieve", &why);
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
	                     : verb_failed("sieve", &why);

	buffer_fini(&message);
	return status;
}

int verb_sieve(int argc, char **argv)
{
	struct sieve_trial t = { .file_count = 0 };
	struct config *config = NULL;
	struct fault why;
	int status = EXIT_USAGE;

	if (read_trial_args(&t, argc, argv)) {
		config = t.config_path != NULL ? config_read(t.config_path, &why)
		                               : config_parse(BYTES_LIT(""), "defaults", &why);
		if (config == NULL || !sieve_config_read(config, &t.config, &why))
			status = verb_failed("sieve", &why);
		else
			status = strcmp(argv[1], "check") == 0 ? check_files(&t) : run_file(&t);
	} else {
		(void)fputs(SIEVE_USAGE, stderr);
	}
	arena_fini(&t.arena);
	config_free(&config);
	return status;
}
