/* import_link.c - the import's use of the IMAP client: responses as trees of values, and the pauses that a source asks
 * for. A response that cannot be parsed fails the command, so that nothing is missed silently. */
#include "import_link.h"

#include "imap_writer.h"
#include "words.h"

#define RESPONSE_SLACK (16u << 20) /* beside the largest literal */

struct link_call {
	struct import_link *link;
	import_answer_fn *answered;
	void *arg;
	bool is_malformed;
};

struct client_stream *import_link_open_stream(const struct imap_dial *dial, struct fault *why)
{
	const struct client_stream_options options = {
		.scheme = dial->scheme,
		.address = dial->address,
		.is_plain = dial->is_plain,
		.tls = { .ca_file = dial->ca_file, .is_unverified = dial->is_unverified, .allows_old_versions = true },
		.open_timeout_ms = (uint64_t)dial->patience_ms,
		.idle_timeout_ms = (uint64_t)dial->patience_ms,
	};
	struct client_stream *s = client_stream_new(&options);

	if (!client_stream_open(s, why))
		client_stream_free(&s);
	return s;
}

struct imap_client *import_link_dial(const struct imap_dial *dial, struct fault *why)
{
	struct client_stream *s = import_link_open_stream(dial, why);

	return s != NULL ? imap_client_new(s) : NULL;
}

bool import_link_to_cluster(struct import_link *l, const struct config *config, const struct services *at,
                            const char *user, struct fault *why)
{
	l->asker = imap_admin_new(config, at, why);
	if (l->asker != NULL && user != NULL)
		imap_client_act_as(l->asker, user);
	return l->asker != NULL;
}

static bool mentions(struct bytes text, const char *lower_case)
{
	return bytes_search_lower(text, bytes_of(lower_case)) < text.n;
}

/* Microsoft 365 sends "Request is throttled. Suggested Backoff Time: N milliseconds", Gmail a response code. The import
 * stores nothing at the source, so OVERQUOTA can only mean a limit on downloads. */
static void note_pause(struct import_link *l, const struct imap_response *r)
{
	const struct bytes label = BYTES_LIT("backoff time:");
	struct bytes behind = bytes_from(r->rest, bytes_search_lower(r->rest, label) + label.n), number;

	if (!l->is_source || !words_have(BYTES_LIT("NO BAD BYE"), r->word))
		return;
	if (words_next(&behind, &number))
		(void)bytes_to_u64(number, INT64_MAX, &l->pause_ms);
	if (l->pause_ms > 0 || words_have(BYTES_LIT("THROTTLED OVERQUOTA"), r->code) ||
	    mentions(r->rest, "request is throttled") || mentions(r->rest, "bandwidth limits"))
		l->pause = IMPORT_THROTTLED;
	else if (l->pause == IMPORT_NO_PAUSE &&
	         (words_have(BYTES_LIT("UNAVAILABLE INUSE"), r->code) || mentions(r->rest, "server unavailable")))
		l->pause = IMPORT_UNAVAILABLE;
}

void import_link_begin(struct import_link *l, const char *fmt, ...)
{
	va_list ap;

	buffer_clear(&l->command);
	va_start(ap, fmt);
	buffer_vaddf(&l->command, fmt, ap);
	va_end(ap);
}

void import_link_add(struct import_link *l, struct bytes text)
{
	buffer_add_u8(&l->command, ' ');
	imap_write_string(&l->command, text, !l->is_source);
}

static void pass_untagged(void *arg, struct bytes response)
{
	struct link_call *call = arg;
	const struct imap_response *head = &call->link->asker->response;
	const struct imap_value *name;
	struct arena a = { 0 };
	uint64_t number;

	note_pause(call->link, head);
	if (call->answered == NULL || bytes_equal_nocase_str(head->word, "BYE"))
		return;
	if (!imap_value_parse(response, &a, &name, &number))
		call->is_malformed = true;
	else if (name != NULL)
		call->answered(call->arg, number, name);
	arena_fini(&a);
}

bool import_link_run(struct import_link *l, import_answer_fn *answered, void *arg, struct fault *why)
{
	const char *who = l->is_source ? "the source" : "the backend";
	struct link_call call = { .link = l, .answered = answered, .arg = arg };
	struct imap_client *c = l->asker;
	bool ok;

	if (c == NULL)
		return fault_set(why, FAULT_TRANSIENT, "the connection to %s is lost", who);
	l->pause = IMPORT_NO_PAUSE;
	l->pause_ms = 0;
	c->name = who;
	c->waits_for_continuation = l->is_source;
	c->sasl_response = buffer_bytes(&l->sasl);
	c->input.has_skipped = false;
	c->input.limits.literal = l->literal_max;
	c->input.limits.response = l->literal_max + RESPONSE_SLACK;
	c->input.limits.skips_literals = true;
	ok = imap_client_run(c, buffer_bytes(&l->command), pass_untagged, &call, why);
	c->sasl_response = BYTES_NONE;
	buffer_clear(&l->sasl);
	l->has_skipped = c->input.has_skipped;
	if (!imap_client_is_done(c)) {
		imap_client_free(&l->asker);
		return false;
	}
	note_pause(l, &c->response);
	if (!ok) {
		const int code = why->code;

		(void)fault_set(why, FAULT_CLIENT, "%s says: %.*s", who, BYTES_FMT(c->response.rest));
		why->code = code;
		return false;
	}
	return !call.is_malformed || fault_set(why, FAULT_CLIENT, "%s sent a malformed response", who);
}

struct bytes import_link_response(const struct import_link *l)
{
	return l->asker != NULL ? buffer_bytes(&l->asker->input.response) : BYTES_NONE;
}

bool import_link_said(const struct import_link *l, const char *code)
{
	return l->asker != NULL && bytes_equal_nocase_str(l->asker->response.code, code);
}

void import_link_close(struct import_link *l)
{
	imap_client_free(&l->asker);
	buffer_fini(&l->command);
	buffer_fini(&l->sasl);
}
