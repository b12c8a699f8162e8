/* api_command.c - runs a command of `roost` in this process, with its standard streams in memory. */
#include <stdio.h>
#include <stdio_ext.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "api_private.h"
#include "command.h"
#include "confirmation.h"
#include "json.h"
#include "registry_position.h"
#include "words.h"

struct command_capture {
	struct command_embedding embedding;
	struct buffer output;
	bool is_download;
};

static ssize_t capture_errors(void *arg, const char *text, size_t size)
{
	api_change_output(bytes_make(text, size));
	return (ssize_t)size;
}

static ssize_t capture_output(void *arg, const char *text, size_t size)
{
	struct command_capture *c = arg;

	buffer_add(&c->output, bytes_make(text, size));
	return c->embedding.is_json || c->is_download ? (ssize_t)size : capture_errors(arg, text, size);
}

static FILE *open_capture(struct command_capture *c, cookie_write_function_t *write)
{
	FILE *stream = fopencookie(c, "w", (cookie_io_functions_t){ .write = write });

	if (stream == NULL)
		abort();
	(void)setvbuf(stream, NULL, _IOLBF, 0);
	return stream;
}

static bool replace_stdin(struct bytes text)
{
	const int fd = memfd_create("stdin", MFD_CLOEXEC);
	const bool ok = fd >= 0 && (text.n == 0 || pwrite(fd, text.p, text.n, 0) == (ssize_t)text.n) &&
	                dup2(fd, STDIN_FILENO) == STDIN_FILENO;

	if (fd >= 0)
		(void)close(fd);
	__fpurge(stdin); /* what the previous command left unread */
	rewind(stdin);
	return ok;
}

static int run_captured(struct command_capture *c, struct arena *arena, const json_t *words)
{
	FILE *const real_stdout = stdout, *const real_stderr = stderr;
	char **argv = arena_array(arena, json_array_size(words) + 1, sizeof(*argv));
	int status;

	for (size_t i = 0; i < json_array_size(words); i++)
		argv[i] = arena_str(arena, bytes_of(json_string_value(json_array_get(words, i))));
	stdout = open_capture(c, capture_output);
	stderr = open_capture(c, capture_errors);
	status = command_run_embedded(&c->embedding, (int)json_array_size(words), argv);
	(void)fclose(stdout);
	(void)fclose(stderr);
	stdout = real_stdout;
	stderr = real_stderr;
	return status;
}

json_t *api_lines(struct bytes text)
{
	struct buffer array = { 0 };
	json_t *lines;

	buffer_add_u8(&array, '[');
	while (text.n > 0) {
		const struct bytes line = bytes_cut(&text, '\n');

		json_sep(&array);
		json_add_text(&array, bytes_sub(line, 0, bytes_find(line, '\0')));
	}
	buffer_add_u8(&array, ']');
	lines = json_loadb((const char *)array.p, array.n, 0, NULL);
	buffer_fini(&array);
	return lines;
}

static json_t *parse_output(const struct command_capture *c)
{
	if (c->is_download)
		return json_object();
	if (!c->embedding.is_json)
		return json_pack("{s:o}", "output", api_lines(buffer_bytes(&c->output)));
	return c->output.n > 0 ? json_loadb((const char *)c->output.p, c->output.n, JSON_ALLOW_NUL, NULL)
	                       : json_object();
}

/* A handler reads the result of a change from this frontend's copy, which would show the old state or none. A secret
 * comes from the command. */
static void note_unconfirmed(struct api_request *r, const struct command_embedding *e, uint64_t earlier_position)
{
	const struct api_route *route = r->call.route;
	const bool reads_copy = route->handle != NULL && route->result != NULL && !route->has_secret_result &&
	                        !route->is_job;
	const uint64_t position = confirmation_position();

	if (e->is_unconfirmed)
		r->unconfirmed = e->why;
	else if (reads_copy && position > earlier_position && registry_position() < position)
		(void)fault_set(
			&r->unconfirmed, FAULT_TRANSIENT,
			"the change is stored, but this frontend has not received it yet, and cannot show the result");
}

