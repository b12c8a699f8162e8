/* imap_client.c - see imap_client.h. A command is never copied as a whole, because it may hold a large message. */
#include "imap_client.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "released_texts.h"

#define DEFAULT_IMAP_LIMIT (64u << 20)
#define JOINED_WRITE_SIZE 16384 /* output up to this size is sent with one write */

struct imap_client *imap_client_new(struct client_stream *stream)
{
	struct imap_client *c = must_calloc(1, sizeof(*c));

	c->stream = stream;
	c->name = stream != NULL ? client_stream_address(stream) : "the server";
	c->input.limits = (struct imap_limits){ .line = DEFAULT_IMAP_LIMIT,
		                                .literal = DEFAULT_IMAP_LIMIT,
		                                .response = UINT64_MAX };
	return c;
}

void imap_client_free(struct imap_client **c)
{
	if (*c == NULL)
		return;
	client_stream_free(&(*c)->stream);
	imap_collector_fini(&(*c)->input);
	free(*c);
	*c = NULL;
}

/* Queue the command up to its next literal, or to its end. After the end, queue the response to a challenge. */
static void queue_command_part(struct imap_client *c)
{
	const size_t literal = (size_t)c->literal_size;
	bool has_literal;
	size_t n;

	if (c->has_sent_all) {
		c->unsent = c->sasl_response;
		c->sasl_response = BYTES_NONE;
	} else if (c->waits_for_continuation &&
	           imap_response_segment(bytes_from(c->unsent, literal), &n, &has_literal, &c->literal_size)) {
		c->output[1] = bytes_sub(c->unsent, 0, literal + n);
		c->unsent = bytes_from(c->unsent, literal + n);
		return;
	}
	c->output[1] = c->unsent;
	c->output[2] = BYTES_LIT("\r\n");
	c->has_sent_all = true;
}

void imap_client_start(struct imap_client *c, struct bytes command)
{
	(void)snprintf(c->tag, sizeof(c->tag), "R%u ", ++c->command_count);
	memset(c->output, 0, sizeof(c->output));
	c->output[0] = bytes_of(c->tag);
	c->unsent = command;
	c->literal_size = 0;
	c->has_sent_all = false;
	queue_command_part(c);
}

bool imap_client_output(struct imap_client *c, struct bytes *data_r)
{
	for (size_t i = 0; i < sizeof(c->output) / sizeof(c->output[0]); i++) {
		if (c->output[i].n > 0) {
			*data_r = c->output[i];
			c->output[i] = BYTES_NONE;
			return true;
		}
	}
	return false;
}

bool imap_client_is_done(const struct imap_client *c)
{
	return c->response.tag.n > 0 && bytes_equal(c->response.tag, bytes_trim(bytes_of(c->tag)));
}

enum imap_client_event imap_client_input(struct imap_client *c, struct bytes *in, struct fault *why)
{
	const enum imap_collect_result result = imap_collect(&c->input, in);

	c->response = (struct imap_response){ 0 };
	if (result == IMAP_COLLECT_MORE)
		return IMAP_CLIENT_MORE;
	if (result == IMAP_COLLECT_LIMIT) {
		(void)fault_set(why, FAULT_CLIENT, "%s sent a response that is too long", c->name);
		return IMAP_CLIENT_BROKEN;
	}
	if (imap_response_parse(buffer_bytes(&c->input.response), &c->response)) {
		if (c->response.is_untagged)
			return IMAP_CLIENT_UNTAGGED;
		if (imap_client_is_done(c))
			return IMAP_CLIENT_DONE;
		if (c->response.is_continuation) {
			queue_command_part(c);
			return IMAP_CLIENT_MORE;
		}
	}
	c->response = (struct imap_response){ 0 };
	(void)fault_set(why, FAULT_CLIENT, "%s sent a line that is not IMAP", c->name);
	return IMAP_CLIENT_BROKEN;
}

