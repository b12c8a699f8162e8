/* fe_lmtp_rcpt.c - RCPT at the frontend: finds the address's mailboxes, and asks whether a single one is full. */
#include <stdio.h>

#include "alloc.h"
#include "fe_lmtp_session.h"
#include "naming.h"
#include "older_daemons.h"
#include "target_address.h"

#define PIPELINED_MAX (64u << 10) /* bytes of waiting commands among which DATA is looked for */
/* The filter keeps spam from an alias's outside addresses by turning the alias into its local form. */
#define SPAM_NOT_FORWARDED "550 5.7.1 the message looks like spam, so this address does not forward it"
#define TOO_MANY_RECIPIENTS "452 4.5.3 too many recipients (limit: lmtp_max_recipients)"

void fe_lmtp_drop_recipients(struct fe_lmtp *s, size_t first)
{
	while (s->rcpt_count > first)
		fe_recipient_fini(&s->rcpts[--s->rcpt_count]);
}

static void recipient_checked(void *arg, const char *refusal, bool is_late)
{
	struct fe_lmtp *s = arg;
	struct fe_recipient *r = &s->rcpts[s->rcpt_count - 1];

	s->check = NULL;
	if (s->line.state != FLMTP_CHECKING)
		return;
	line_session_enter(&s->line, LINE_COMMAND);
	s->skips_checks = is_late;
	if (refusal != NULL) {
		fe_lmtp_verdict(s, fe_recipient_rcpt(r), r, refusal);
		fe_lmtp_drop_recipients(s, s->rcpt_count - 1);
	} else {
		line_session_reply(&s->line, "250 2.1.5 ok");
	}
	conn_pause(s->line.conn, false);
}

/* Begin to ask whether the last recipient's mailbox is full. A client that has pipelined DATA gets that answer after
 * the message, so that deliveries cost no extra round trip. False: nobody is asked. */
static bool check_recipient(struct fe_lmtp *s)
{
	const struct fe_check_request request = { buffer_bytes(&s->from),       s->size,           s->id,
		                                  &s->rcpts[s->rcpt_count - 1], recipient_checked, s };
	const struct bytes next = bytes_sub(conn_input(s->line.conn), 0, PIPELINED_MAX);

	s->skips_checks = s->skips_checks || bytes_starts_nocase(next, BYTES_LIT("data\r")) ||
	                  bytes_search_lower(next, BYTES_LIT("\ndata\r")) < next.n;
	if (s->skips_checks || request.recipient->ignores_quota || request.recipient->folder != NULL ||
	    (s->check = fe_check_begin(s->base.shard, &request)) == NULL)
		return false;
	line_session_enter(&s->line, FLMTP_CHECKING);
	conn_pause(s->line.conn, true);
	return true;
}

static void add_recipient(void *arg, const struct fe_recipient *r)
{
	struct fe_lmtp *s = arg;

	if (s->rcpt_count == s->rcpt_cap) {
		s->rcpt_cap = s->rcpt_cap == 0 ? 4 : s->rcpt_cap * 2;
		s->rcpts = must_realloc(s->rcpts, s->rcpt_cap, sizeof(*s->rcpts));
	}
	s->rcpts[s->rcpt_count++] = *r;
}

static bool are_all_deferred(const struct fe_lmtp *s, size_t first)
{
	for (size_t i = first; i < s->rcpt_count; i++) {
		if (!s->rcpts[i].is_answered || s->rcpts[i].reply[0] == '2')
			return false;
	}
	return true;
}

/* The recipients from FIRST on are those of the latest RCPT. */
static void accept_rcpt(struct fe_lmtp *s, size_t first, bool ignores_quota)
{
	if (s->rcpt_count > config_number(s->fe->config, "lmtp_max_recipients")) {
		fe_lmtp_drop_recipients(s, first);
		line_session_reply(&s->line, TOO_MANY_RECIPIENTS);
		return;
	}
	if (are_all_deferred(s, first)) {
		fe_lmtp_verdict(s, fe_recipient_rcpt(&s->rcpts[first]), &s->rcpts[first], s->rcpts[first].reply);
		fe_lmtp_drop_recipients(s, first);
		return;
	}
	for (size_t i = first; i < s->rcpt_count; i++) {
		s->rcpts[i].ignores_quota = ignores_quota;
		s->rcpts[i].shares_rcpt = i > first;
	}
	if (s->rcpt_count > first + 1 || s->rcpts[first].is_answered || !check_recipient(s))
		line_session_reply(&s->line, "250 2.1.5 ok");
}

/* False: the directory, LDAP or SQL has yet to answer. */
static bool look_up_rcpt(struct fe_lmtp *s, struct bytes address, bool ignores_quota)
{
	const size_t first = s->rcpt_count;
	const uint64_t mark = on_demand_mark();
	enum fe_address_result result;
	char text[FAULT_WHAT_MAX + 16];

	older_daemons_prepare(); /* the message's id depends on it */
	result = fe_address_route(&s->lookup, address, add_recipient, s);
	result = fe_lookup_check(&s->lookup, mark, result);
	if (result != FE_ADDRESS_FOUND)
		fe_lmtp_drop_recipients(s, first);
	if (result == FE_ADDRESS_WAITS)
		return false;
	line_session_enter(&s->line, LINE_COMMAND);
	if (result == FE_ADDRESS_FOUND) {
		s->rcpts[first].is_split = target_address_has_prefix(address);
		accept_rcpt(s, first, ignores_quota);
	} else if (result == FE_ADDRESS_UNKNOWN && s->lookup.is_local_only && s->lookup.targets.count > 0) {
		fe_lmtp_verdict(s, address, NULL, SPAM_NOT_FORWARDED);
	} else if (result == FE_ADDRESS_UNKNOWN) {
		fe_lmtp_verdict(s, address, NULL, naming_guard_reply(s->fe->config, "550 5.1.1 no such mailbox"));
	} else {
		(void)snprintf(text, sizeof(text), "451 4.3.0 %s", s->lookup.why.what);
		fe_lmtp_verdict(s, address, NULL, text);
	}
	fe_lookup_end(&s->lookup);
	return true;
}

void fe_lmtp_source_answered(void *session)
{
	struct fe_lmtp *s = session;

	if (s->line.state == FLMTP_LOOKING_UP && look_up_rcpt(s, buffer_bytes(&s->waiting), s->waiting_ignores_quota) &&
	    s->line.state == LINE_COMMAND)
		conn_pause(s->line.conn, false);
}

void fe_lmtp_cmd_rcpt(struct line_session *line, const struct lmtp_command *cmd)
{
	struct fe_lmtp *s = fe_lmtp_of(line);

	lmtp_turn_name(cmd->address, s->turn_name);
	if (s->has_mail && fe_lmtp_probe_rcpt(s, cmd->address))
		return;
	if (!s->has_mail) {
		line_session_reply(&s->line, "503 5.5.1 MAIL first");
	} else if (s->rcpt_count >= config_number(s->fe->config, "lmtp_max_recipients")) {
		line_session_reply(&s->line, TOO_MANY_RECIPIENTS);
	} else if (naming_misreads(s->fe->config, cmd->address)) {
		fe_lmtp_verdict(s, cmd->address, NULL, NAMING_DEFERRAL);
	} else if (!look_up_rcpt(s, cmd->address, cmd->ignores_quota)) {
		buffer_clear(&s->waiting);
		buffer_add(&s->waiting, cmd->address);
		s->waiting_ignores_quota = cmd->ignores_quota;
		line_session_enter(line, FLMTP_LOOKING_UP);
		conn_pause(line->conn, true);
	}
}
