/* story_legacy.c - searches the record of a daemon of release 0.2.0, which has only the line protocol: an HTTP upgrade,
 * a login as in POP3, and then the terms. The connection is kept for later rounds. */
#include "story.h"

#include "imap_admin.h"
#include "version.h"

#define MAX_UPGRADE_LINE 8192

static bool upgrade_to_trace(struct story_host *h, struct client_stream *http)
{
	const char *address = client_stream_address(http);
	struct buffer line = { 0 };
	bool ok;

	buffer_addf(
		&line,
		"GET /trace HTTP/1.1\r\nHost: %s\r\nUser-Agent: %s\r\nConnection: Upgrade\r\nUpgrade: roost-trace\r\n\r\n",
		address, roost_user_agent);
	ok = client_stream_write(http, buffer_bytes(&line), &h->why);
	buffer_clear(&line);
	ok = ok && client_stream_read_line(http, MAX_UPGRADE_LINE, &line, &h->why);
	if (bytes_starts(buffer_bytes(&line), BYTES_LIT("HTTP/1.1 404")))
		h->state = HOST_TOO_OLD;
	if (ok && !bytes_starts(buffer_bytes(&line), BYTES_LIT("HTTP/1.1 101")))
		ok = fault_set(&h->why, FAULT_TRANSIENT, "%s says: %.*s", address,
		               BYTES_FMT(bytes_trim(buffer_bytes(&line))));
	while (ok && bytes_trim(buffer_bytes(&line)).n > 0) {
		buffer_clear(&line);
		ok = client_stream_read_line(http, MAX_UPGRADE_LINE, &line, &h->why);
	}
	buffer_fini(&line);
	return ok && client_stream_write(http, BYTES_LIT("START\r\n"), &h->why);
}

static bool open_legacy_trace(struct story_host *h)
{
	const struct client_stream_options plain = { .scheme = "http",
		                                     .address = h->node->at.at[SERVICE_ADMIN],
		                                     .is_plain = true,
		                                     .open_timeout_ms = ADMIN_LINK_CONNECT_MS,
		                                     .idle_timeout_ms = ADMIN_LINK_CONNECT_MS };
	struct client_stream_options login = imap_admin_options(h->story->config, &h->node->at, SERVICE_ADMIN);
	struct client_stream *http = client_stream_new(&plain);
	bool ok = upgrade_to_trace(h, http);

	if (ok) {
		login.scheme = "pop3";
		login.upgrade_of = http;
		h->stream = client_stream_new(&login);
		ok = client_stream_open(h->stream, &h->why);
	}
	client_stream_free(&http);
	return ok;
}

static bool send_legacy_terms(struct story_host *h)
{
	struct buffer commands = { 0 };
	bool ok;

	for (struct bytes rest = h->terms; rest.n > 0;) {
		buffer_add_str(&commands, "TERM ");
		buffer_add(&commands, bytes_cut(&rest, '\n'));
		buffer_add_u8(&commands, '\n');
	}
	buffer_add_str(&commands, "SEARCH\r\n");
	ok = client_stream_write(h->stream, buffer_bytes(&commands), &h->why);
	buffer_fini(&commands);
	return ok;
}

/* "+OK oldest lost all|cut [subjects]" */
static bool parse_search_status(struct story_host *h, struct bytes line)
{
	if (!bytes_equal_str(bytes_cut(&line, ' '), "+OK") ||
	    !bytes_to_u64(bytes_cut(&line, ' '), INT64_MAX, &h->oldest_us) ||
	    !bytes_to_u64(bytes_cut(&line, ' '), INT64_MAX, &h->lost))
		return fault_set(&h->why, FAULT_TRANSIENT, "%.*s", BYTES_FMT(line));
	h->is_cut = h->is_cut || bytes_starts(line, BYTES_LIT("cut"));
	h->records_subjects = bytes_has_word(line, BYTES_LIT("subjects"));
	return true;
}

bool story_search_legacy(struct story_host *h)
{
	if ((h->stream == NULL && !open_legacy_trace(h)) || !send_legacy_terms(h))
		return false;
	for (;;) {
		const size_t at = h->answer.n;

		if (!client_stream_read_line(h->stream, ADMIN_LINK_MAX_RESPONSE - at, &h->answer, &h->why))
			return false;
		if (!ascii_is_digit(h->answer.p[at]))
			return parse_search_status(h, bytes_trim(bytes_from(buffer_bytes(&h->answer), at)));
	}
}