static bool flush_imap_output(struct imap_client *c, struct fault *why)
{
	uint8_t joined[JOINED_WRITE_SIZE];
	size_t n = 0;

	for (struct bytes data; imap_client_output(c, &data);) {
		if (data.n <= sizeof(joined) - n) {
			memcpy(joined + n, data.p, data.n);
			n += data.n;
			continue;
		}
		if (!client_stream_write(c->stream, bytes_make(joined, n), why) ||
		    !client_stream_write(c->stream, data, why))
			return false;
		n = 0;
	}
	return n == 0 || client_stream_write(c->stream, bytes_make(joined, n), why);
}

static enum imap_client_event await_imap_event(struct imap_client *c, struct fault *why)
{
	enum imap_client_event event = IMAP_CLIENT_MORE;

	while (event == IMAP_CLIENT_MORE) {
		struct bytes in, rest;

		if (!flush_imap_output(c, why) || !client_stream_peek(c->stream, &in, why))
			return IMAP_CLIENT_BROKEN;
		rest = in;
		event = imap_client_input(c, &rest, why);
		client_stream_consume(c->stream, in.n - rest.n);
	}
	return event;
}

/* Not bytes_trim(): a literal at the end of the response may end with spaces. */
static struct bytes without_line_end(struct bytes response)
{
	response.n -= bytes_ends(response, BYTES_LIT("\r\n")) ? 2 : 1;
	return response;
}

static bool is_temporary_refusal(const struct imap_response *r)
{
	return bytes_has_word(BYTES_LIT("UNAVAILABLE INUSE XNOTMASTER XINDEXING"), r->code);
}

/* The first row that matches applies, and NULL matches anything. A row has a text only where released servers send no
 * distinct code, so those texts are a part of the protocol. */
static const struct imap_error_row {
	const char *status, *code;
	enum released_text text;
	enum imap_error error;
} imap_error_rows[] = {
	{ "BAD", NULL, RELEASED_UNKNOWN_COMMAND, IMAP_ERROR_UNKNOWN_COMMAND },
	{ "NO", "", RELEASED_UNKNOWN_COMMAND, IMAP_ERROR_UNKNOWN_SYNC_COMMAND },
	{ "NO", "NOPERM", RELEASED_FRONTENDS_ONLY, IMAP_ERROR_FRONTENDS_ONLY },
	{ "NO", "CANNOT", RELEASED_PARENT_NOT_MAIL, IMAP_ERROR_PARENT_NOT_MAIL },
	{ NULL, "ALREADYEXISTS", RELEASED_ANY, IMAP_ERROR_ALREADY_EXISTS },
	{ NULL, "CANNOT", RELEASED_ANY, IMAP_ERROR_CANNOT },
	{ NULL, "EXPUNGEISSUED", RELEASED_ANY, IMAP_ERROR_EXPUNGE_ISSUED },
	{ NULL, "NONEXISTENT", RELEASED_ANY, IMAP_ERROR_NONEXISTENT },
	{ NULL, "SERVERBUG", RELEASED_ANY, IMAP_ERROR_SERVER_BUG },
	{ NULL, "UNAVAILABLE", RELEASED_ANY, IMAP_ERROR_UNAVAILABLE },
	{ NULL, "USEATTR", RELEASED_ANY, IMAP_ERROR_USE_ATTRIBUTE },
	{ NULL, "XAGAIN", RELEASED_ANY, IMAP_ERROR_AGAIN },
	{ NULL, "XINDEXING", RELEASED_ANY, IMAP_ERROR_INDEXING },
	{ NULL, "XNOTMASTER", RELEASED_ANY, IMAP_ERROR_NOT_MASTER },
	{ "BAD", NULL, RELEASED_ANY, IMAP_ERROR_BAD },
	{ "NO", NULL, RELEASED_ANY, IMAP_ERROR_REFUSED },
};

static enum imap_error classify_imap_response(const struct imap_response *r)
{
	for (size_t i = 0; i < sizeof(imap_error_rows) / sizeof(imap_error_rows[0]); i++) {
		const struct imap_error_row *row = &imap_error_rows[i];

		if ((row->status == NULL || bytes_equal_nocase_str(r->word, row->status)) &&
		    (row->code == NULL || bytes_equal_nocase_str(r->code, row->code)) &&
		    released_text_is(r->text, row->text))
			return row->error;
	}
	return IMAP_ERROR_LOST;
}