json_t *api_run_with(struct api_call *call, const char *command, json_t *options, json_t *operands,
                     const char *stdin_text)
{
	struct api_request *r = api_request_of(call);
	struct command_capture c = { .embedding = { .config = r->config, .on_progress = api_change_progress },
		                     .is_download = call->route->download != NULL };
	json_t *words = json_array(), *result;
	struct bytes rest = bytes_of(command), word;
	const uint64_t earlier_position = confirmation_position();
	int status = -1;

	while (words_next(&rest, &word))
		(void)json_array_append_new(words, json_stringn((const char *)word.p, word.n));
	(void)json_array_extend(words, options);
	(void)json_array_append_new(words, json_string("--"));
	(void)json_array_extend(words, operands);
	api_renew_registry(call);
	if (replace_stdin(call->route->upload != NULL ? r->in.at[API_FIELD_BODY] : bytes_of(stdin_text)))
		status = run_captured(&c, &r->arena, words);
	note_unconfirmed(r, &c.embedding, earlier_position);
	result = parse_output(&c);
	buffer_fini(c.is_download ? &r->download : &c.output);
	if (c.is_download)
		r->download = c.output;
	json_decref(words);
	json_decref(options);
	json_decref(operands);
	json_decref(r->failed_output);
	r->failed_output = status != 0 && json_object_size(result) > 0 ? json_incref(result) : NULL;
	if (status == 0)
		return result != NULL ? result : api_fail(call, 500, "`roost %s` printed no valid JSON", command);
	json_decref(result);
	if (c.embedding.why.kind != FAULT_NONE)
		return api_fail_with(call, &c.embedding.why);
	return api_fail(call, status < 0 ? 500 : 409, "`roost %s` did not succeed", command);
}

json_t *api_run(struct api_call *call, const char *command, ...)
{
	json_t *operands = json_array();
	va_list ap;

	va_start(ap, command);
	for (const char *operand; (operand = va_arg(ap, const char *)) != NULL;)
		(void)json_array_append_new(operands, json_string_nocheck(operand));
	va_end(ap);
	return api_run_with(call, command, NULL, operands, NULL);
}

static void add_argument(const char *as, const json_t *value, json_t *options, json_t *operands)
{
	const bool is_operand = strcmp(as, API_OPERAND) == 0;
	json_t *const to = is_operand ? operands : options;
	const char *name = is_operand ? "" : as, *equals = is_operand ? "" : "=";

	for (size_t i = 0; i < json_array_size(value); i++)
		add_argument(as, json_array_get(value, i), options, operands);
	if (json_is_string(value))
		(void)json_array_append_new(to, json_sprintf("%s%s%s", name, equals, json_string_value(value)));
	else if (json_is_integer(value))
		(void)json_array_append_new(to, json_sprintf("%s%s%lld", name, equals, json_integer_value(value)));
	else if (json_is_true(value))
		(void)json_array_append_new(to, json_string(name));
}

json_t *api_run_route(struct api_call *call)
{
	json_t *options = json_array(), *operands = json_array(), *result, *items;
	const char *stdin_text = NULL;

	for (const struct api_input *in = call->route->inputs; in != NULL && in->name != NULL; in++) {
		if (in->as != NULL && strcmp(in->as, API_STDIN) == 0)
			stdin_text = api_text(call, in->name);
		else if (in->as != NULL)
			add_argument(in->as, json_object_get(call->input, in->name), options, operands);
	}
	result = api_run_with(call, call->route->command, options, operands, stdin_text);
	if (result == NULL || call->route->list == NULL)
		return result;
	items = json_incref(json_object_get(result, call->route->list));
	json_decref(result);
	return items != NULL ? items : json_array();
}

const json_t *api_failed_output(const struct api_call *call)
{
	return ((const struct api_request *)call)->failed_output;
}
