/* fe_imap_event_script.c - sets the server's script for IMAP events (RFC 6785 section 2.3.1) on every backend.
 *
 * The server that keeps the cluster's entries gets the client's command. If it accepts, all others get that one entry.
 */
#include "fe_imap.h"
#include "fe_imap_operation.h"
#include "fe_imap_replies.h"
#include "imap_writer.h"
#include "metadata_pattern.h"

struct script_round {
	struct fe_operation operation;
	const char *home;                  /* in the command's arena, like MISSED */
	char server[LOCATIONS_SERVER_MAX]; /* that is being asked; empty: HOME */
	const char *missed;                /* the servers that have failed, each after a space */
};

static struct script_round *script_round_of(const struct fe_imap *s)
{
	return LIST_OBJECT(s->cmd.operation, struct script_round, operation);
}

static void script_round_write(struct fe_imap *s, struct buffer *out)
{
	const struct imap_command *c = &s->cmd.c;
	const struct bytes value = metadata_event_script(c)->value;

	if (script_round_of(s)->server[0] == '\0') {
		buffer_addf(out, FE_TAG " %s", imap_command_name(c));
		buffer_add(out, c->metadata->before);
		buffer_add_str(out, "\"\"");
		buffer_add(out, c->metadata->after);
		buffer_add_str(out, "\r\n");
		return;
	}
	buffer_add_str(out, FE_TAG " SETMETADATA \"\" (" METADATA_EVENT_SCRIPT " ");
	if (value.p == NULL)
		buffer_add_str(out, "NIL");
	else
		imap_write_string(out, value, true);
	buffer_add_str(out, ")\r\n");
}

static void script_round_next(struct fe_imap *s, bool is_missed)
{
	struct script_round *r = script_round_of(s);

	if (is_missed)
		r->missed = arena_printf(&s->cmd.arena, "%s %s", r->missed, r->server);
	while (locations_next_server(fe_imap_locations(s), r->server, r->server)) {
		if (!bytes_equal_nocase_str(bytes_of(r->server), r->home)) {
			fe_operation_ask(s, BYTES_NONE, r->server);
			return;
		}
	}
	if (r->missed[0] == '\0')
		fe_imap_end(s, "OK", "done");
	else
		fe_imap_end(s, "NO",
		            arena_printf(&s->cmd.arena, "[UNAVAILABLE] " METADATA_EVENT_SCRIPT " was not changed on:%s",
		                         r->missed));
}

static void script_round_tagged(struct fe_imap *s, const struct imap_response *r)
{
	const bool is_ok = bytes_equal_nocase_str(r->word, "OK");

	if (!is_ok && script_round_of(s)->server[0] == '\0')
		fe_imap_end(s, bytes_equal_nocase_str(r->word, "BAD") ? "BAD" : "NO", fe_failure_text(s, r));
	else
		script_round_next(s, !is_ok);
}

static void script_round_lost(struct fe_imap *s, const char *why)
{
	(void)why;
	if (script_round_of(s)->server[0] == '\0')
		fe_imap_end(s, "NO", "[UNAVAILABLE] the server that keeps these entries cannot be reached now");
	else
		script_round_next(s, true);
}

enum fe_step fe_event_script_begin(struct fe_imap *s, const char *home)
{
	static const struct fe_operation_kind kind = { .size = sizeof(struct script_round),
		                                       .write = script_round_write,
		                                       .tagged = script_round_tagged,
		                                       .lost = script_round_lost };
	struct script_round *r = fe_operation_begin(s, &kind);

	r->home = arena_str(&s->cmd.arena, bytes_of(home));
	r->missed = "";
	fe_operation_ask(s, BYTES_NONE, r->home);
	return FE_WAITS;
}