bool imap_client_is_too_old(const struct fault *why)
{
	return why->code == IMAP_ERROR_UNKNOWN_COMMAND || why->code == IMAP_ERROR_BAD;
}

static bool set_imap_error(struct fault *why, enum imap_error error)
{
	if (why != NULL)
		why->code = (int)error;
	return false;
}

static bool fail_with_imap_response(const struct imap_client *c, enum fault_kind kind, struct fault *why)
{
	(void)fault_set(why, kind, "%s says: %.*s %.*s", c->name, BYTES_FMT(c->response.word),
	                BYTES_FMT(c->response.rest));
	return set_imap_error(why, classify_imap_response(&c->response));
}

static bool is_login_deferred(const struct imap_client *c)
{
	return bytes_starts(bytes_of(client_stream_rejection(c->stream)), BYTES_LIT("NO [UNAVAILABLE]"));
}

static bool run_imap_command(struct imap_client *c, struct bytes command, imap_untagged_fn *untagged, void *arg,
                             struct fault *why)
{
	const struct imap_response *r = &c->response;
	enum imap_client_event event;

	imap_client_start(c, command);
	while ((event = await_imap_event(c, why)) == IMAP_CLIENT_UNTAGGED) {
		if (untagged != NULL)
			untagged(arg, without_line_end(buffer_bytes(&c->input.response)));
		if (bytes_equal_nocase_str(r->word, "BYE"))
			return fail_with_imap_response(c, FAULT_TRANSIENT, why);
	}
	if (event != IMAP_CLIENT_DONE)
		return set_imap_error(why, is_login_deferred(c) ? IMAP_ERROR_UNAVAILABLE : IMAP_ERROR_LOST);
	return bytes_equal_nocase_str(r->word, "OK") ||
	       fail_with_imap_response(c, is_temporary_refusal(r) ? FAULT_TRANSIENT : FAULT_CLIENT, why);
}

bool imap_client_run(struct imap_client *c, struct bytes command, imap_untagged_fn *untagged, void *arg,
                     struct fault *why)
{
	const char *first = c->before_folder_change;

	if (first != NULL && bytes_has_word(BYTES_LIT("CREATE DELETE RENAME SETQUOTA"),
	                                    bytes_sub(command, 0, bytes_find(command, ' ')))) {
		c->before_folder_change = NULL;
		if (!run_imap_command(c, bytes_of(first), NULL, NULL, why) && !imap_client_is_done(c))
			return false;
	}
	return run_imap_command(c, command, untagged, arg, why);
}

struct imap_query {
	imap_values_fn *fn;
	void *arg;
	bool is_malformed;
};

static void parse_queried_response(void *arg, struct bytes response)
{
	struct imap_query *q = arg;
	const struct imap_value *name;
	struct arena a = { 0 };
	uint64_t number;

	if (!imap_value_parse(response, &a, &name, &number))
		q->is_malformed = true;
	else if (name != NULL)
		q->fn(q->arg, name);
	arena_fini(&a);
}

bool imap_client_query(struct imap_client *c, struct bytes command, imap_values_fn *fn, void *arg, struct fault *why)
{
	struct imap_query q = { .fn = fn, .arg = arg };

	return imap_client_run(c, command, fn != NULL ? parse_queried_response : NULL, &q, why) &&
	       (!q.is_malformed || fault_set(why, FAULT_CLIENT, "%s sent a malformed response", c->name));
}

/* * LIST (\Noselect) "/" "" */
static void note_separator(void *arg, struct bytes response)
{
	const size_t quote = bytes_find(response, '"');

	if (bytes_starts_nocase(response, BYTES_LIT("* LIST ")) && quote + 1 < response.n)
		*(char *)arg = (char)response.p[quote + 1];
}

bool imap_client_separator(struct imap_client *c, char *separator_r, struct fault *why)
{
	*separator_r = '\0';
	return imap_client_run(c, BYTES_LIT("LIST \"\" \"\""), note_separator, separator_r, why) &&
	       (*separator_r != '\0' ||
	        fault_set(why, FAULT_TRANSIENT, "%s does not report its hierarchy separator", c->name));
}

void imap_client_act_as(struct imap_client *c, const char *user)
{
	client_stream_act_as(c->stream, user);
}
